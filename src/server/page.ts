/** One response of a range read. A header tells whether more records follow, so its beginning is read ahead. */
import { MIB } from '../limits/limits.ts';
import type { ReadOptions } from '../read/read-options.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { rangeOf } from '../stream/stream-range.ts';
import type { StartWatch } from '../stream/stream-start.ts';
import type { Stream } from '../stream/stream.ts';

/** Reading ahead stops after this much text, or this many stored bytes. */
const AHEAD_BYTES: number = MIB;
/** Records that are turned into text at once. */
const RECORDS_AT_ONCE = 1_024;

type PageOptions = ReadOptions & { readonly limit: number };

export class Page {
  readonly #stream: Stream;
  readonly #options: PageOptions;
  readonly #texts: AsyncGenerator<string>;
  readonly #ahead: string[] = [];
  #failure: { readonly error: unknown } | undefined;
  #firstOffset: number | undefined;
  #passedBytes = 0;
  #hasMore = false;

  constructor(stream: Stream, options: PageOptions, watch: StartWatch, linesOf: (batch: RecordBatch) => string) {
    this.#stream = stream;
    this.#options = options;
    const limit = options.limit === 0 ? 0 : Math.min(options.limit + 1, Number.MAX_SAFE_INTEGER);
    // Lines are text of their own: nothing of a batch outlives it.
    this.#texts = this.#read(stream.readWatched({ ...options, limit, reuse: true }, watch), linesOf);
  }

  get hasRecords(): boolean {
    return this.#firstOffset !== undefined;
  }

  /** Returns whether more may follow the page. Throws only what keeps the first record from being read. */
  async readAhead(): Promise<boolean> {
    try {
      for (let length = 0; Math.max(length, this.#passedBytes) <= AHEAD_BYTES;) {
        const next = await this.#texts.next();
        if (next.done === true) return this.#hasMore || this.#options.limit === 0;
        this.#ahead.push(next.value);
        length += next.value.length;
      }
    } catch (error) {
      if (this.#ahead.length === 0) throw error;
      this.#failure = { error };
      return true;
    }
    return this.#spansMore().catch(() => true);
  }

  async writeTo(write: (text: string) => Promise<void>): Promise<void> {
    for (let text = this.#ahead.shift(); text !== undefined; text = this.#ahead.shift()) await write(text);
    if (this.#failure !== undefined) throw this.#failure.error;
    for await (const text of this.#texts) await write(text);
  }

  async close(): Promise<void> {
    await this.#texts.return(undefined);
  }

  async *#read(batches: AsyncIterable<RecordBatch>, linesOf: (batch: RecordBatch) => string): AsyncGenerator<string> {
    let left = this.#options.limit;
    try {
      for await (const batch of batches) {
        this.#firstOffset ??= batch.firstOffset;
        this.#hasMore = batch.length > left;
        for (const part of partsOf(batch.first(left))) yield linesOf(part);
        left -= batch.length;
        this.#passedBytes += batch.frameBytes;
      }
    } catch (error) {
      if (left > 0) throw error;
      // The page is whole: the error is for whoever asks for the next.
      this.#hasMore = true;
    }
  }

  /** Whether the range has more offsets than the page has room for records. */
  async #spansMore(): Promise<boolean> {
    const { to, reverse, limit } = this.#options;
    const first = this.#firstOffset ?? 0;
    const end = typeof to === 'number' ? to : undefined;
    const { firstOffset, durableOffset } = await rangeOf(this.#stream, first);
    if (reverse === true) return first - Math.max(firstOffset - 1, end ?? -1) > limit;
    return Math.min(durableOffset, end ?? Infinity) - first > limit;
  }
}

/** Batches that are not too large to be turned into text at once. */
export function* partsOf(batch: RecordBatch): Generator<RecordBatch> {
  for (let rest = batch; rest.length > 0; rest = rest.rest(RECORDS_AT_ONCE)) yield rest.first(RECORDS_AT_ONCE);
}
