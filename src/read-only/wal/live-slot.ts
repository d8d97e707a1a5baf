/**
 * Copies a slot's file into memory while the writer may still write it. It needs only read access, and takes no lock.
 *
 * The copy is the *image*. The *chain* is the series of valid blocks from the start of the file, and *strays* are valid
 * blocks after a gap in it. The image has the chain's blocks uncompressed, each at the position that it had in the
 * writer's ring. One *write* of the writer may store several blocks. In the file, each follows directly on the one
 * before, so the blocks after a compressed one may lie earlier than in the image. The next write begins at its position
 * in the ring again.
 *
 * After the first read of a file, a poll reads only as far as the first invalid block. If the chain stays stuck there,
 * the reader searches the rest of the file for a later write. The writer begins a write only after the one before is
 * durable, so a later write proves that the invalid block is corrupt and not torn. A block without a readable header
 * does not start this search. To a reader that is already polling, it looks like the end of the log until the writer
 * begins the next file or flushes.
 */
import { viewOf } from '../../base/bytes.ts';
import type { FileHandle } from '../../base/file-system.ts';
import { inSlices, type Sliced } from '../../base/slices.ts';
import { xxh64 } from '../../codec/checksum.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import {
  BLOCK_CHECKED_FROM,
  BLOCK_HEADER_BYTES,
  BLOCK_MAGIC,
  BLOCK_VERSION_MAX,
  blockBytes,
  blockSeed,
  readBlockHeader,
} from '../../ring/block-format.ts';
import { FIRST_BLOCK_POSITION } from '../../ring/geometry.ts';
import { expandInPlace, MALFORMED } from '../../wal/expand.ts';
import { fileError } from '../../wal/recovery.ts';
import { blockAt, checkingWork, findBlocksSliced, type FoundBlock, type ScanIdentity } from '../../wal/scan.ts';
import type { SpareCopies } from './spare-copies.ts';
import { readUnflushed } from '../../wal/sparse-read.ts';

const HEADER = new Uint8Array(BLOCK_HEADER_BYTES);

export interface Image {
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

export class LiveSlot {
  readonly #allocate: () => Uint8Array;
  #image: Image | undefined;
  readonly #identity: ScanIdentity;
  /** The blocks of one slot generation, from its start and without a gap. */
  #chain: FoundBlock[] = [];
  /** Where the chain ends in the image, and where the next write begins in the file. */
  #end = FIRST_BLOCK_POSITION;
  /**
   * Where the chain ends in the file. After a compressed block this is before `#end`, and the next block of the same
   * write may begin here.
   */
  #storedEnd = FIRST_BLOCK_POSITION;
  /** Where the chain's last block begins in the file, and its checksum there. */
  #last: { readonly position: number; readonly checksum: bigint } | undefined;
  /** The valid blocks after a gap. Unless the writer fills the gap, they show a torn write or corruption. */
  #strays: FoundBlock[] = [];
  /** How many calls of `advance` in a row have found nothing but an invalid block of the current slot generation. */
  #stalls = 0;
  #hasMetInvalid = false;

  /** `allocate` returns the buffer for the image. It is called only once there is something to read. */
  constructor(allocate: () => Uint8Array, identity: ScanIdentity) {
    this.#allocate = allocate;
    this.#identity = identity;
  }

  /** `undefined` until something is read, and after `release`. */
  get image(): Image | undefined {
    return this.#image;
  }

  /** The size of the chain in the image. */
  get heldBytes(): number {
    return this.#end - FIRST_BLOCK_POSITION;
  }

