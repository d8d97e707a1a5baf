/** Copies a slot file into a ring while its writer may go on. Needs only read access, and takes no lock. */
import { viewOf } from '../base/bytes.ts';
import type { FileHandle } from '../base/file-system.ts';
import { inSlices, type Sliced } from '../base/slices.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import {
  BLOCK_HEADER_BYTES,
  BLOCK_MAGIC,
  BLOCK_VERSION_MAX,
  blockBytes,
  readBlockHeader,
} from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION } from '../ring/geometry.ts';
import { expandInPlace, MALFORMED } from './expand.ts';
import { fileError } from './recovery.ts';
import { blockAt, checkingWork, findBlocksSliced, type FoundBlock, type ScanIdentity } from './scan.ts';

const HEADER = new Uint8Array(BLOCK_HEADER_BYTES);

export class LiveSlot {
  readonly #image: Uint8Array;
  readonly #identity: ScanIdentity;
  /** Of one filling, from its start and without a gap. They lie uncompressed in the image. */
  #chain: FoundBlock[] = [];
  /** Where the chain ends in the image, and where the next write begins in the file. */
  #end = FIRST_BLOCK_POSITION;
  /** Where it ends in the file: earlier after a compressed block, whose write may go on there. */
  #storedEnd = FIRST_BLOCK_POSITION;
  /** Where the chain's last block begins in the file, and its checksum there. */
  #last: { readonly position: number; readonly checksum: bigint } | undefined;
  /** Blocks behind a gap. Unless the writer fills it, they show a torn write or corruption. */
  #strays: FoundBlock[] = [];

  /** `image`: the file's slot in the ring. */
  constructor(image: Uint8Array, identity: ScanIdentity) {
    this.#image = image;
    this.#identity = identity;
  }

  /** The valid blocks, by position. */
  get blocks(): FoundBlock[] {
    return [...this.#chain, ...this.#strays];
  }

  get chain(): readonly FoundBlock[] {
    return this.#chain;
  }

  /** That of the chain; -1 without one. */
  get filling(): number {
    return this.#chain[0]?.slotSequence ?? -1;
  }

  /** Whether an unflushed block here is of a later write than block `missing`, which therefore was not merely torn. */
  showsWritten(missing: number, flushedFilling: number): boolean {
    const isLater = (block: FoundBlock | undefined): boolean =>
      block !== undefined && block.slotSequence > flushedFilling && block.blockSequence > missing;
    const stray = this.#strays.at(-1);
    return isLater(this.#chain[0]) || (isLater(stray) && (stray?.writeStart ?? 0) > this.#end);
  }

  /** Whether the file no longer has the end of the chain. A writer overwrites it only after its flush. */
  isOverwritten(file: FileHandle): boolean {
    return this.#last !== undefined && headerAt(file, this.#last.position)?.checksum !== this.#last.checksum;
  }

  /** Reads the whole file unless it is erased or flushed: fillings up to `flushedFilling`, here and in `advance`. */
  async load(file: FileHandle, flushedFilling: number, mayBeErased: boolean = true): Promise<void> {
    const filling = headerAt(file, FIRST_BLOCK_POSITION)?.slotSequence;
    if (filling === undefined ? mayBeErased && HEADER.every((byte) => byte === 0) : filling <= flushedFilling) return;
    const image = this.#image;
    let size = 0;
    for (let count = 1; count > 0 && size < image.length; size += count) {
      count = await file.read(image, size, image.length - size, size);
    }
    await inSlices(this.advance(file, flushedFilling));
    const identity = { ...this.#identity, flushedFilling };
    this.#strays = await inSlices(findBlocksSliced(image.subarray(0, size), identity, undefined, this.#end));
  }

  /**
   * Reads the blocks that were written since. Returns whether there were any. `keeps`: the chain is in use, so a file
   * that was reused is not read until `flushedFilling` covers the chain.
   */
  *advance(file: FileHandle, flushedFilling: number, keeps = false): Sliced<boolean> {
    const filling = headerAt(file, FIRST_BLOCK_POSITION)?.slotSequence ?? -1;
    if (!(filling > flushedFilling)) return false;
    if (filling !== this.filling) {
      if (keeps && this.filling > flushedFilling) return false;
      this.#chain = [];
      this.#end = this.#storedEnd = FIRST_BLOCK_POSITION;
    }
    const known = this.#chain.length;
    for (let found = this.#next(file, filling); found !== undefined; found = this.#next(file, filling)) {
      const { stored = found, ...block } = found;
      this.#chain.push(block);
      this.#end += blockBytes(block.payloadBytes);
      this.#storedEnd = stored.position + blockBytes(stored.payloadBytes);
      this.#strays = [];
      // Reading a block costs about twice as much as checking it.
      yield 3 * checkingWork(block);
    }
    return this.#chain.length > known;
  }

  #next(file: FileHandle, filling: number): FoundBlock | undefined {
    const inWrite = this.#storedEnd < this.#end ? this.#readAt(file, filling, this.#storedEnd) : undefined;
    return inWrite ?? this.#readAt(file, filling, this.#end);
  }

  #readAt(file: FileHandle, filling: number, position: number): FoundBlock | undefined {
    const image = this.#image;
    const header = headerAt(file, position);
    const length = BLOCK_HEADER_BYTES + (header?.payloadBytes ?? Infinity);
    if (header?.slotSequence !== filling || position + length > image.length) return undefined;
    // A compressed block may be stored where the image has the frames of its predecessors.
    const covered = image.slice(position, Math.min(position + length, this.#end));
    try {
      if (file.readSync(image, position, length, position) < length) return undefined;
      // Not that of `header`, which may have been read in the middle of the write.
      const { checksum } = readBlockHeader(viewOf(image), position);
      const block = blockAt(image, position, this.#identity);
      if (block?.slotSequence !== filling) return undefined;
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

/** Not verified: the checksum is at the end of a longer read. */
function headerAt(file: FileHandle, position: number): ReturnType<typeof readBlockHeader> | undefined {
  if (file.readSync(HEADER.fill(0), 0, HEADER.length, position) < HEADER.length) return undefined;
  const header = readBlockHeader(viewOf(HEADER), 0);
  return header.magic === BLOCK_MAGIC ? header : undefined;
}
