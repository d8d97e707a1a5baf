/** The loop of a search. It visits stretches in the order of their starts, and delivers the matches that are due. */
import type { SpillPlace } from '../base/nameless-file.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { Halt } from '../read/halt.ts';
import { LostObjects } from '../read/lost-objects.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { BatchMemory } from '../record/record-index.ts';
import type { StreamContext } from '../stream/context.ts';
import { recordOf, rowsOf } from './match-rows.ts';
import type { Progress } from './position.ts';
import { Scope } from './scope.ts';
import type { Query, SearchRecord } from './search-options.ts';
import { SequenceFiles } from './sequence-files.ts';
import { type Row, ROW_COST, Sorter } from './sorter.ts';
import { StretchQueue } from './stretch-queue.ts';
import { QUESTIONS_MAX, type SearchedStream, type Stretch } from './stretch.ts';
import { survey } from './survey.ts';
import { Survivors } from './survivors.ts';
import { visit, type Visitor } from './visit.ts';

/** The memory for the matches that wait. Under a memory budget it is at most an eighth of that. */
const HELD_BYTES_MAX: number = 64 * MIB;
/** The highest limit that gets a cutoff, which takes memory and sorting in proportion. */
const CUTOFF_RECORDS_MAX = 16_384;
/** A search without a cutoff probably wants all of a stretch, so it lets the first visit read this much. */
const FIRST_VISIT_BYTES: number = 256 * KIB;
/** However many streams there are, a visit may go on until its matches take this much. */
const MATCH_BYTES_MIN: number = 96 * KIB;
/** The most stretches that are visited at once in a bucket, where each request is slow. */
const VISITS_MAX = 16;
/** Beginning a visit, and skipping chunks, take as long as reading this many bytes. */
const VISIT_COST: number = 16 * KIB;
const SKIP_COST: number = 4 * KIB;
/** The most records that are filtered and sorted without a pause. A packed chunk can have over 100,000. */
const SLICE_RECORDS = 4_096;
/** The most records that are delivered at once, and their most bytes unless one record has more. */
const DELIVERED_RECORDS_MAX = 512;
const DELIVERED_BYTES_MAX: number = 256 * KIB;

/** `count` delivers only the number of matches. */
export type SweepMode = 'ordered' | 'unordered' | 'count';

/** What a store lends a sweep. */
export interface SweepSource {
  readonly context: StreamContext;
  readonly spillPlace: SpillPlace;
  /** The memory budget of the process, or `Infinity`. */
  readonly budgetBytes: number;
}

/** Matches that are delivered together. In the mode `count` it has a length, but no records. */
export class Matches {
  readonly length: number;
  readonly #records: readonly SearchRecord[];

  constructor(records: readonly SearchRecord[], length: number = records.length) {
    this.#records = records;
    this.length = length;
  }

  record(index: number): SearchRecord {
    return this.#records[index] as SearchRecord;
  }

  first(count: number): Matches {
    return count >= this.length ? this : new Matches(this.#records, count);
  }
}

/** Yields the matches in batches that are never empty. It does not stop at the limit: the caller's iterator does. */
export async function* sweep(
  source: SweepSource,
  query: Query,
  progress: Progress,
  mode: SweepMode,
  halt: Halt,
): AsyncGenerator<Matches> {
  const { context } = source;
  const { filter, limit } = query;
  const { since, until } = filter;
  const scope = new Scope(context, query, progress, halt);
  await scope.pause(VISIT_COST);
  const files = new SequenceFiles(source.spillPlace, scope);
  const heldBytes = Math.min(HELD_BYTES_MAX, source.budgetBytes / 8);
  try {
    let cutoff = mode === 'ordered' && limit <= CUTOFF_RECORDS_MAX ? new Cutoff(scope, limit) : undefined;
    for (; !progress.isComplete; cutoff = undefined) {
      const { timestamp } = progress.position ?? {};
      filter.since = scope.reverse ? since : Math.max(since, timestamp ?? -Infinity);
      filter.until = scope.reverse ? Math.min(until, (timestamp ?? Infinity) + 1) : until;
      if (!(yield* new Sweep(scope, mode, files, heldBytes, cutoff).run(query))) return;
      // The caller wants more than the cutoff has allowed for if some matches were removed, or skipped as invalid.
      progress.isComplete = cutoff?.hasCut !== true;
    }
  } finally {
    files.close();
  }
}

/**
 * Once a search has found as many matches as its limit, no record beyond the last of them can matter. This narrows the
 * filter's times accordingly, so that such records are neither unpacked nor kept.
 */
class Cutoff {
  hasCut: boolean = false;
  readonly #scope: Scope;
  readonly #limit: number;
  #timestamps: number[] = [];