  /**
   * Hands the image to `spares`, unless its chain is of a later slot generation than `flushedSlotGeneration`. The list
   * of strays stays, because it does not need the image.
   */
  release(flushedSlotGeneration: number, spares: SpareCopies): void {
    if (this.#image === undefined || this.slotGeneration > flushedSlotGeneration) return;
    spares.giveBack(this.#image.bytes, this.heldBytes);
    this.#image = this.#last = undefined;
    this.#chain = [];
    this.#end = this.#storedEnd = FIRST_BLOCK_POSITION;
  }

  /** The valid blocks, by position. */
  get blocks(): FoundBlock[] {
    return [...this.#chain, ...this.#strays];
  }

  get chain(): readonly FoundBlock[] {
    return this.#chain;
  }

  /** The slot generation of the chain, or -1 if the chain is empty. */
  get slotGeneration(): number {
    return this.#chain[0]?.slotSequence ?? -1;
  }

  /**
   * Whether the chain has ended at an invalid block in two calls of `advance` in a row. A block that was only being
   * written would normally be complete by the second call.
   */
  get isStuck(): boolean {
    return this.#stalls > 1;
  }

  /**
   * Whether this file has an unflushed block from a later write than the block with the sequence `missing`. If so, the
   * missing block was once durable, and is not merely torn.
   */
  showsWritten(missing: number, flushedSlotGeneration: number): boolean {
    const isLater = (block: FoundBlock | undefined): boolean =>
      block !== undefined && block.slotSequence > flushedSlotGeneration && block.blockSequence > missing;
    const stray = this.#strays.at(-1);
    return isLater(this.#chain[0]) || (isLater(stray) && (stray?.writeStart ?? 0) > this.#end);
  }

  /** Whether the file no longer has the chain's last block. A writer overwrites that block only after it is flushed. */
  isOverwritten(file: FileHandle): boolean {
    return this.#last !== undefined && headerAt(file, this.#last.position)?.checksum !== this.#last.checksum;
  }

  /**
   * Reads the whole file, unless its first block's header shows that it is erased or flushed. Here and in `advance`,
   * the slot generations up to `flushedSlotGeneration` are flushed. If `trustsHeader` is false, the file is skipped
   * only if that block's checksum is valid too.
   */
  async load(file: FileHandle, flushedSlotGeneration: number, trustsHeader: boolean = true): Promise<void> {
    const slotGeneration = headerAt(file, FIRST_BLOCK_POSITION)?.slotSequence;
    const looksUnused =
      slotGeneration === undefined ? HEADER.every((byte) => byte === 0) : slotGeneration <= flushedSlotGeneration;
    if (!looksUnused || !(trustsHeader || beginsIntact(file))) await this.scan(file, flushedSlotGeneration);
  }

  /** Reads the whole file, whatever its first block says. */
  async scan(file: FileHandle, flushedSlotGeneration: number): Promise<void> {
    const image = this.#memory();
    const { fileBytes, touchedBytes } = await readUnflushed(file, image, flushedSlotGeneration);
    await inSlices(this.advance(file, flushedSlotGeneration));
    const identity = { ...this.#identity, flushedSlotGeneration };
    this.#strays = await inSlices(
      findBlocksSliced(image.subarray(0, fileBytes), identity, undefined, this.#end, touchedBytes),
    );
  }

  /** Finds the strays as `scan` does, but in a spare buffer, because reads are using the image. */
  async lookBehind(file: FileHandle, flushedSlotGeneration: number, spares: SpareCopies): Promise<void> {
    const probe = new LiveSlot(() => spares.take(), this.#identity);
    await probe.scan(file, flushedSlotGeneration).finally(() => probe.release(Infinity, spares));
    this.#strays = probe.#strays;
  }

  /**
   * Adds the blocks that were written since the last call to the chain, and returns whether there were any. `keeps`
   * says that reads are using the chain. A file that the writer has reused is then not read until the chain's slot
   * generation is flushed.
   */
  *advance(file: FileHandle, flushedSlotGeneration: number, keeps = false): Sliced<boolean> {
    const stalls = this.#stalls;
    this.#stalls = 0;
    this.#hasMetInvalid = false;
    const slotGeneration = headerAt(file, FIRST_BLOCK_POSITION)?.slotSequence ?? -1;
    if (!(slotGeneration > flushedSlotGeneration)) return false;
    if (slotGeneration !== this.slotGeneration) {
      if (keeps && this.slotGeneration > flushedSlotGeneration) return false;
      this.#chain = [];
      this.#end = this.#storedEnd = FIRST_BLOCK_POSITION;
    }
    const known = this.#chain.length;
    for (let found = this.#next(file, slotGeneration); found !== undefined; found = this.#next(file, slotGeneration)) {
      const { stored = found, ...block } = found;
      this.#chain.push(block);
      this.#end += blockBytes(block.payloadBytes);
      this.#storedEnd = stored.position + blockBytes(stored.payloadBytes);
      this.#strays = [];
      // Yield the work done, which decides when the slice ends. Reading the block is twice the work of checking it.
      yield 3 * checkingWork(block);
    }
    if (this.#hasMetInvalid && this.#chain.length === known) this.#stalls = stalls + 1;
    return this.#chain.length > known;
  }

  #memory(): Uint8Array {
    const bytes = this.#image?.bytes ?? this.#allocate();
    this.#image ??= { bytes, view: viewOf(bytes) };
    return bytes;
  }

  #next(file: FileHandle, slotGeneration: number): FoundBlock | undefined {
    const inWrite = this.#storedEnd < this.#end ? this.#readAt(file, slotGeneration, this.#storedEnd) : undefined;
    return inWrite ?? this.#readAt(file, slotGeneration, this.#end);
  }

  #readAt(file: FileHandle, slotGeneration: number, position: number): FoundBlock | undefined {
    const image = this.#memory();
    const header = headerAt(file, position);
    const length = BLOCK_HEADER_BYTES + (header?.payloadBytes ?? Infinity);
    if (header?.slotSequence !== slotGeneration || position + length > image.length) return undefined;
    // After compression, a block's position in the file may lie where the image has the frames of earlier blocks. The
    // read overwrites those bytes, so they are saved here and put back afterwards.
    const covered = image.slice(position, Math.min(position + length, this.#end));
    try {
      if (file.readSync(image, position, length, position) < length) return undefined;
      // The checksum is read again from the image, because `header` may have been read in the middle of the write.
      const { checksum } = readBlockHeader(viewOf(image), position);
      const block = blockAt(image, position, this.#identity);
      this.#hasMetInvalid ||= block === undefined;
      if (block?.slotSequence !== slotGeneration) return undefined;
      if (block.version > BLOCK_VERSION_MAX) throw fileError(file.path, 'F4', 'too-new');
      const due = (this.#chain[0] ?? block).blockSequence + this.#chain.length;
      if (block.position !== this.#end || block.blockSequence !== due) return undefined;
      this.#last = { position, checksum };
      if (expandInPlace(image, block, this.#identity, false)) return block;
      throw new MillraceError('ERR_MILLRACE_WAL_CORRUPT', `${file.path}: ${MALFORMED} at ${block.position}`);
    } finally {
      image.set(covered, position);
    }
  }
}

function beginsIntact(file: FileHandle): boolean {
  const header = headerAt(file, FIRST_BLOCK_POSITION);
  if (header === undefined || header.payloadBytes > file.sizeSync()) return false;
  const block = new Uint8Array(BLOCK_HEADER_BYTES + header.payloadBytes);
  file.readSync(block, 0, block.length, FIRST_BLOCK_POSITION);
  const seed = blockSeed(header.slotSequence, FIRST_BLOCK_POSITION);
  return xxh64(block.subarray(BLOCK_CHECKED_FROM), seed) === header.checksum;
}

/** Reads the block header at `position` without verifying it, because the checksum covers the whole block. */
function headerAt(file: FileHandle, position: number): ReturnType<typeof readBlockHeader> | undefined {
  if (file.readSync(HEADER.fill(0), 0, HEADER.length, position) < HEADER.length) return undefined;
  const header = readBlockHeader(viewOf(HEADER), 0);
  return header.magic === BLOCK_MAGIC ? header : undefined;
}
