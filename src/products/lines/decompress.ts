/** Decompresses gzip and zstd as they arrive, no further ahead than their reader. */
import type * as Zlib from 'node:zlib';
import { attempt } from '../../base/any-error.ts';
import { Signal } from '../../base/signal.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { KIB } from '../../limits/limits.ts';

export type Compression = 'gzip' | 'zstd';

/** Some runtimes inflate all of a write however slow the reader is, and deflate expands a thousandfold. */
const WRITE_BYTES: number = 16 * KIB;
const OUTPUT_BYTES: number = 64 * KIB;
/** 8 MiB, as RFC 9659 allows over HTTP. By default, a frame may ask for 128 MiB. */
const SHARED_WINDOW_LOG = 23;
/** A frame of data, or a skippable one, with which the files of pzstd begin (RFC 8878). */
const ZSTD_START = /^(28b52ffd|5.2a4d18)/;

let reportsZstdCuts: boolean | undefined;

export function compressionOf(head: Buffer): Compression | undefined {
  const hex = head.toString('hex');
  return hex.startsWith('1f8b08') ? 'gzip' : ZSTD_START.test(hex) ? 'zstd' : undefined;
}

/**
 * All members or frames, one after the other. Each chunk is used up before the next is asked for. `isShared`: many
 * inputs may be open at once. `advice` ends the error for an input that is not just cut off.
 */
export async function* decompressed(
  chunks: AsyncIterable<Buffer>,
  compression: Compression,
  isShared: boolean,
  advice: string = '',
): AsyncGenerator<Buffer> {
  const corrupt = (reason: string): Error =>
    reason.includes('too much memory')
      ? invalid('the window of the zstd input is too large: compress it without --long and --ultra')
      : new MillraceError(
          'ERR_MILLRACE_INVALID_ARGUMENT',
          `the ${compression} input is truncated or corrupt (${reason}): check it with ${compression} -t` +
            (reason.includes('unexpected end') ? '' : advice),
          { details: { compression } },
        );
  const zlib = await import('node:zlib');
  if (compression === 'zstd') checkZstd(zlib);
  const params = isShared ? { [zlib.constants.ZSTD_d_windowLogMax]: SHARED_WINDOW_LOG } : {};
  // Otherwise Node takes the first bytes of a frame that was cut off for the end.
  const strict = { chunkSize: OUTPUT_BYTES, params, rejectGarbageAfterEnd: true };
  const stream =
    compression === 'gzip' ? zlib.createGunzip({ chunkSize: OUTPUT_BYTES }) : zlib.createZstdDecompress(strict);
  const changed = new Signal();
  for (const event of ['readable', 'error']) stream.on(event, () => changed.notify());
  let writtenBytes = 0;
  try {
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length; at += WRITE_BYTES) {
        const part = chunk.subarray(at, at + WRITE_BYTES);
        const partStart = writtenBytes;
        if (stream.bytesWritten === partStart)
          yield* outputOf(stream, changed, corrupt, (done) => stream.write(part, done));
        writtenBytes += part.length;
        // zlib stops at a zero behind a member, and would drop whatever follows without an error.
        const unread = part.subarray(Math.max(0, stream.bytesWritten - partStart));
        if (unread.some((byte) => byte !== 0)) throw corrupt('data follows its padding');
      }
    }
    if (stream.bytesWritten === writtenBytes)
      yield* outputOf(stream, changed, corrupt, (done) => stream.once('end', done).end());
  } finally {
    stream.destroy();
  }
}

/** Some runtimes take zstd that is cut off for a whole input: Deno inside a frame, and Bun at the start of the next. */
function checkZstd({ zstdCompressSync, zstdDecompressSync }: typeof Zlib): void {
  if (reportsZstdCuts === undefined) {
    const frame = zstdCompressSync('a');
    const cuts = [frame.subarray(0, -1), Buffer.concat([frame, frame.subarray(0, 1)])];
    const strict = { params: {}, rejectGarbageAfterEnd: true };
    reportsZstdCuts = cuts.every((cut) => attempt(() => zstdDecompressSync(cut, strict)) === undefined);
  }
  if (reportsZstdCuts) return;
  throw new MillraceError(
    'ERR_MILLRACE_UNSUPPORTED',
    'this runtime cannot tell whether zstd input is complete: decompress it first, use gzip, or run millrace on Node',
    { details: { compression: 'zstd' } },
  );
}

/** What zlib gives until `step` is done. Iterating over the stream would drop what it holds when an error comes. */
async function* outputOf(
  stream: Zlib.Gunzip | Zlib.ZstdDecompress,
  changed: Signal,
  corrupt: (reason: string) => Error,
  step: (done: () => void) => void,
): AsyncGenerator<Buffer> {
  const state = { isDone: false };
  step(() => {
    state.isDone = true;
    changed.notify();
  });
  for (;;) {
    const output = stream.read() as Buffer | null;
    if (output !== null) yield output;
    else if (stream.errored !== null) throw corrupt(stream.errored.message);
    else if (state.isDone) return;
    else await changed.wait();
  }
}
