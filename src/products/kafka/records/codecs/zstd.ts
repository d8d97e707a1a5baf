/** zstd frames, without dictionaries (RFC 8878). The output is the window, so a declared window costs no memory. */
import type { Xxhash } from '../../../../codec/foreign-checksums.ts';
import { Input, malformed, type Output, type Steps } from './buffers.ts';
import { BLOCK_COST, eachFrame, verify } from './frames.ts';
import { BLOCK_BYTES_MAX, ZstdBlocks } from './zstd-blocks.ts';

const MAGIC = 0xfd2fb528;
const FLAG = { checksum: 0x04, reserved: 0x08, singleSegment: 0x20 } as const;
const BLOCK = { raw: 0, run: 1, compressed: 2 } as const;
/** More would hold up the event loop. */
const WALKED_BLOCKS_MAX = 4_096;

export function decodeZstd(input: Input, output: Output, xxhash: Xxhash): Steps {
  return eachFrame(input, MAGIC, () => decodeFrame(input, output, xxhash));
}

/** Whether one frame fills the bytes exactly. Node accepts a frame that is cut off, and ignores a second. */
export function isOneZstdFrame(bytes: Uint8Array): boolean {
  const input = new Input(bytes);
  try {
    if (input.integer(4) !== MAGIC) return false;
    const flags = input.byte();
    readHeader(input, flags);
    for (let blocks = 0, header = 0; (header & 1) === 0; blocks += 1) {
      if (blocks === WALKED_BLOCKS_MAX) return false;
      header = input.integer(3);
      input.take(((header >> 1) & 3) === BLOCK.run ? 1 : header >> 3);
    }
    return input.left === (flags & FLAG.checksum ? 4 : 0);
  } catch {
    return false;
  }
}

function* decodeFrame(input: Input, output: Output, xxhash: Xxhash): Steps {
  const flags = input.byte();
  const size = readHeader(input, flags);
  output.expect(size ?? 0);
  const start = (output.windowStart = output.length);
  const blocks = new ZstdBlocks();
  for (let isLast = false; !isLast;) {
    const header = input.integer(3);
    const [kind, bytes, before] = [(header >> 1) & 3, header >> 3, output.length];
    isLast = (header & 1) === 1;
    if (bytes > BLOCK_BYTES_MAX) throw malformed('a block is larger than 128 KiB');
    if (kind === BLOCK.raw) output.copy(input, bytes);
    else if (kind === BLOCK.run) output.fill(input.byte(), bytes);
    else if (kind === BLOCK.compressed) blocks.decode(input.part(bytes), output);
    else throw malformed('a block is of a reserved type');
    yield BLOCK_COST + output.length - before;
  }
  if (size !== undefined && size !== output.length - start) throw malformed('a frame does not have its declared size');
  if (flags & FLAG.checksum) yield* verify(output.from(start), xxhash.create64(), input.integer(4));
}

/** Returns the size of the content, if it is declared. */
function readHeader(input: Input, flags: number): number | undefined {
  if (flags & FLAG.reserved) throw malformed('a frame sets a reserved bit');
  const hasWindow = (flags & FLAG.singleSegment) === 0;
  if (hasWindow) input.take(1);
  if (input.integer((1 << (flags & 3)) >> 1) !== 0) throw malformed('a frame needs a dictionary');
  const width = 1 << (flags >> 6);
  if (width === 1 && hasWindow) return undefined;
  return input.integer(width) + (width === 2 ? 256 : 0);
}
