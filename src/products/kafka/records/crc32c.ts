/** The checksum of a batch. Bun and Deno lack it, so a named import would keep them from loading the listener. */
import zlib from 'node:zlib';
import { MillraceError } from '../../../errors/millrace-error.ts';

/** Node's types do not declare it yet. */
export const crc32c: (bytes: Uint8Array) => number = Reflect.get(zlib, 'crc32c') as typeof crc32c;

export function checkCrc32c(): void {
  if ('crc32c' in zlib) return;
  throw new MillraceError(
    'ERR_MILLRACE_UNSUPPORTED',
    'the Kafka listener needs zlib.crc32c, which this runtime lacks: run it on Node',
    { details: { reason: 'runtime' } },
  );
}
