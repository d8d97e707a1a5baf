/** A stream as a `Writable` of records. */
import { Writable } from 'node:stream';
import { warnIgnored } from '../errors/ignored-options.ts';
import { MIB } from '../limits/limits.ts';
import type { RecordInput } from '../record/record-input.ts';
import { copyRecord, snapshotBytes, snapshotRecord } from '../record/record-snapshot.ts';

/** Values that it holds while a call of `appendMany` is under way, and their bytes: chunks of a file are large. */
const VALUES_MAX = 4_096;
const BYTES_MAX: number = 4 * MIB;

const UTF8 = /^utf-?8$/i;

type Done = (error?: Error | null) => void;

export class RecordWritable extends Writable {
  #waitingBytes = 0;
  #wantsDrain = false;

  constructor(appendMany: (records: readonly RecordInput[]) => Promise<unknown>) {
    const append = (records: readonly RecordInput[], done: Done): void => {
      appendMany(records).then(() => {
        this.#settle(records);
        done();
      }, done);
    };
    super({
      objectMode: true,
      highWaterMark: VALUES_MAX,
      write: (record: RecordInput, _encoding, done) => append([record], done),
      writev: (chunks, done) => {
        append(
          chunks.map(({ chunk }) => chunk as RecordInput),
          done,
        );
      },
    });
  }

  /** Node counts values alone, and asks for no pause before there are many: large ones would fill the memory. */
  override write(record: unknown, encoding?: unknown, done?: unknown): boolean {
    const goesOn = super.write(this.#take(record, encoding), encoding as BufferEncoding, done as Done);
    if (!goesOn || this.#waitingBytes < BYTES_MAX) return goesOn;
    this.#wantsDrain = true;
    return false;
  }

  override end(record?: unknown, encoding?: unknown, done?: unknown): this {
    const last = record === undefined || typeof record === 'function' ? record : this.#take(record, encoding);
    return super.end(last, encoding as BufferEncoding, done as Done);
  }

  /** Copies a record, which may wait in Node's buffer while the caller reuses its bytes. */
  #take(record: unknown, encoding: unknown): unknown {
    if (typeof encoding === 'string' && typeof record === 'string' && !UTF8.test(encoding)) {
      warnIgnored('the encoding of text written to writable()', 'text is stored as UTF-8, so pass a Buffer');
    }
    if (record === null) return null;
    try {
      // A bare `null` would be an error of the `Writable`, not a tombstone.
      const copy = copyRecord(snapshotRecord(record as RecordInput)) ?? { value: null };
      this.#waitingBytes += snapshotBytes(copy);
      return copy;
    } catch (error) {
      // The append fails with it in its turn, after the records written before.
      return {
        get value(): never {
          throw error;
        },
      };
    }
  }

  #settle(records: readonly RecordInput[]): void {
    for (const record of records) this.#waitingBytes -= snapshotBytes(record);
    if (!this.#wantsDrain || this.#waitingBytes >= BYTES_MAX) return;
    this.#wantsDrain = false;
    if (!this.writableNeedDrain) this.emit('drain');
  }
}
