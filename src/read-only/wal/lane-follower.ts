/**
 * Hands out the blocks of another process's lane in log order, as far as no crash can take them back.
 *
 * A later write proves that a block is durable, but nothing on disk proves it of the last write. The writer could
 * publish its durable position, but that would cost a second write for each commit. So the reader syncs the files
 * itself. Recovery accepts every valid block that continues the log, so a block that was read and then synced stays.
 * After a failed sync, the reader leaves the lane alone, and reads fail, until that slot generation is flushed. A
 * reader that is merely not allowed to sync hands out the blocks unsynced.
 *
 * On Linux, a reader that has the file open also gets the error of the writer's failed sync, and so leaves that write
 * out. A reader that opens the file after the failure gets no error. It relies on the WAL being written with direct
 * I/O, which leaves nothing in the page cache that is not on disk. If the file system refuses direct I/O, that reader
 * may show the failed write.
 */
import { join } from 'node:path';
import { bytesEqual, PAGE_BYTES, viewOf } from '../../base/bytes.ts';
import type { FileHandle } from '../../base/file-system.ts';
import { systemPlatform } from '../../base/platform.ts';
import { isFailedSync, syncAsReader } from '../reader-sync.ts';
import { inSlices } from '../../base/slices.ts';
import { xxh64 } from '../../codec/checksum.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { slotIndexOf } from '../../ring/geometry.ts';
import type { LaneStart } from '../../ring/producer.ts';
import { LiveLane } from './live-lane.ts';
import type { Image, LiveSlot } from './live-slot.ts';
import { fileError } from '../../wal/recovery.ts';
import type { FoundBlock } from '../../wal/scan.ts';
import { type LanePlace, slotFileName } from '../../wal/slot-files.ts';
import { fitsHeader, isSoundHeader, readSlotHeader, SLOT_VERSION_GROWING } from '../../wal/slot-format.ts';

export class LaneFollower {
  readonly live: LiveLane;
  readonly #place: LanePlace;
  #flushed: LaneStart;
  /** The sequence of the next block to hand out. */
  #due: number;
  /** The slot generation of the last block that was handed out. */
  #entered = -1;
  /** For each file, the last block that was read before a sync that succeeded or was not allowed. */
  readonly #synced = new Map<LiveSlot, FoundBlock>();
  /**
   * The slot generation whose sync has failed. The lane is not read until that is flushed, because a second sync could
   * report success although the data was never written.
   */
  #failed: { readonly slotGeneration: number; readonly error: unknown } | undefined;
  #isScanned = false;
  /** For each file that is stuck at an invalid block, its modification time when the rest of it was last searched. */
  readonly #lookedAt = new Map<LiveSlot, number | undefined>();
  /**
   * The highest slot generation whose blocks were found overwritten in their file: in this pass, and in the one before.
   */
  #overwritten: [number, number] = [-1, -1];

  /** Throws if no file of the lane has a valid header. */
  constructor(place: LanePlace, flushed: LaneStart) {
    this.live = new LiveLane(place, 'slots');
    this.#place = place;
    this.#flushed = flushed;
    this.#due = flushed.blockSequence + 1;
  }

  get flushed(): LaneStart {
    return this.#flushed;
  }

