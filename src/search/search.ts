/**
 * This folder finds records in all streams of a prefix, and returns them by timestamp, stream name and offset. Nothing
 * is stored in that order. A stream's timestamps may come in any order, and only bounds are known: of each run, and
 * roughly of each chunk. A search must not read what cannot come next, nor hold all that it has read.
 *
 * A *stretch* is a range of one stream's offsets with bounds on its timestamps. Its *start* is the earliest place in
 * the search's order that one of its records can have. A *match* is a record that passes the filter. Words such as
 * "first" and "beyond" refer to the search's order, which `reverse` turns round.
 *
 * 1. The *survey* (`survey.ts`) lists the streams, and makes a stretch of each run and of each part of the memtable
 *    that lies in the wanted times. It reads no object.
 * 2. A queue (`stretch-queue.ts`) orders the stretches by their starts. It looks up their runs, many in one request,
 *    shortly before they are read.
 * 3. The *sweep* (`sweep.ts`) takes the first stretch. A *visit* (`visit.ts`) reads its next chunks, and what is left
 *    of it returns to the queue with a later start.
 * 4. The matches wait in a *sorter* (`sorter.ts`) as *rows* (`match-rows.ts`). A sorter moves to temporary files what
 *    exceeds its memory. The stretches that are far from their turn wait in a second one.
 * 5. The sweep delivers the matches that lie before the first stretch's start, and repeats from step 3.
 *
 * These invariants hold:
 *
 * - Stretches do not overlap, and a visit moves its stretch past what it has read. So each record is read once, however
 *   disordered the timestamps are.
 * - A stretch names offsets, not objects. Flushes and compaction keep a record's offset and timestamp, so they outdate
 *   only a lookup, which is then repeated.
 * - Every match up to the search's *position* (`position.ts`) has been returned, and no later one. The position also
 *   moves while nothing matches, and another search can go on from it.
 * - Memory takes a small entry for each stream and for each large run that is partly read. It does not grow with the
 *   number of records or of other runs.
 *
 * This file has the iterator that the caller holds. The sweep's code is loaded by the first search.
 */
import { invalid } from '../errors/argument-checks.ts';
import type { MillraceError } from '../errors/millrace-error.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import type { Halt } from '../read/halt.ts';
import { BatchIterator, Reading, RecordIterator } from '../read/reading.ts';
import { isPromise, type Soon, type Steps, stepsOf, wait } from '../read/steps.ts';
import { type JsonRecord, parsed, readJson } from '../stream/json-reader.ts';
import { Progress, type SearchPosition } from './position.ts';
import { type Query, queryOf, type SearchOptions, type SearchRecord } from './search-options.ts';
import type { Matches, sweep, SweepMode, SweepSource } from './sweep.ts';

const JSON_OPTIONS: ReadonlySet<string> = new Set(['onInvalid']);

/** A record of a search whose value was parsed. */
export interface JsonSearchRecord<T> extends JsonRecord<T>, Pick<SearchRecord, 'stream'> {}

/** How the JSON form of a search treats records. */
export interface JsonSearchOptions {
  /**
   * At a record whose value is not JSON or whose key is not UTF-8, `error` (default) ends the search with
   * `ERR_MILLRACE_INVALID_ARGUMENT`, and `skip` goes on. A function is called with the unparsed record and awaited, and
   * the search goes on unless it throws. The search's `limit` counts only valid records.
   */
  readonly onInvalid?: 'error' | 'skip' | ((record: SearchRecord, error: MillraceError) => unknown);
}

/**
 * What `store.search` returns. Iterate over it, or call `json` or `count`: it runs once. It returns each matching
 * record that is durable when it starts and is not removed meanwhile. It may return some that are removed meanwhile.
 */
