/**
 * The body of a packed chunk: frames, joined where that loses nothing, as columns in one zstd frame. See
 * `docs/internals/formats/segment.md`. Each thread has one kernel, whose memory has a fixed size.
 */
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { type ColumnKernel, startColumnKernel } from '../../wasm/kernel.ts';
import { releaseMemory } from '../base/release-memory.ts';
import { asOutOfMemory } from '../errors/out-of-memory.ts';
import { KIB, PACKED_RAW_BYTES_MAX, PACKED_RAW_BYTES_MIN } from '../limits/limits.ts';

/** Without the shortest matches it unpacks a fifth faster, and is no larger (docs/internals/decisions/segments.md). */
const PACKING = { [constants.ZSTD_c_compressionLevel]: 6, [constants.ZSTD_c_minMatch]: 6 };
/** A frame that does not state its size makes zstd allocate the window that it asks for. */
const UNPACKING = { [constants.ZSTD_d_windowLogMax]: Math.log2(PACKED_RAW_BYTES_MAX) };
/** The last column's end, in the directory in front of the columns. */
const LENGTH_AT = 36;

/** The same kernel builds Bloom filters. `bloom.h` describes these functions. */
interface BloomKernel extends ColumnKernel {
  find_terms(length: number): number;
  fill_bloom(count: number, bytes: number, probes: number): number;
}

interface ColumnMemory {
  readonly kernel: BloomKernel;
  readonly frames: Buffer;
  readonly columns: Buffer;
}

let started: ColumnMemory | undefined;

/** Returns this thread's kernel, and its two areas. */
export function columnMemory(): ColumnMemory {
  if (started !== undefined) return started;
  try {
    const kernel = startColumnKernel() as BloomKernel;
    const area = (at: number): Buffer => Buffer.from(kernel.memory.buffer, at, PACKED_RAW_BYTES_MAX);
    return (started = { kernel, frames: area(kernel.frames_at()), columns: area(kernel.columns_at()) });
  } catch (error) {
    throw asOutOfMemory(error) ?? error;
  }
}

/**
 * Writes the packed form of `body` to `at` in `target`, if that takes less than `limit` bytes. `rawBytes` are those of
 * the frames that it unpacks to. Writes nothing for a body that is too small or too large, or is not frames of records.
 */
export function packFrames(
  body: Uint8Array,
  target: Uint8Array,
  at: number,
  limit: number,
): { readonly rawBytes: number; readonly storedBytes: number } | undefined {
  if (body.length < PACKED_RAW_BYTES_MIN || body.length > PACKED_RAW_BYTES_MAX) return undefined;
  const { kernel, frames, columns } = columnMemory();
  frames.set(body);
  const rawBytes = kernel.pack(body.length);
  if (rawBytes === 0) return undefined;
  const input = columns.subarray(0, columns.readUInt32LE(LENGTH_AT));
  const stored = zstdCompressSync(input, { params: PACKING, chunkSize: rawBytes + KIB });
  const storedBytes = stored.length;
  const isSmaller = storedBytes < Math.min(limit, rawBytes);
  if (isSmaller) target.set(stored, at);
  release(stored, rawBytes);
  return isSmaller ? { rawBytes, storedBytes } : undefined;
}

/**
 * The frames, as a view that is valid until the next call of this module. The caller bounds `rawBytes`, which bound all
 * that is allocated. A malformed body gives `undefined`, or an error of zlib.
 */
export function unpackFrames(stored: Uint8Array, rawBytes: number): Uint8Array | undefined {
  const { kernel, frames, columns } = columnMemory();
  const output = zstdDecompressSync(stored, {
    params: UNPACKING,
    chunkSize: rawBytes + KIB,
    maxOutputLength: rawBytes,
    rejectGarbageAfterEnd: true,
  });
  const { length } = output;
  columns.set(output);
  release(output, rawBytes);
  return kernel.unpack(length, rawBytes) === 0 ? undefined : frames.subarray(0, rawBytes);
}

/** The output of zlib would otherwise pile up until the next collection. A small one lies in Node's pool. */
function release(output: Buffer, rawBytes: number): void {
  if (rawBytes >= Buffer.poolSize / 2) releaseMemory(output);
}
