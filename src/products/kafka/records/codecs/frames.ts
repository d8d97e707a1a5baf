/** What the frame formats of LZ4 and zstd share. */
import type { XxhashStream } from '../../../../codec/foreign-checksums.ts';
import { type Input, malformed, STEP_BYTES, type Steps } from './buffers.ts';

/** What a frame or a block costs however small it is, in bytes that are decoded in the same time. */
export const BLOCK_COST = 2_048;
const SKIPPABLE_MAGIC = 0x184d2a50;

/** Calls `decode` behind each `magic`, and passes over skippable frames. */
export function* eachFrame(input: Input, magic: number, decode: () => Steps): Steps {
  while (input.left > 0) {
    const found = input.integer(4);
    if (found === magic) yield* decode();
    else if ((found & ~0xf) === SKIPPABLE_MAGIC) input.take(input.integer(4));
    else throw malformed('a frame has the wrong magic number');
    yield BLOCK_COST;
  }
}

/** Compares the low 32 bits of the hash. */
export function* verify(bytes: Uint8Array, hash: XxhashStream<number | bigint>, expected: number): Steps {
  for (let at = 0; at < bytes.length; at += STEP_BYTES) {
    hash.update(bytes.subarray(at, at + STEP_BYTES));
    yield Math.min(STEP_BYTES, bytes.length - at);
  }
  if (BigInt.asUintN(32, BigInt(hash.digest())) !== BigInt(expected)) throw malformed('a checksum does not match');
}