  /** Whether blocks that were read are in no segment yet. */
  get holdsBlocks(): boolean {
    return this.live.slots.some(({ slotGeneration }) => slotGeneration > this.#flushed.slotSequence);
  }

  /**
   * Whether blocks that were read here have vanished from their file, although a manifest that was read afterwards does
   * not have their flush. No writer does that, so the files were replaced by those of another copy of the store.
   */
  get isReplaced(): boolean {
    return Math.min(...this.#overwritten) > this.#flushed.slotSequence;
  }

  /**
   * Reads the new blocks and syncs their files. The writer may not have synced them yet, or may have been killed before
   * it could.
   */
  async read(): Promise<void> {
    const { slotSequence: flushed } = this.#flushed;
    this.live.spares.polled();
    this.#overwritten = [-1, this.#overwritten[0]];
    if (this.#failed !== undefined && this.#failed.slotGeneration > flushed) throw this.#failed.error;
    const files = await this.live.open();
    const scans = !this.#isScanned;
    try {
      if (scans) for (const [index, { file }] of files.entries()) this.#checkHeader(file, index);
      this.#isScanned = true;
      if (scans) await this.live.load(this.#flushed, true);
      for (const { file, copy } of files) {
        if (copy.slotGeneration > flushed && copy.isOverwritten(file)) {
          this.#overwritten[0] = Math.max(this.#overwritten[0], copy.slotGeneration);
          continue;
        }
        await inSlices(copy.advance(file, flushed, true));
        if (copy.isStuck) await this.#lookBehind(file, copy);
        else this.#lookedAt.delete(copy);
        const last = copy.chain.at(-1);
        if (last === undefined || last === this.#synced.get(copy)) continue;
        await syncAsReader(this.#place.fileSystem, file).catch((error: unknown) => {
          // A store stays readable for a process that is not allowed to sync it.
          if (!isFailedSync(error)) return;
          this.#failed = { slotGeneration: last.slotSequence, error };
          throw error;
        });
        this.#synced.set(copy, last);
      }
    } finally {
      // On Windows, open files would keep a writer from replacing them.
      if (systemPlatform.pinsOpenFiles) await this.live.close();
    }
  }

  /**
   * Returns the next durable block, and the same one again until `pass` is called. Its frames stay in memory until
   * `release` covers its slot generation.
   */
  next(): FoundBlock | undefined {
    const slot = this.#current();
    if (slot === undefined || this.#rewinds(slot)) return undefined;
    const synced = this.#synced.get(slot);
    if (synced?.slotSequence !== slot.slotGeneration || synced.blockSequence < this.#due) return undefined;
    this.#entered = slot.slotGeneration;
    return slot.chain[this.#due - (slot.chain[0] as FoundBlock).blockSequence];
  }

  pass(): void {
    this.#due += 1;
  }

  /**
   * Notes that the lane is flushed up to `flushed`, and releases the copies up to there. That point may lie beyond the
   * blocks that were read, or before them if the writer's recovery has lost some.
   */
  release(flushed: LaneStart): void {
    this.#flushed = flushed;
    if (this.#entered <= flushed.slotSequence) this.#due = flushed.blockSequence + 1;
    for (const slot of this.live.slots) slot.release(flushed.slotSequence, this.live.spares);
  }

  /** The copy of an unflushed slot generation that has blocks. */
  imageOf(slotGeneration: number): Image {
    const image = this.live.slots[slotIndexOf(this.live.geometry, slotGeneration)]?.image;
    if (image === undefined) throw new MillraceError('ERR_MILLRACE_CLOSED', 'the store was closed');
    return image;
  }

  /** Closes the files and frees the copy. No `read` may be under way. */
  async close(): Promise<void> {
    this.live.free();
    await this.live.close();
  }

  /**
   * Called when `next` has no block. Describes the problem if a later write proves that a block is missing, or if the
   * writer has lost a block that was handed out. Returns `undefined` at the true end of the log.
   */
  gap(): string | undefined {
    const { slotSequence } = this.#flushed;
    const current = this.#current();
    if (current !== undefined && this.#rewinds(current)) {
      return `${this.pathOf(current.slotGeneration)}: the writer has lost block ${this.#due - 1}`;
    }
    if (!this.live.slots.some((slot) => slot.showsWritten(this.#due, slotSequence))) return undefined;
    return `${this.pathOf(current?.slotGeneration ?? slotSequence + 1)}: block ${this.#due} is missing or corrupt`;
  }

  pathOf(slotGeneration: number): string {
    return join(this.#place.directory, slotFileName(this.live.lane, slotIndexOf(this.live.geometry, slotGeneration)));
  }

  /**
   * Searches the rest of a file that is stuck at an invalid block. Only a later write tells a corrupt block from a torn
   * one, so a file that has not changed is not searched again.
   */
  async #lookBehind(file: FileHandle, copy: LiveSlot): Promise<void> {
    const { slotSequence: flushed } = this.#flushed;
    const modifiedAt = this.#place.fileSystem.statSync(file.path)?.modifiedAt;
    if (copy.showsWritten(this.#due, flushed) || this.#lookedAt.get(copy) === modifiedAt) return;
    await copy.lookBehind(file, flushed, this.live.spares);
    this.#lookedAt.set(copy, modifiedAt);
  }

  /**
   * Returns the slot that should hold the next block: the newest unflushed one that begins at or before it. As in
   * recovery, a newer slot generation replaces the blocks of older ones from its first sequence number on.
   */
  #current(): LiveSlot | undefined {
    let current: LiveSlot | undefined;
    for (const [index, slot] of this.live.slots.entries()) {
      if (slotIndexOf(this.live.geometry, slot.slotGeneration) !== index) continue;
      const isBegun = (slot.chain[0]?.blockSequence ?? Infinity) <= this.#due;
      if (isBegun && slot.slotGeneration > (current?.slotGeneration ?? this.#flushed.slotSequence)) current = slot;
    }
    return current;
  }

  /**
   * Whether a new slot generation repeats sequence numbers that were handed out. That happens when the writer's
   * recovery did not find those blocks.
   */
  #rewinds(slot: LiveSlot): boolean {
    return slot.slotGeneration !== this.#entered && slot.chain[0]?.blockSequence !== this.#due;
  }

  /**
   * Throws unless the file is whole and belongs to this slot of this store. Without this check, a wrong or cut-off file
   * would be mistaken for the end of the log.
   */
  #checkHeader(file: FileHandle, slotIndex: number): void {
    const page = new Uint8Array(PAGE_BYTES);
    file.readSync(page, 0, PAGE_BYTES, 0);
    const header = readSlotHeader(viewOf(page));
    const isSound = isSoundHeader(page, xxh64) && fitsHeader(header, file.sizeSync());
    const { lane, storeId } = this.#place;
    const isPlaced = header.lane === lane && header.slotIndex === slotIndex && bytesEqual(header.storeId, storeId);
    if (isSound && isPlaced && header.version <= SLOT_VERSION_GROWING) return;
    if (isSound && isPlaced) throw fileError(file.path, 'F4', 'too-new');
    throw new Error(`${file.path} is corrupt or misplaced`);
  }
}