export interface Search extends AsyncGenerator<SearchRecord, undefined> {
  /**
   * Every match up to here has been returned, and no later one, so a search with this as `after` returns the rest. It
   * moves also while nothing matches, and stays valid after an error or an abort. Until it first moves it is the option
   * `after`, and with `ordered: false` it never moves.
   */
  readonly position: SearchPosition | undefined;
  /** Whether the search has ended because nothing is left, and not for `limit`, `maxScanBytes` or an error. */
  readonly isComplete: boolean;
  /** Its work so far: the uncompressed bytes that it has examined, and a fixed amount for each stream and run. */
  readonly scannedBytes: number;
  /** Returns the same records with their values parsed. The values are not checked against the type. */
  json<T = unknown>(options?: JsonSearchOptions): AsyncGenerator<JsonSearchRecord<T>, undefined>;
  /**
   * Counts the matches, up to `limit`. Unless `maxScanBytes` is given, it does not order them, and so leaves `position`
   * where it is.
   */
  count(): Promise<number>;
  /** @internal The records in the small groups in which they become due. No group is empty. */
  groups(): AsyncGenerator<SearchRecord[], undefined>;
}

/** @internal What a store lends its searches. */
export interface SearchSource extends SweepSource {
  load(): Promise<{ readonly sweep: typeof sweep }>;
}

/** @internal */
export class SearchIterator extends Reading<SearchRecord> implements Search {
  readonly #source: SearchSource;
  readonly #query: Query;
  readonly #progress: Progress;
  #records: RecordIterator<SearchRecord> | undefined;

  /** Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming a bad option. */
  constructor(source: SearchSource, options: SearchOptions) {
    super();
    this.#source = source;
    this.#query = queryOf(options);
    this.#progress = new Progress(this.#query.reverse, this.#query.after);
  }

  get position(): SearchPosition | undefined {
    return this.#progress.position;
  }

  get isComplete(): boolean {
    return this.#progress.isComplete;
  }

  get scannedBytes(): number {
    return this.#progress.scannedBytes;
  }

  json<T>(options: JsonSearchOptions = {}): AsyncGenerator<JsonSearchRecord<T>, undefined> {
    checkOptionNames(options, JSON_OPTIONS, 'search.json');
    const given = { limit: this.#query.limit, onInvalid: options.onInvalid ?? 'error' };
    const read = (plain: { readonly limit?: number } | undefined): this => {
      this.#start(plain?.limit ?? Infinity);
      return this;
    };
    return readJson({ names: new Set(), check: () => undefined }, given, read, parsedOfSearch<T>);
  }

  async count(): Promise<number> {
    const { limit, maxScanBytes } = this.#query;
    let count = 0;
    if (maxScanBytes === Infinity) {
      for await (const { length } of this.#start(limit, 'count')) count += length;
    } else {
      this.#start(limit);
      while ((await this.next()).done !== true) count += 1;
    }
    return count;
  }

  async *groups(): AsyncGenerator<SearchRecord[], undefined> {
    for await (const matches of this.#start(this.#query.limit)) {
      const records = Array.from({ length: matches.length }, (_, index) => matches.record(index));
      this.#passed(records.at(-1));
      yield records;
    }
  }

  pull(): Soon<SearchRecord | undefined> {
    if (this.#records === undefined) this.#start(this.#query.limit);
    const record = this.#records?.pull();
    return isPromise(record) ? record.then((found) => this.#passed(found)) : this.#passed(record);
  }

  end(): void {
    if (this.#records === undefined) this.#start(0);
    this.#records?.end();
  }

  #passed(record: SearchRecord | undefined): SearchRecord | undefined {
    if (record !== undefined && this.#query.ordered)
      this.#progress.moveTo(record.timestamp, record.stream, record.offset);
    return record;
  }

  #start(limit: number, mode: SweepMode = this.#query.ordered ? 'ordered' : 'unordered'): BatchIterator<Matches> {
    if (this.#records !== undefined) throw invalid('a search runs only once: call store.search again');
    const { signal } = this.#query;
    const batches = new BatchIterator((halt) => this.#steps(mode, halt), limit, false, signal);
    this.#records = new RecordIterator(batches, signal);
    return batches;
  }

  *#steps(mode: SweepMode, halt: Halt): Steps<Matches> {
    const code = yield* wait(this.#source.load());
    yield* stepsOf(code.sweep(this.#source, this.#query, this.#progress, mode, halt));
  }
}

function parsedOfSearch<T>(record: SearchRecord): JsonSearchRecord<T> {
  const { offset, timestamp, key, value, headers, epoch } = parsed<T>(record);
  return { stream: record.stream, offset, timestamp, key, value, headers, epoch };
}
