/** Copies a slot file into a ring while its writer may go on. Needs only read access, and takes no lock. */
import { viewOf } from '../base/bytes.ts';
import type { FileHandle } from '../base/file-system.ts';
import { inSlices, type Sliced } from '../base/slices.ts';
import { BLOCK_HEADER_BYTES, BLOCK_MAGIC, blockBytes, readBlockHeader } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION } from '../ring/geometry.ts';
import { blockAt, checkingWork, findBlocksSliced, type FoundBlock, type ScanIdentity } from './scan.ts';

const HEADER = new Uint8Array(BLOCK_HEADER_BYTES);

export class LiveSlot {
  readonly #image: Uint8Array;
  readonly #identity: ScanIdentity;
  /** Of one filling, from its start and without a gap. */
  #chain: FoundBlock[] = [];
  /** Where the chain ends in the file. */
  #end = FIRST_BLOCK_POSITION;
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

  /** Reads the whole file unless it is erased or flushed: fillings up to `flushedFilling`, here and in `advance`. */
  async load(file: FileHandle, flushedFilling: number): Promise<void> {
    const filling = headerAt(file, FIRST_BLOCK_POSITION)?.slotSequence;
    if (filling === undefined ? HEADER.every((byte) => byte === 0) : filling <= flushedFilling) return;
    const image = this.#image;
    for (let position = 0, count = 1; count > 0 && position < image.length; position += count) {
      count = await file.read(image, position, image.length - position, position);
    }
    for (const block of await inSlices(findBlocksSliced(image, { ...this.#identity, flushedFilling }))) {
      const filling = this.#chain[0]?.slotSequence ?? block.slotSequence;
      if ((block.stored ?? block).position === this.#end && block.slotSequence === filling) this.#extend(block);
      else this.#strays.push(block);
    }
  }

  /** Reads the blocks that were written since. Returns whether there were any. */
  *advance(file: FileHandle, flushedFilling: number): Sliced<boolean> {
    const filling = headerAt(file, FIRST_BLOCK_POSITION)?.slotSequence ?? -1;
    if (!(filling > flushedFilling)) return false;
    if (filling !== this.#chain[0]?.slotSequence) {
      this.#chain = [];
      this.#end = FIRST_BLOCK_POSITION;
    }
    const known = this.#chain.length;
    for (let block = this.#next(file, filling); block !== undefined; block = this.#next(file, filling)) {
      this.#extend(block);
      this.#strays = [];
      // Reading a block costs about twice as much as checking it.
      yield 3 * checkingWork(block);
    }
    return this.#chain.length > known;
  }

  #next(file: FileHandle, filling: number): FoundBlock | undefined {
    const header = headerAt(file, this.#end);
    const length = BLOCK_HEADER_BYTES + (header?.payloadBytes ?? Infinity);
    if (header?.slotSequence !== filling || this.#end + length > this.#image.length) return undefined;
    if (file.readSync(this.#image, this.#end, length, this.#end) < length) return undefined;
    const block = blockAt(this.#image, this.#end, this.#identity);
    return block?.slotSequence === filling ? block : undefined;
  }

  #extend(block: FoundBlock): void {
    this.#chain.push(block);
    this.#end += blockBytes((block.stored ?? block).payloadBytes);
  }
}

/** Not verified: the checksum is at the end of a longer read. */
function headerAt(file: FileHandle, position: number): ReturnType<typeof readBlockHeader> | undefined {
  if (file.readSync(HEADER.fill(0), 0, HEADER.length, position) < HEADER.length) return undefined;
  const header = readBlockHeader(viewOf(HEADER), 0);
  return header.magic === BLOCK_MAGIC ? header : undefined;
}
