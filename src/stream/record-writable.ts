/** A stream as a `Writable` of records. */
import { Writable } from 'node:stream';
import { flat } from '../base/write-text.ts';
import { invalid, shown } from '../errors/argument-checks.ts';
import { MIB } from '../limits/limits.ts';
import type { RecordInput } from '../record/record-input.ts';
import { copyRecord, snapshotBytes, snapshotRecord } from '../record/record-snapshot.ts';

/** Values that it holds while a call of `appendMany` is under way, and their bytes: chunks of a file are large. */
const VALUES_MAX = 4_096;
const BYTES_MAX: number = 4 * MIB;

const UTF8 = /^utf-?8$/i;

type Done = (error?: Error | null) => void;
type AppendMany = (records: readonly RecordInput[]) => Promise<unknown>;

interface Chunk {
  readonly chunk: RecordInput;
}

export class RecordWritable extends Writable {
  #waitingBytes = 0;
  #wantsDrain = false;
  readonly #appendMany: AppendMany;
  readonly #buffering: Set<RecordWritable>;
  /** How many records at the front of Node's buffer are appended already, and the outcome. */
  #ahead: { readonly records: number; readonly appended: Promise<unknown> } | undefined;
  /** An append was refused, so nothing that was written after it may be stored. */
  #isRefused = false;
  #encoding = 'utf8';

  /** `appendMany` throws if it refuses the records. The writable is in `buffering` while it holds records. */
  constructor(appendMany: AppendMany, buffering: Set<RecordWritable>) {
    super({ objectMode: true, highWaterMark: VALUES_MAX });
    this.#appendMany = appendMany;
    this.#buffering = buffering;
  }

  override _writev(chunks: readonly Chunk[], done: Done): void {
    const appended = this.#appendRest(chunks);
    this.#ahead = undefined;
    appended.then(() => {
      this.#settle(chunks);
      done();
      if (this.writableLength === 0) this.#buffering.delete(this);
    }, done);
  }

  override _destroy(error: Error | null, done: Done): void {
    this.#buffering.delete(this);
    done(error);
  }

  /** Appends the records in Node's buffer now, so that a call that follows their writes follows their append too. */
  appendBuffered(): void {
    const chunks = (this as unknown as { readonly writableBuffer: readonly Chunk[] }).writableBuffer;
    if (this.errored !== null || chunks.length === 0) return;
    const appended = this.#appendRest(chunks);
    // The failure is reported when Node hands over these records.
    appended.catch(() => undefined);
    this.#ahead = { records: chunks.length, appended };
  }

  #appendRest(chunks: readonly Chunk[]): Promise<unknown> {
    const ahead = this.#ahead;
    if (ahead === undefined) return this.#append(chunks);
    return Promise.all([ahead.appended, this.#append(chunks.slice(ahead.records))]);
  }

  #append(chunks: readonly Chunk[]): Promise<unknown> {
    if (this.#isRefused || chunks.length === 0) return Promise.resolve();
    try {
      return this.#appendMany(chunks.map(({ chunk }) => chunk));
    } catch (error) {
      this.#isRefused = true;
      return Promise.reject(error);
    }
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

  override setDefaultEncoding(encoding: BufferEncoding): this {
    super.setDefaultEncoding(encoding);
    this.#encoding = encoding;
    return this;
  }

  /** Copies a record, which may wait in Node's buffer while the caller reuses its bytes. */
  #take(record: unknown, encoding: unknown): unknown {
    if (record === null) return null;
    if (this.writableLength === 0 && this.writable) this.#buffering.add(this);
    try {
      const given =
        typeof record === 'string' ? decoded(record, typeof encoding === 'string' ? encoding : this.#encoding) : record;
      // A bare `null` would be an error of the `Writable`, not a tombstone.
      const copy = copyRecord(snapshotRecord(given as RecordInput)) ?? { value: null };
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

  #settle(chunks: readonly Chunk[]): void {
    for (const { chunk } of chunks) this.#waitingBytes -= snapshotBytes(chunk);
    if (!this.#wantsDrain || this.#waitingBytes >= BYTES_MAX) return;
    this.#wantsDrain = false;
    if (!this.writableNeedDrain) this.emit('drain');
  }
}

/** In object mode, Node leaves the encoding of text to us. */
function decoded(text: string, encoding: string): string | Buffer {
  if (UTF8.test(encoding)) return text;
  if (Buffer.isEncoding(encoding)) return Buffer.from(flat(text), encoding);
  throw invalid(`the encoding of text must be one of Node's, such as 'base64', not ${shown(encoding)}`);
}