  constructor(scope: Scope, limit: number) {
    this.#scope = scope;
    this.#limit = limit;
  }

  /** `indexes` are those of the batch's matches, in the search's order. */
  note(batch: RecordBatch, indexes: readonly number[]): void {
    const { filter, reverse } = this.#scope;
    const limit = this.#limit;
    for (const index of indexes.slice(0, limit)) this.#timestamps.push(batch.timestamp(index));
    if (this.#timestamps.length < (this.hasCut ? 1.25 * limit : limit)) return;
    this.#timestamps = this.#timestamps.sort((left, right) => (reverse ? right - left : left - right)).slice(0, limit);
    this.hasCut = true;
    const last = this.#timestamps.at(-1) as number;
    if (reverse) filter.since = Math.max(filter.since, last);
    else filter.until = Math.min(filter.until, last + 1);
  }
}

class Sweep implements Visitor {
  readonly firstBytes: number;
  readonly #scope: Scope;
  readonly #mode: SweepMode;
  readonly #heldBytes: number;
  readonly #cutoff: Cutoff | undefined;
  /** By rank. */
  readonly #streams: SearchedStream[] = [];
  readonly #queue: StretchQueue;
  readonly #matches: Sorter;
  readonly #survivors: Survivors;
  readonly #lostObjects: LostObjects;
  /** The buffers of each of the visits that run at once. */
  readonly #memories: BatchMemory[] = [];
  #visits = 0;
  /** In the mode `count`, the matches that are not delivered yet. */
  #counted = 0;

  constructor(scope: Scope, mode: SweepMode, files: SequenceFiles, heldBytes: number, cutoff: Cutoff | undefined) {
    this.firstBytes = cutoff === undefined ? FIRST_VISIT_BYTES : 0;
    this.#scope = scope;
    this.#mode = mode;
    this.#heldBytes = heldBytes;
    this.#cutoff = cutoff;
    this.#queue = new StretchQueue(scope, this.#streams, new Sorter(scope, files, heldBytes / 4));
    this.#matches = new Sorter(scope, files, heldBytes);
    this.#lostObjects = new LostObjects(scope.context.coordinator);
    this.#survivors = new Survivors(scope, () => {
      const leading = [...this.#matches.leading(QUESTIONS_MAX), ...this.#queue.leading(QUESTIONS_MAX)];
      return leading.map(({ rank }) => this.#streams[rank] as SearchedStream);
    });
  }

