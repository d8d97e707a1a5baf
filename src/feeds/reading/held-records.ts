/**
 * Holds the loaded records of a window, by slot. Each is copied out of its frame into a *row* in a *slab*, a buffer
 * outside the JavaScript heap. Records arrive in any order. If they exceed the limits, the window's later slots are
 * dropped.
 *
 * A large window lives long enough to reach V8's old generation, where only a full garbage collection would free it. So
 * later windows reuse its slabs, and the application gets copies of the records.
 */
import { markAsUntransferable } from 'node:worker_threads';
import { bufferOver } from '../../base/buffer-over.ts';
import { copyShort } from '../../base/bytes.ts';
import { releaseIfWorthIt } from '../../base/release-memory.ts';
import type { ReadFilter } from '../../read/read-filter.ts';
import { ABSENT } from '../../record/frame-format.ts';
import { headerCount, innerKeyBytes, KEY_PREFIX_BYTES, keyFieldBytes } from '../../record/header-format.ts';
import { NO_HEADERS, readHeaders } from '../../record/header-format.ts';
import { contentBytes, type RecordContent } from '../../record/record-walk.ts';
import type { FeedRecord } from '../read-options.ts';

/** The byte positions of a row's fields. `content` is the record's key, headers and value. */
const ROW = { offset: 0, timestamp: 8, epoch: 16, strand: 20, keyWord: 24, valueBytes: 28, content: 32 } as const;
const SLAB_BITS = 17;
const SLAB_BYTES: number = 2 ** SLAB_BITS;
/** The copies for the application share buffers of up to this size. One record that it keeps retains a whole buffer. */
const COPIES_BYTES: number = 2 ** 16;
/** Up to this length, copying in a loop is faster than creating the views that `set` needs. */
const LOOP_BYTES_MAX = 256;

/**
 * This is a class rather than an object literal. V8 would see that some objects from the literal live long, and would
 * then allocate all of them in the old generation, even the short-lived ones.
 */
class Slab {
  readonly memory: ArrayBuffer;
  readonly view: DataView;
  readonly bytes: Uint8Array;

  constructor(bytes: number) {
    this.memory = new ArrayBuffer(bytes);
    this.view = new DataView(this.memory);
    this.bytes = new Uint8Array(this.memory);
  }
}

/** An empty slab that takes index 0, so that the address 0 can mean that a slot has no record. */
const NO_SLAB: Slab = new Slab(0);
/**
 * Free slabs by size. The weak references let busy readers reuse them, and let the garbage collector free them later.
 */
const spares = new Map<number, WeakRef<Slab>[]>();

export interface WindowLimits {
  readonly slots: number;
  readonly bytes: number;
  /** The number of records that the reader still wants. */
  readonly records: number;
}

export class HeldRecords {
  /** Slots from here on are left to the next window. */
  end: number;
  bytes: number = 0;
  /** The bytes that the records rejected by the filter would have taken. */
  passedBytes: number = 0;
  /** With a filter, one past the last slot whose record lies within its times, even if the record was rejected. */
  timelyEnd: number = 0;
  readonly filter: ReadFilter | undefined;
  #count = 0;
  readonly #limits: WindowLimits;
  /**
   * For each slot, the *address* of its row: the slab's index in the high bits, and the position in it in the low bits.
   */
  readonly #addresses: Uint32Array;
  #slabs: Slab[] = [NO_SLAB];
  /** The used bytes and the usable bytes of the last slab. */
  #used = 0;
  #capacity = 0;
  /** The buffer for the next copies that the application gets, and its free bytes. */
  #copies: Slab = NO_SLAB;
  #copiesLeft = 0;

  constructor(slots: number, limits: WindowLimits, filter?: ReadFilter) {
    this.filter = filter;
    this.end = slots;
    this.#limits = limits;
    this.#addresses = new Uint32Array(slots);
  }

