/**
 * One response of a range read without a filter, and the sources of all pages. A header tells whether more records
 * follow, so the page's beginning is read ahead.
 */
import type { ReadOptions, RecordBatch, Stream } from '../../index.ts';
import { rangeOf, type StartWatch } from '../../internal.ts';
import { MIB } from '../../limits/limits.ts';

export const LINES_MEDIA_TYPE = 'application/x-ndjson';
/** Reading ahead stops after this much text, or this many stored bytes. */
const AHEAD_BYTES: number = MIB;
/** Records that are turned into text at once. */
const RECORDS_AT_ONCE = 1_024;

export type Text = string | Uint8Array;

/** Records that were read together. */
interface Piece {
  readonly length: number;
  /** Stored bytes, where the text may be much shorter. */
  readonly bytes?: number;
  /** The offset or position of a record. */
  placeOf(index: number): number;
  /** The lines of the first `count`. */
  texts(count: number): Iterable<Text>;
}

/** A range of a stream or a feed. */
export interface PageSource {
  /** In place of `AHEAD_BYTES`. */
  readonly aheadBytes?: number;
  read(limit: number): AsyncIterable<Piece>;
  /** The number of offsets or positions from `first` to the end of the range. */
  span(first: number): Promise<number>;
}

export class Page {
  readonly #source: PageSource;
  readonly #limit: number;
  readonly #texts: AsyncGenerator<Text>;
  readonly #ahead: Text[] = [];
  #failure: { readonly error: unknown } | undefined;
  #firstOffset: number | undefined;
  #passedBytes = 0;
  #hasMore = false;

  constructor(source: PageSource, limit: number) {
    this.#source = source;
    this.#limit = limit;
    this.#texts = this.#read(source.read(limit === 0 ? 0 : Math.min(limit + 1, Number.MAX_SAFE_INTEGER)));
  }

  get hasRecords(): boolean {
    return this.#firstOffset !== undefined;
  }

  /** Returns whether more may follow the page. Throws only what keeps the first record from being read. */
  async readAhead(): Promise<boolean> {
    const { aheadBytes = AHEAD_BYTES } = this.#source;
    try {
      for (let length = 0; Math.max(length, this.#passedBytes) <= aheadBytes;) {
        const next = await this.#texts.next();
        if (next.done === true) return this.#hasMore || this.#limit === 0;
        this.#ahead.push(next.value);
        length += next.value.length;
      }
    } catch (error) {
      if (this.#ahead.length === 0) throw error;
      this.#failure = { error };
      return true;
    }
    return (await this.#source.span(this.#firstOffset ?? 0).catch(() => Infinity)) > this.#limit;
  }

  async writeTo(write: (text: Text) => Promise<void>): Promise<void> {
    for (let text = this.#ahead.shift(); text !== undefined; text = this.#ahead.shift()) await write(text);
    if (this.#failure !== undefined) throw this.#failure.error;
    for await (const text of this.#texts) await write(text);
  }

  async close(): Promise<void> {
    await this.#texts.return(undefined);
  }

  async *#read(pieces: AsyncIterable<Piece>): AsyncGenerator<Text> {
    let left = this.#limit;
    try {
      for await (const piece of pieces) {
        this.#firstOffset ??= piece.placeOf(0);
        this.#hasMore = piece.length > left;
        yield* piece.texts(left);
        left -= piece.length;
        this.#passedBytes += piece.bytes ?? 0;
      }
    } catch (error) {
      if (left > 0 || this.#limit === 0) throw error;
      // The page is whole: the error is for whoever asks for the next.
      this.#hasMore = true;
    }
  }
}

export function streamSource(
  stream: Stream,
  options: ReadOptions,
  watch: StartWatch,
  linesOf: (batch: RecordBatch) => Text,
): PageSource {
  return {
    async *read(limit) {
      // Lines are text of their own: nothing of a batch outlives it.
      for await (const batch of stream.readWatched({ ...options, limit, reuse: true }, watch)) {
        yield {
          length: batch.length,
          bytes: batch.frameBytes,
          placeOf: (index) => batch.offset(index),
          *texts(count) {
            for (const part of partsOf(batch.first(count))) yield linesOf(part);
          },
        };
      }
    },
    async span(first) {
      const { firstOffset, durableOffset } = await rangeOf(stream, first);
      if (options.reverse === true) return first - Math.max(firstOffset - 1, options.to ?? -1);
      return Math.min(durableOffset, options.to ?? Infinity) - first;
    },
  };
}

/** Batches that are not too large to be turned into text at once. */
export function* partsOf(batch: RecordBatch): Generator<RecordBatch> {
  for (let rest = batch; rest.length > 0; rest = rest.rest(RECORDS_AT_ONCE)) yield rest.first(RECORDS_AT_ONCE);
}
