/**
 * The records of a window by slot, copied out of their frames and kept outside the heap. They arrive in any order.
 * When there are too many, the window ends earlier.
 */
import { bufferOver } from '../../base/buffer-over.ts';
import { copyShort } from '../../base/bytes.ts';
import { ABSENT } from '../../record/frame-format.ts';
import { headerCount, innerKeyBytes, KEY_PREFIX_BYTES, keyFieldBytes } from '../../record/header-format.ts';
import { NO_HEADERS, readHeaders } from '../../record/header-format.ts';
import { contentBytes, type RecordContent } from '../../record/record-walk.ts';
import type { FeedRecord } from './read-options.ts';

/** A row is these fields, the key field and the value. */
const ROW = { offset: 0, timestamp: 8, epoch: 16, strand: 20, keyWord: 24, valueBytes: 28, content: 32 } as const;
/** A record that the application keeps retains its slab. */
const SLAB_BITS = 17;
const SLAB_BYTES: number = 2 ** SLAB_BITS;
/** Up to here a loop copies faster than two views can be made. */
const LOOP_BYTES_MAX = 256;
/** Slab 0, so that no row has the address 0. */
const NO_SLAB = new DataView(new ArrayBuffer(0));

export interface WindowLimits {
  readonly slots: number;
  readonly bytes: number;
  /** That the reader still wants. */
  readonly records: number;
}

export class HeldRecords {
  /** Slots from here on are left to the next window. */
  end: number;
  bytes: number = 0;
  #count = 0;
  readonly #limits: WindowLimits;
  readonly #addresses: Uint32Array;
  #slabs: DataView[] = [NO_SLAB];
  #memories: ArrayBuffer[] = [NO_SLAB.buffer];
  /** Of the last slab. */
  #used = 0;
  #capacity = 0;

  constructor(slots: number, limits: WindowLimits) {
    this.end = slots;
    this.#limits = limits;
    this.#addresses = new Uint32Array(slots);
  }

  add(slot: number, strand: number, offset: number, epoch: number, source: DataView, place: RecordContent): void {
    // After a flush, segments repeat what memory had. Counted twice, records would take more slabs than have addresses.
    if (this.#addresses[slot] !== 0) return;
    const bytes = contentBytes(place);
    const at = this.#allocate(slot, ROW.content + bytes);
    const slab = this.#slab(slot);
    slab.setFloat64(at + ROW.offset, offset, true);
    slab.setFloat64(at + ROW.timestamp, place.timestamp, true);
    slab.setUint32(at + ROW.epoch, epoch, true);
    slab.setUint32(at + ROW.strand, strand, true);
    slab.setUint32(at + ROW.keyWord, place.keyWord, true);
    slab.setInt32(at + ROW.valueBytes, place.valueBytes, true);
    copy(source, place.contentAt, slab, at + ROW.content, bytes);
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
    const memory = this.#memories[(this.#addresses[slot] as number) >>> SLAB_BITS] as ArrayBuffer;
    const at = this.#at(slot);
    const content = at + ROW.content;
    const keyWord = slab.getUint32(at + ROW.keyWord, true);
    const valueBytes = slab.getInt32(at + ROW.valueBytes, true);
    const hasHeaders = headerCount(keyWord) > 0;
    const keyBytes = hasHeaders ? innerKeyBytes(slab, content) : keyWord === ABSENT ? -1 : keyWord;
    return {
      position,
      stream,
      offset: slab.getFloat64(at + ROW.offset, true),
      timestamp: slab.getFloat64(at + ROW.timestamp, true),
      key: keyBytes < 0 ? null : bufferOver(memory, hasHeaders ? content + KEY_PREFIX_BYTES : content, keyBytes),
      value: valueBytes < 0 ? null : bufferOver(memory, content + keyFieldBytes(keyWord), valueBytes),
      headers: hasHeaders ? readHeaders(slab, content, keyWord) : NO_HEADERS,
      epoch: slab.getUint32(at + ROW.epoch, true),
    };
  }

  #slab(slot: number, slabs: readonly DataView[] = this.#slabs): DataView {
    return slabs[(this.#addresses[slot] as number) >>> SLAB_BITS] as DataView;
  }

  #at(slot: number): number {
    return (this.#addresses[slot] as number) & (SLAB_BYTES - 1);
  }

  #allocate(slot: number, bytes: number): number {
    if (this.#used + bytes > this.#capacity) {
      // Room for the remaining slots, if their records are like this one.
      this.#capacity = bytes * Math.max(1, Math.min(this.end - this.#count, Math.floor(SLAB_BYTES / bytes)));
      this.#used = 0;
      const memory = new ArrayBuffer(this.#capacity);
      this.#memories.push(memory);
      this.#slabs.push(new DataView(memory));
      this.bytes += this.#capacity;
    }
    const at = this.#used;
    this.#addresses[slot] = (this.#slabs.length - 1) * SLAB_BYTES + at;
    this.#used += bytes;
    this.#count += 1;
    return at;
  }

  /** Keeps the first records, at least one, in half the memory. */
  #shorten(): void {
    const slabs = this.#slabs;
    this.#slabs = [NO_SLAB];
    this.#memories = [NO_SLAB.buffer];
    this.bytes = this.#count = this.#used = this.#capacity = 0;
    for (let slot = this.next(0); slot < this.end; slot = this.next(slot + 1)) {
      const slab = this.#slab(slot, slabs);
      const from = this.#at(slot);
      const keyBytes = keyFieldBytes(slab.getUint32(from + ROW.keyWord, true));
      const bytes = ROW.content + keyBytes + Math.max(0, slab.getInt32(from + ROW.valueBytes, true));
      const at = this.#allocate(slot, bytes);
      copy(slab, from, this.#slab(slot), at, bytes);
      if (2 * this.bytes >= this.#limits.bytes || this.#count === this.#limits.records) this.end = slot + 1;
    }
  }
}

function copy(source: DataView, from: number, target: DataView, to: number, bytes: number): void {
  if (bytes <= LOOP_BYTES_MAX) copyShort(source, from, bytes, target, to);
  else new Uint8Array(target.buffer).set(new Uint8Array(source.buffer, source.byteOffset + from, bytes), to);
}