  /** The mean memory of a held record, and at least 1. */
  get meanBytes(): number {
    return Math.max(1, this.bytes / Math.max(1, this.#count));
  }

  add(slot: number, strand: number, offset: number, epoch: number, source: DataView, place: RecordContent): void {
    // If a flush happens during the load, a run may supply records that already came from the memtable. Storing them
    // twice could take more slabs than the high bits of an address can count.
    if (this.#addresses[slot] !== 0) return;
    const bytes = contentBytes(place);
    const { filter } = this;
    if (filter !== undefined && place.timestamp >= filter.since && place.timestamp < filter.until)
      this.timelyEnd = Math.max(this.timelyEnd, slot + 1);
    if (filter?.admits(source, place) === false) {
      this.passedBytes += ROW.content + bytes;
      return;
    }
    const at = this.#allocate(slot, ROW.content + bytes);
    const slab = this.#slab(slot);
    slab.setFloat64(at + ROW.offset, offset, true);
    slab.setFloat64(at + ROW.timestamp, place.timestamp, true);
    slab.setUint32(at + ROW.epoch, epoch, true);
    slab.setUint32(at + ROW.strand, strand, true);
    slab.setUint32(at + ROW.keyWord, place.keyWord, true);
    slab.setInt32(at + ROW.valueBytes, place.valueBytes, true);
    copy(source, place.contentAt, this.#slabOf(slot), at + ROW.content, bytes);
    if (this.bytes > this.#limits.bytes || this.#count > 2 * this.#limits.records) this.#shorten();
  }

  /** The first slot from `from` on that has a record, or else `end`. */
  next(from: number): number {
    let slot = from;
    while (slot < this.end && this.#addresses[slot] === 0) slot += 1;
    return slot;
  }

  strand(slot: number): number {
    return this.#slab(slot).getUint32(this.#at(slot) + ROW.strand, true);
  }

  offset(slot: number): number {
    return this.#slab(slot).getFloat64(this.#at(slot) + ROW.offset, true);
  }

  hasKeyField(slot: number): boolean {
    return this.#slab(slot).getUint32(this.#at(slot) + ROW.keyWord, true) !== ABSENT;
  }

  record(slot: number, position: number, stream: string): FeedRecord {
    const slab = this.#slab(slot);
    const at = this.#at(slot);
    const keyWord = slab.getUint32(at + ROW.keyWord, true);
    const valueBytes = slab.getInt32(at + ROW.valueBytes, true);
    const content = this.#copyOut(slab, at + ROW.content, keyFieldBytes(keyWord) + Math.max(0, valueBytes));
    const { memory, view } = this.#copies;
    const hasHeaders = headerCount(keyWord) > 0;
    const keyBytes = hasHeaders ? innerKeyBytes(view, content) : keyWord === ABSENT ? -1 : keyWord;
    return {
      position,
      stream,
      offset: slab.getFloat64(at + ROW.offset, true),
      timestamp: slab.getFloat64(at + ROW.timestamp, true),
      key: keyBytes < 0 ? null : bufferOver(memory, hasHeaders ? content + KEY_PREFIX_BYTES : content, keyBytes),
      value: valueBytes < 0 ? null : bufferOver(memory, content + keyFieldBytes(keyWord), valueBytes),
      headers: hasHeaders ? readHeaders(view, content, keyWord) : NO_HEADERS,
      epoch: slab.getUint32(at + ROW.epoch, true),
    };
  }

  /** Lets other windows reuse the slabs. No record may be read or added afterwards. */
  release(): void {
    giveUp(this.#slabs);
    releaseIfWorthIt(this.#addresses);
    this.#slabs = [];
    this.#copies = NO_SLAB;
    this.end = 0;
  }

  /** Copies a record's content into `#copies`, and returns its position there. */
  #copyOut(slab: DataView, from: number, bytes: number): number {
    // Reserve at least one byte. An empty record would otherwise point into the shared `NO_SLAB`, whose buffer the
    // application could then detach.
    const room = Math.max(1, bytes);
    if (room > this.#copiesLeft) {
      this.#copiesLeft = room * Math.max(1, Math.floor(Math.min(COPIES_BYTES, this.bytes) / room));
      this.#copies = new Slab(this.#copiesLeft);
      markAsUntransferable(this.#copies.memory);
    }
    const at = this.#copies.bytes.length - this.#copiesLeft;
    this.#copiesLeft -= bytes;
    copy(slab, from, this.#copies, at, bytes);
    return at;
  }

  #slab(slot: number, slabs: readonly Slab[] = this.#slabs): DataView {
    return this.#slabOf(slot, slabs).view;
  }

  #slabOf(slot: number, slabs: readonly Slab[] = this.#slabs): Slab {
    return slabs[(this.#addresses[slot] as number) >>> SLAB_BITS] as Slab;
  }

  #at(slot: number): number {
    return (this.#addresses[slot] as number) & (SLAB_BYTES - 1);
  }

  #allocate(slot: number, bytes: number): number {
    if (this.#used + bytes > this.#capacity) {
      // Size the slab for the remaining slots, on the assumption that their records are as large as this one.
      const slab = slabFor(bytes * Math.max(1, Math.min(this.end - this.#count, Math.floor(SLAB_BYTES / bytes))));
      // A slab above `SLAB_BYTES` holds only one row, because an address has just `SLAB_BITS` bits for the position.
      this.#capacity = Math.min(slab.bytes.length, SLAB_BYTES);
      this.#used = 0;
      this.#slabs.push(slab);
      this.bytes += slab.bytes.length;
    }
    const at = this.#used;
    this.#addresses[slot] = (this.#slabs.length - 1) * SLAB_BYTES + at;
    this.#used += bytes;
    this.#count += 1;
    return at;
  }

  /**
   * Ends the window earlier. It keeps the first records, at least one, until they fill half of the byte limit or are as
   * many as the reader wants.
   */
  #shorten(): void {
    const slabs = this.#slabs;
    this.#slabs = [NO_SLAB];
    this.bytes = this.#count = this.#used = this.#capacity = 0;
    for (let slot = this.next(0); slot < this.end; slot = this.next(slot + 1)) {
      const slab = this.#slab(slot, slabs);
      const from = this.#at(slot);
      const keyBytes = keyFieldBytes(slab.getUint32(from + ROW.keyWord, true));
      const bytes = ROW.content + keyBytes + Math.max(0, slab.getInt32(from + ROW.valueBytes, true));
      const at = this.#allocate(slot, bytes);
      copy(slab, from, this.#slabOf(slot), at, bytes);
      if (2 * this.bytes >= this.#limits.bytes || this.#count === this.#limits.records) this.end = slot + 1;
    }
    giveUp(slabs);
  }
}

/**
 * Returns a slab of at least `bytes`. Above half of `SLAB_BYTES`, the size is a power of two, so that slabs can be
 * reused.
 */
function slabFor(bytes: number): Slab {
  if (2 * bytes <= SLAB_BYTES) return new Slab(bytes);
  const size = 2 ** Math.ceil(Math.log2(bytes));
  const free = spares.get(size) ?? [];
  let slab: Slab | undefined;
  while (slab === undefined && free.length > 0) slab = free.pop()?.deref();
  return slab ?? new Slab(size);
}

function giveUp(slabs: readonly Slab[]): void {
  for (const slab of slabs) {
    const size = slab.bytes.length;
    if (size < SLAB_BYTES) continue;
    spares.getOrInsert(size, []).push(new WeakRef(slab));
  }
}

function copy(source: DataView, from: number, target: Slab, to: number, bytes: number): void {
  if (bytes <= LOOP_BYTES_MAX) copyShort(source, from, bytes, target.view, to);
  else target.bytes.set(new Uint8Array(source.buffer, source.byteOffset + from, bytes), to);
}
