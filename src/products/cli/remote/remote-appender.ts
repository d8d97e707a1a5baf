/**
 * Appends over HTTP. One request at a time keeps the order without a publisher, and the batches that gather meanwhile
 * share the next one. A request is repeated only if it was refused whole, for its size.
 */
import { required } from '../../../base/assert.ts';
import type { Client } from '../../client/client.ts';
import { RequestFailure, UnknownOutcome } from '../../client/failures.ts';
import { type Encoded, encodeStaged, encodeValues } from '../../client/request-lines.ts';
import { counted } from '../../command/text.ts';
import { MillraceError } from '../../../errors/millrace-error.ts';
import { ValueRanges } from '../../../internal.ts';
import { MIB } from '../../../limits/limits.ts';
import type { AppendTarget, Kept, Records } from '../../lines/bounded-appender.ts';
import type { OffsetRange } from '../../server/append-tally.ts';

interface Batch extends Encoded {
  /** How many of its records are durable. */
  stored: number;
  firstOffset?: number;
  resolve(firstOffset: number): void;
  reject(error: unknown): void;
}

/** What the server says that a request stored. */
interface Stored {
  readonly records: number;
  readonly ranges?: readonly OffsetRange[];
}

/** What common proxies accept by default. A single larger record is sent alone. */
const BODY_BYTES_MAX: number = MIB;

/** Sends a request with so many records. */
type Post = (query: Encoded['query'], body: Buffer, records: number) => Promise<Stored>;

/** `path` is that of a stream. */
export function postTo(client: Client, path: string): Post {
  return (query, body) => client.json<Stored>({ method: 'POST', path: `${path}/records`, query, body }, 'records');
}

export class RemoteAppender implements AppendTarget {
  readonly #post: Post;
  readonly #queue: Batch[] = [];
  #bodyBytesMax = BODY_BYTES_MAX;
  #failure: { readonly error: unknown } | undefined;
  #kept: Kept = { records: 0, bytes: 0, firstOffset: undefined, nextOffset: undefined };

  constructor(post: Post) {
    this.#post = post;
  }

  get kept(): Kept {
    return this.#kept;
  }

  /** Takes one record or more. Nothing is sent behind a failure. */
  appendOrThrow(records: Records): Promise<number> {
    if (this.#failure !== undefined) throw this.#failure.error;
    const encoded = records instanceof ValueRanges ? encodeValues(records) : encodeStaged(records);
    return new Promise((resolve, reject) => {
      if (this.#queue.push({ ...encoded, stored: 0, resolve, reject }) === 1) void this.#drain();
    });
  }

  async #drain(): Promise<void> {
    try {
      // Counted in the same tick as the test of the queue, so that no second drain starts in between.
      do this.#count(await this.#send());
      while (this.#queue.length > 0);
    } catch (error) {
      this.#failure = { error };
      for (const batch of this.#queue.splice(0)) batch.reject(error);
    }
  }

  async #send(): Promise<Stored> {
    const { query, body, records } = this.#nextRequest();
    try {
      return await this.#post(query, body, records);
    } catch (error) {
      if (error instanceof UnknownOutcome) throw unknownOutcome(error, records);
      if (!(error instanceof RequestFailure)) throw error;
      const stored = (error.kept as Stored | undefined) ?? { records: 0 };
      if (error.status === 413 && error.code === 'ERR_MILLRACE_BAD_REQUEST' && records > 1) {
        this.#bodyBytesMax = body.length / 2;
        return stored;
      }
      const before = this.#kept.records;
      this.#count(stored);
      throw renumbered(error, before);
    }
  }

  /** The oldest records that are not stored: as many as fit, and at least one. */
  #nextRequest(): { query: Encoded['query']; body: Buffer; records: number } {
    const { query } = required(this.#queue[0], 'a batch is waiting');
    const parts: Buffer[] = [];
    let room = this.#bodyBytesMax;
    let records = 0;
    for (const batch of this.#queue) {
      if (batch.query !== query) break;
      const { text, starts, valueBytes, stored } = batch;
      const start = starts[stored] as number;
      let end = records === 0 ? stored + 1 : stored;
      while (end < valueBytes.length && (starts[end + 1] as number) - start <= room) end += 1;
      parts.push(text.subarray(start, starts[end]));
      room -= (starts[end] as number) - start;
      records += end - stored;
      if (end < valueBytes.length) break;
    }
    return { query, body: Buffer.concat(parts), records };
  }

  /** The server omits the ranges after a thousand turns with other writers: the offsets are then a lower bound. */
  #count({ records, ranges = [{ firstOffset: this.#kept.nextOffset ?? 0, records }] }: Stored): void {
    for (const range of ranges) {
      const end = range.firstOffset + range.records;
      for (let offset = range.firstOffset; offset < end;) offset += this.#countInFirstBatch(offset, end - offset);
    }
  }

  /** Returns how many of the records were of that batch. */
  #countInFirstBatch(offset: number, recordsMax: number): number {
    const batch = required(this.#queue[0], 'the server counts only records that were sent');
    const sizes = batch.valueBytes.subarray(batch.stored, batch.stored + recordsMax);
    this.#kept = {
      records: this.#kept.records + sizes.length,
      bytes: sizes.reduce((sum, size) => sum + size, this.#kept.bytes),
      firstOffset: this.#kept.firstOffset ?? offset,
      nextOffset: offset + sizes.length,
    };
    batch.firstOffset ??= offset;
    batch.stored += sizes.length;
    if (batch.stored === batch.valueBytes.length) this.#queue.shift()?.resolve(batch.firstOffset);
    return sizes.length;
  }
}

function unknownOutcome({ code, message }: MillraceError, records: number): MillraceError {
  const unknown = `the outcome of the last batch is unknown: up to ${counted(records, 'more record')} may be stored`;
  return new MillraceError(code, `${message}; ${unknown}`, { details: { unknownRecords: records } });
}

/** The server numbers the lines of one request; `before` is the number of records in earlier ones. */
function renumbered(error: MillraceError, before: number): MillraceError {
  const { line, ...others } = error.details;
  if (typeof line !== 'number') return error;
  const message = error.message.replace(`line ${line}`, `record ${before + line}`);
  return new MillraceError(error.code, message, { details: { ...others, record: before + line } });
}
