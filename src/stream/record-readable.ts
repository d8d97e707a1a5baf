/** A reading as a `Readable` of records. */
import { Readable } from 'node:stream';
import { endable } from '../read/endable.ts';
import type { StreamRecord } from '../record/record-batch.ts';

export function recordReadable(records: AsyncIterableIterator<StreamRecord>): Readable {
  const readable = Readable.from(records, { objectMode: true });
  const iterate = readable[Symbol.asyncIterator].bind(readable);
  // Node's iterator is a generator, which waits for the next record before it destroys the stream.
  readable[Symbol.asyncIterator] = () => endable(iterate(), () => records.return?.());
  return readable;
}
