/** Tells a named consumer of a stream that it passes the place of an expired tombstone. */
import { markStart, readExpiries } from '../coordinator/expiry-markers.ts';
import type { Coordinator, FoundRuns } from '../coordinator/coordinator.ts';
import { RecordBatch } from '../record/record-batch.ts';

type Skipped = (from: number, to: number) => void;

export class ExpiredTombstones {
  readonly #coordinator: Coordinator;
  readonly #streamId: number;
  readonly #reference: string;
  readonly #skipped: Skipped;
  #epoch = -1;
  #startedAfter = -1;
  #offsets: readonly number[] = [];

  constructor(coordinator: Coordinator, streamId: number, reference: string, skipped: Skipped) {
    this.#coordinator = coordinator;
    this.#streamId = streamId;
    this.#reference = reference;
    this.#skipped = skipped;
  }

  /** After each lookup. Runs without gaps cost nothing. A consumer that `isNew` has no offset and has had no record. */
  async look({ runs, nextOffset, epoch }: FoundRuns, isNew: boolean): Promise<void> {
    // A truncation gives the offsets to other records.
    if (epoch !== this.#epoch) {
      this.#epoch = epoch;
      this.#startedAfter = -1;
      this.#offsets = [];
    }
    const hasGaps = runs.some((run) => run.records < run.nextOffset - run.firstOffset);
    if (!hasGaps && !(isNew && (runs.at(-1)?.endOffset ?? nextOffset) < nextOffset)) return;
    const { offsets, start } = await readExpiries(this.#coordinator, this.#streamId, { consumer: this.#reference });
    const last = offsets.at(-1) ?? -1;
    const startedAfter = start?.offset ?? -1;
    if (isNew && last > startedAfter) await markStart(this.#coordinator, this.#streamId, this.#reference, last);
    this.#startedAfter = Math.max(this.#startedAfter, isNew ? last : startedAfter);
    this.#offsets = offsets.filter((offset) => offset > this.#startedAfter);
  }

  /** Whether the reader, which is at `from`, would pass one with this batch. */
  isIn(batch: RecordBatch, from: number): boolean {
    return this.#offsets.some((offset) => offset >= from && offset < batch.nextOffset);
  }

  /** The batch in pieces, with the gaps reported between them. One that `isFiltered` does not show their width. */
  *around(batch: RecordBatch, start: number, endOffset: number, isFiltered: boolean): Generator<RecordBatch> {
    let rest = batch;
    let at = start;
    for (const offset of this.#offsets) {
      if (offset < at || offset >= Math.min(batch.nextOffset, endOffset)) continue;
      const count = rest.countBefore(offset);
      const next = rest.rest(count).firstOffset;
      if (next === offset) continue;
      const from = isFiltered ? offset : count > 0 ? rest.offset(count - 1) + 1 : at;
      if (from > at) yield rest.before(from);
      // A reader that holds records back gives them out at an empty step.
      yield RecordBatch.empty(from);
      at = isFiltered ? offset + 1 : next;
      this.#skipped(from, Math.min(at, endOffset));
      rest = rest.rest(count);
    }
    yield rest;
  }
}
