/**
 * Gives the stretches in the order of their starts. A store may have millions of runs, so a stretch waits as a row of a
 * sorter, without its run. The next few hundred are *located* together: one lookup finds the run of each.
 */
import { viewOf } from '../base/bytes.ts';
import { Heap } from './heap.ts';
import type { Scope } from './scope.ts';
import { type Row, ROW_HEADER_BYTES, type Sorter, writeRowHeader } from './sorter.ts';
import { isUnflushed, lookUp, QUESTIONS_MAX, type SearchedStream, Stretch } from './stretch.ts';

/** The byte positions of the fields in the body of a stretch's row. */
const BODY = { from: 0, to: 8, firstTimestamp: 16, lastTimestamp: 24, end: 32 } as const;
/** Sorting a stretch takes as long as reading this many bytes. */
const STRETCH_COST = 256;

export class StretchQueue {
  readonly #scope: Scope;
  readonly #streams: readonly SearchedStream[];
  readonly #waiting: Sorter;
  readonly #located: Heap<Stretch>;
  #unlocated: Stretch[] = [];

  /** `streams` is indexed by rank. */
  constructor(scope: Scope, streams: readonly SearchedStream[], waiting: Sorter) {
    this.#scope = scope;
    this.#streams = streams;
    this.#waiting = waiting;
    this.#located = new Heap<Stretch>(scope.compare);
  }

  /** Adds stretches of the survey. */
  async add(stretches: Stretch[]): Promise<void> {
    const rows = new Uint8Array(stretches.length * (ROW_HEADER_BYTES + BODY.end));
    const view = viewOf(rows);
    let end = 0;
    for (const stretch of stretches.sort(this.#scope.compare)) {
      const at = writeRowHeader(view, end, stretch.timestamp, stretch.rank, stretch.offset, BODY.end);
      view.setFloat64(at + BODY.from, stretch.from, true);
      view.setFloat64(at + BODY.to, stretch.to, true);
      view.setFloat64(at + BODY.firstTimestamp, stretch.firstTimestamp, true);
      view.setFloat64(at + BODY.lastTimestamp, stretch.lastTimestamp, true);
      end = at + BODY.end;
    }
    this.#waiting.add(rows);
    await this.#scope.pause(stretches.length * STRETCH_COST);
    await this.#waiting.spillIfFull();
  }

  /** Returns the first stretch, located, or `undefined` if no wanted one is left. It stays in the queue. */
  async first(): Promise<Stretch | undefined> {
    const scope = this.#scope;
    for (;;) {
      while (this.#unlocated.length > 0) await this.#locate(this.#unlocated.splice(-QUESTIONS_MAX));
      const first = this.#located.first;
      const row = this.#waiting.first;
      const isRowFirst = row !== undefined && (first === undefined || scope.compare(row, first) < 0);
      const start = isRowFirst ? row : first;
      if (start === undefined || scope.isTooFar(start.timestamp)) return undefined;
      if (!isRowFirst) return first;
      await this.#takeWaiting();
    }
  }

  /** Up to `count` stretches that tend to come soon. */
  leading(count: number): Stretch[] {
    return this.#located.leading(count);
  }

  /** Removes the stretch that `first` has just returned. */
  removeFirst(): void {
    this.#located.removeFirst();
  }

  /** Takes back what a visit has left of a stretch. */
  putBack(stretch: Stretch): void {
    if (!stretch.isWanted(this.#scope)) return;
    if (stretch.run !== undefined || isUnflushed(this.#scope, stretch)) this.#located.add(stretch);
    else this.#unlocated.push(stretch);
  }

  /** Has all runs looked up again. A merge that has replaced one has usually replaced many. */
  forgetRuns(): void {
    this.#unlocated = this.#unlocated.concat(this.#located.drain());
  }

  async #takeWaiting(): Promise<void> {
    for (let row = this.#waiting.first; row !== undefined; row = this.#waiting.first) {
      if (this.#unlocated.length === QUESTIONS_MAX || this.#scope.isTooFar(row.timestamp)) return;
      this.#unlocated.push(this.#stretchOf(row));
      const loading = this.#waiting.removeFirst();
      if (loading !== undefined) await loading;
    }
  }

  #stretchOf({ view, bodyAt, rank }: Row): Stretch {
    const field = (position: number): number => view.getFloat64(bodyAt + position, true);
    const times = { firstTimestamp: field(BODY.firstTimestamp), lastTimestamp: field(BODY.lastTimestamp) };
    const stream = this.#streams[rank] as SearchedStream;
    return new Stretch(this.#scope.reverse, stream, field(BODY.from), field(BODY.to), times);
  }

  async #locate(stretches: readonly Stretch[]): Promise<void> {
    const found = await lookUp(this.#scope, stretches, 1);
    for (const [at, stretch] of stretches.entries()) {
      const run = found[at]?.[0];
      // Since the survey, a flush or a job may have divided the stretch's offsets among several runs.
      if (run !== undefined && run.endOffset < stretch.to) {
        this.#unlocated.push(new Stretch(this.#scope.reverse, stretch.stream, run.endOffset, stretch.to, stretch));
        stretch.to = run.endOffset;
      }
      stretch.run = run;
      this.putBack(stretch);
    }
  }
}
