/** zstd frames, without dictionaries (RFC 8878). The output is the window, so a declared window costs no memory. */
import type { Xxhash } from '../../../../codec/foreign-checksums.ts';
import { type Input, malformed, type Output, type Steps } from './buffers.ts';
import { BLOCK_COST, eachFrame, verify } from './frames.ts';
import { BLOCK_BYTES_MAX, ZstdBlocks } from './zstd-blocks.ts';

const MAGIC = 0xfd2fb528;
const FLAG = { checksum: 0x04, reserved: 0x08, singleSegment: 0x20 } as const;
const BLOCK = { raw: 0, run: 1, compressed: 2 } as const;

export function decodeZstd(input: Input, output: Output, xxhash: Xxhash): Steps {
  return eachFrame(input, MAGIC, () => decodeFrame(input, output, xxhash));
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
