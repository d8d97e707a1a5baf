/**
 * Codecs by their id on disk. Compression always goes through here, so that no claimed size is believed before it has
 * been held against what the stored bytes can possibly hold.
 */
import { compressLz4Block, decompressLz4Block, decompressLz4Partly } from '../../wasm/lz4.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { asOutOfMemory } from '../errors/out-of-memory.ts';
import { CHUNK_RAW_BYTES_MAX, PACKED_RAW_BYTES_MAX } from '../limits/limits.ts';
import { unpackFrames } from './packed-frames.ts';

/** Codec ids on disk. An id is never given a second meaning. */
export const CODEC = {
  /** Bytes as they are. */
  none: 0,
  /** One LZ4 block (not the LZ4 frame format), without a size in front: every format stores the raw length itself. */
  lz4: 1,
  /** Frames as columns, compressed with zstd: see `packed-frames.ts`. */
  packed: 2,
} as const;
export type Codec = (typeof CODEC)[keyof typeof CODEC];

/** No LZ4 block expands further: each length byte adds at most 255. The constant covers what a token alone yields. */
const LZ4_EXPANSION_MAX = 255;
const LZ4_EXPANSION_EXTRA = 64;
/** The least that is decompressed at once: smaller steps cost more in calls than they save. */
const LAZY_STEP_BYTES = 2_048;
const MALFORMED = 'the block is malformed';

export function isCodec(value: number): value is Codec {
  return value === CODEC.none || value === CODEC.lz4 || value === CODEC.packed;
}

/**
 * Compresses `bytes`, which may be a view of shared memory. The result may be as large as the input or larger: the
 * caller then stores the input with `CODEC.none`. It is a view that the next call of this module overwrites: copy it
 * where it belongs at once.
 */
export function compress(codec: Exclude<Codec, typeof CODEC.packed>, bytes: Uint8Array): Uint8Array {
  if (codec === CODEC.none) return bytes;
  try {
    return compressLz4Block(bytes);
  } catch (cause) {
    const message = `LZ4 failed to compress ${bytes.length} bytes; the process may be out of memory`;
    throw (
      asOutOfMemory(cause) ??
      new MillraceError('ERR_MILLRACE_WRITE_FAILED', message, { details: { bytes: bytes.length }, cause })
    );
  }
}

/**
 * Restores exactly `rawBytes` from `bytes`, which may be a view of shared memory. With `CODEC.none` the result is
 * `bytes` itself; otherwise it lies in `target` where that is given and large enough, and else in a new array. A caller
 * that keeps no result reuses a target: the first touch of new memory costs almost as much as LZ4.
 *
 * Throws `ERR_MILLRACE_SEGMENT_CORRUPT` when the bytes cannot hold what they claim, before anything of the claimed size
 * is allocated.
 */
export function decompress(codec: Codec, bytes: Uint8Array, rawBytes: number, target?: Uint8Array): Uint8Array {
  const output = decompressForNow(codec, bytes, rawBytes);
  return output === bytes ? bytes : copyOut(output, target);
}

/** The same without a copy of the result: it is a view that the next call of this module may overwrite. */
export function decompressForNow(codec: Codec, bytes: Uint8Array, rawBytes: number): Uint8Array {
  checkSizes(codec, bytes, rawBytes);
  if (codec === CODEC.none) return bytes;
  return decoded(codec, bytes, rawBytes, codec === CODEC.lz4 ? decompressLz4Block : unpackFrames);
}

/** Bytes of their full length, of which only what was reached can be read. */
export interface LazyBytes {
  readonly bytes: Uint8Array;
  /** Makes the bytes in front of `end` readable. Throws what `decompress` does. */
  readonly reach: (end: number) => void;
}

/** As `decompressForNow`, but only as far as the result is reached. What is malformed behind that goes unnoticed. */
export function decompressLazily(codec: Codec, bytes: Uint8Array, rawBytes: number): LazyBytes {
  if (codec !== CODEC.lz4) return { bytes: decompressForNow(codec, bytes, rawBytes), reach() {} };
  checkSizes(codec, bytes, rawBytes);
  const output = decoded(codec, bytes, rawBytes, decompressLz4Partly);
  let restored = 0;
  return {
    bytes: output.bytes,
    // A method: in the bundle, creating a named arrow function costs a call of `Object.defineProperty`.
    reach(end) {
      if (restored >= Math.min(end, rawBytes)) return;
      restored = output.restore(Math.max(end, restored + LAZY_STEP_BYTES));
      if (restored < 0) throw corruptBlock(codec, bytes, rawBytes, MALFORMED);
    },
  };
}

function checkSizes(codec: Codec, bytes: Uint8Array, rawBytes: number): void {
  const most = codec === CODEC.packed ? PACKED_RAW_BYTES_MAX : CHUNK_RAW_BYTES_MAX;
  if (!Number.isInteger(rawBytes) || rawBytes < 0 || rawBytes > most) {
    throw corruptBlock(codec, bytes, rawBytes, `the size exceeds the chunk limit of ${most} bytes`);
  }
  if (codec === CODEC.none) {
    if (bytes.length !== rawBytes)
      throw corruptBlock(codec, bytes, rawBytes, 'the sizes of an uncompressed chunk must be equal');
  } else if (codec === CODEC.lz4 && rawBytes > bytes.length * LZ4_EXPANSION_MAX + LZ4_EXPANSION_EXTRA) {
    throw corruptBlock(codec, bytes, rawBytes, 'LZ4 cannot expand that far');
  }
}

type Decode<T> = (bytes: Uint8Array, rawBytes: number) => T | undefined;

function decoded<T>(codec: Codec, bytes: Uint8Array, rawBytes: number, decode: Decode<T>): T {
  let output: T | undefined;
  let cause: unknown;
  try {
    output = decode(bytes, rawBytes);
  } catch (error) {
    cause = error;
  }
  if (output === undefined) {
    throw asOutOfMemory(cause) ?? corruptBlock(codec, bytes, rawBytes, MALFORMED, cause);
  }
  return output;
}

/** New memory is not taken from Node's pool, all of which would stay alive with every chunk that a reader keeps. */
export function copyOut(view: Uint8Array, target: Uint8Array | undefined): Uint8Array {
  const fits = target !== undefined && target.length >= view.length;
  const copy = fits ? target.subarray(0, view.length) : Buffer.allocUnsafeSlow(view.length);
  copy.set(view);
  return copy;
}

/** What is thrown when `bytes` are not `rawBytes` of anything. */
function corruptBlock(codec: Codec, bytes: Uint8Array, rawBytes: number, why: string, cause?: unknown): MillraceError {
  const message = `${bytes.length} stored bytes (codec ${codec}) do not yield the claimed ${rawBytes} bytes: ${why}`;
  const details = { codec, storedBytes: bytes.length, rawBytes };
  return new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', message, { details, cause });
}