  /** The matches of one visit of each stream then fit in memory with room to spare. */
  get matchBytes(): number {
    return Math.max(MATCH_BYTES_MIN, this.#heldBytes / 4 / this.#streams.length);
  }

  /** Returns true when it has delivered every match in the filter's times, and false if `maxScanBytes` has ended it. */
  async *run({ prefix, maxScanBytes }: Query): AsyncGenerator<Matches, boolean> {
    const { progress } = this.#scope;
    for await (const stretches of survey(this.#scope, prefix, this.#streams)) await this.#queue.add(stretches);
    // The work before the position first moves is for stretches that began before it, which the previous page may have
    // read too. Each page does as much again, so all pages together take about twice the work of one search at most.
    let repeatedBytes = Infinity;
    for (;;) {
      const next = await this.#queue.first();
      while (this.#isDue(this.#matches.first, next)) {
        const records = await this.#takeDue(next);
        if (records.length > 0) yield new Matches(records);
      }
      if (next === undefined) return true;
      if (this.#mode === 'ordered') this.#moveBefore(next);
      if (progress.hasMoved) repeatedBytes = Math.min(repeatedBytes, progress.scannedBytes);
      if (progress.scannedBytes >= Math.max(maxScanBytes, 2 * repeatedBytes)) return false;
      await this.#matches.spillIfFull();
      await this.#visitFirst();
      if (this.#counted > 0) yield new Matches([], this.#counted);
      this.#counted = 0;
    }
  }

  async take({ stream }: Stretch, batch: RecordBatch): Promise<number> {
    const scope = this.#scope;
    let keptBytes = 0;
    if (batch.length === 0) await scope.scanned(SKIP_COST);
    for (let at = 0; at < batch.length; at += SLICE_RECORDS) {
      const slice = batch.rest(at).first(SLICE_RECORDS);
      const matches = scope.filter.apply(slice);
      const indexes = this.#indexesAhead(matches, stream.name);
      if (this.#mode === 'count') this.#counted += indexes.length;
      else if (indexes.length > 0) keptBytes += this.#keep(matches, indexes, stream.rank);
      await scope.scanned(Math.ceil((batch.frameBytes * slice.length) / batch.length));
      await scope.pause(indexes.length * ROW_COST);
    }
    return keptBytes;
  }

  /**
   * A match can lie behind the position in two ways: it has the timestamp of the option `after`, or it has replaced a
   * truncated record since the survey.
   */
  #indexesAhead(matches: RecordBatch, name: string): number[] {
    const { progress } = this.#scope;
    const indexes: number[] = [];
    for (let index = 0; index < matches.length; index += 1)
      if (progress.isBefore(matches.timestamp(index), name, matches.offset(index))) indexes.push(index);
    return indexes;
  }

  /** Returns the bytes that the matches take in the sorter. */
  #keep(matches: RecordBatch, indexes: number[], rank: number): number {
    if (this.#mode === 'ordered') {
      // The sort is stable, so equal timestamps stay in the order of their offsets.
      indexes.sort((left, right) => matches.timestamp(left) - matches.timestamp(right));
      if (this.#scope.reverse) indexes.reverse();
    }
    this.#cutoff?.note(matches, indexes);
    const rows = rowsOf(matches, indexes, rank);
    this.#matches.add(rows);
    return rows.length;
  }

  /** Whether no unread record can come before this match. `next` is the first stretch. */
  #isDue(row: Row | undefined, next: Stretch | undefined): row is Row {
    if (row === undefined || this.#scope.isTooFar(row.timestamp)) return false;
    return next === undefined || this.#mode !== 'ordered' || this.#scope.compare(row, next) < 0;
  }

  /** Takes the next matches that are due, and returns those that still exist. */
  async #takeDue(next: Stretch | undefined): Promise<SearchRecord[]> {
    const scope = this.#scope;
    const records: SearchRecord[] = [];
    const streams: SearchedStream[] = [];
    let bytes = 0;
    for (let row = this.#matches.first; this.#isDue(row, next); row = this.#matches.first) {
      const stream = this.#streams[row.rank] as SearchedStream;
      streams.push(stream);
      records.push(recordOf(row, stream.name));
      bytes += row.bodyEnd - row.bodyAt;
      const loading = this.#matches.removeFirst();
      if (loading !== undefined) await loading;
      if (records.length === DELIVERED_RECORDS_MAX || bytes >= DELIVERED_BYTES_MAX) break;
    }
    await scope.pause(bytes + records.length * ROW_COST);
    return this.#survivors.among(records, streams);
  }

  #moveBefore({ timestamp, stream, offset }: Stretch): void {
    const scope = this.#scope;
    const before = scope.reverse ? offset + 1 : offset - 1;
    if (scope.isAhead(timestamp, stream.name, before)) scope.progress.moveTo(timestamp, stream.name, before);
  }

  /**
   * Visits the first stretch, and in a bucket the next ones with it. A search with a cutoff may not need those, so it
   * adds only one for every four visits that it has made.
   */
  async #visitFirst(): Promise<void> {
    const queue = this.#queue;
    const most = this.#scope.context.segments.place === 'directory' ? 1 : VISITS_MAX;
    const wanted = this.#cutoff === undefined ? most : Math.min(most, 1 + Math.floor(this.#visits / 4));
    const stretches: Stretch[] = [];
    while (stretches.length < wanted) {
      const stretch = await queue.first();
      if (stretch === undefined) break;
      queue.removeFirst();
      stretches.push(stretch);
    }
    this.#visits += stretches.length;
    const visits = stretches.map((stretch, at) => this.#visit(stretch, (this.#memories[at] ??= new BatchMemory())));
    const failure = (await Promise.allSettled(visits)).find((outcome) => outcome.status === 'rejected');
    for (const stretch of stretches) queue.putBack(stretch);
    if (failure === undefined) {
      this.#lostObjects.found();
    } else {
      await this.#lostObjects.lookAgain(failure.reason);
      queue.forgetRuns();
    }
  }

  async #visit(stretch: Stretch, memory: BatchMemory): Promise<void> {
    const scope = this.#scope;
    await scope.scanned(VISIT_COST);
    stretch.from = Math.max(stretch.from, stretch.stream.logStart);
    if (stretch.from >= stretch.to) return;
    const count = this.#mode === 'count' ? this.#knownCount(stretch) : undefined;
    if (count === undefined) return visit(scope, stretch, this, memory);
    this.#counted += count;
    stretch.from = stretch.to;
  }

  /** The number of the stretch's matches, if it is a whole run and the lookup shows that all its records match. */
  #knownCount({ run, from, to, timestamp, stream, offset }: Stretch): number | undefined {
    const scope = this.#scope;
    if (run?.firstOffset !== from || run.nextOffset !== to || scope.filter.isByContent) return undefined;
    return scope.filter.covers(run) && scope.isAhead(timestamp, stream.name, offset) ? run.records : undefined;
  }
}
