/**
 * A pino transport that appends each log line to a stream. pino runs it in a worker thread. When the program ends, also
 * by `process.exit()` or an uncaught exception, pino waits up to ten seconds for the transport to close.
 */
import { Buffer } from 'node:buffer';
import { Writable } from 'node:stream';
import { open } from 'millrace';

const MIB = 1024 * 1024;
/** A longer line takes several records: a refused append would end the transport. */
const RECORD_BYTES_MAX = MIB;

export default async function millraceTransport({ dir, stream: name = 'logs' }) {
  const store = await open({ dir, wal: { slots: 2, slotBytes: 2 * MIB } });
  const stream = await store.stream(name);
  let unfinished = '';
  return new Writable({
    decodeStrings: false,
    // Whatever was logged during one append shares the next one, and its sync.
    writev(chunks, done) {
      const lines = (unfinished + chunks.map(({ chunk }) => chunk).join('')).split('\n');
      unfinished = lines.pop();
      stream.appendMany(lines.flatMap(recordsOf)).then(() => done(), done);
    },
    destroy(error, done) {
      store.close().then(() => done(error), done);
    },
  });
}

function recordsOf(line) {
  const bytes = Buffer.from(line);
  const length = Math.ceil(bytes.length / RECORD_BYTES_MAX);
  return Array.from({ length }, (_, index) => bytes.subarray(index * RECORD_BYTES_MAX, (index + 1) * RECORD_BYTES_MAX));
}
