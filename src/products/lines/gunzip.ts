/** Decompresses gzip as it arrives, no further ahead than its reader. */
import type { Gunzip } from 'node:zlib';
import { Signal } from '../../base/signal.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { KIB } from '../../limits/limits.ts';

const MAGIC: Buffer = Buffer.of(0x1f, 0x8b, 0x08);
/** Some versions of Node inflate all of a write however slow the reader is, and deflate expands a thousandfold. */
const WRITE_BYTES: number = 16 * KIB;
const OUTPUT_BYTES: number = 64 * KIB;

export function isGzip(head: Buffer): boolean {
  return MAGIC.equals(head.subarray(0, MAGIC.length));
}

/** All members, one after the other. Each chunk is used up before the next is asked for. `advice` ends errors. */
export async function* gunzipped(chunks: AsyncIterable<Buffer>, advice: string = ''): AsyncGenerator<Buffer> {
  const corrupt = (reason: string): Error =>
    invalid(`the gzip input is truncated or corrupt (${reason}): check it with gzip -t${advice}`);
  const gunzip = (await import('node:zlib')).createGunzip({ chunkSize: OUTPUT_BYTES });
  const changed = new Signal();
  for (const event of ['readable', 'error']) gunzip.on(event, () => changed.notify());
  let writtenBytes = 0;
  try {
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length; at += WRITE_BYTES) {
        const part = chunk.subarray(at, at + WRITE_BYTES);
        const partStart = writtenBytes;
        if (gunzip.bytesWritten === partStart)
          yield* outputOf(gunzip, changed, corrupt, (done) => gunzip.write(part, done));
        writtenBytes += part.length;
        // zlib stops at a zero behind a member, and would drop whatever follows without an error.
        const unread = part.subarray(Math.max(0, gunzip.bytesWritten - partStart));
        if (unread.some((byte) => byte !== 0)) throw corrupt('data follows its padding');
      }
    }
    if (gunzip.bytesWritten === writtenBytes)
      yield* outputOf(gunzip, changed, corrupt, (done) => gunzip.once('end', done).end());
  } finally {
    gunzip.destroy();
  }
}

/** What zlib gives until `step` is done. Iterating over the stream would drop what it holds when an error comes. */
async function* outputOf(
  gunzip: Gunzip,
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
    const output = gunzip.read() as Buffer | null;
    if (output !== null) yield output;
    else if (gunzip.errored !== null) throw corrupt(gunzip.errored.message);
    else if (state.isDone) return;
    else await changed.wait();
  }
}
