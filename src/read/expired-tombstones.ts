/**
 * Key compaction removes a tombstone after a configured time: the tombstone *expires*. A consumer that reaches its
 * offset later would never learn that the key was deleted, so this class reports such offsets to the consumer's
 * `skipped` callback. Each compaction job stores the offset of the last tombstone that it removes in the coordinator,
 * as an *expiry marker*. A consumer that began after an expiry never saw the deleted value and need not be told. So a
 * new consumer stores a *start marker*, with the highest offset that had expired when it began.
 */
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
  /** The consumer began after the tombstones up to this offset had expired. */
  #startedAfter = -1;
  /** The offsets of the expired tombstones that are to be reported, in ascending order. */
  #offsets: readonly number[] = [];

  constructor(coordinator: Coordinator, streamId: number, reference: string, skipped: Skipped) {
    this.#coordinator = coordinator;
    this.#streamId = streamId;
    this.#reference = reference;
    this.#skipped = skipped;
  }

  /**
   * Loads the markers after a lookup whose runs have gaps, since an expired tombstone leaves one. `isNew` says that the
   * consumer has no stored offset and has received no record. Its start marker must then be written now, so the markers
   * are also loaded if the stream has runs beyond this lookup, which may have gaps.
   */
  async look({ runs, nextOffset, epoch }: FoundRuns, isNew: boolean): Promise<void> {
    // After a truncation the remembered offsets may belong to other records, so they are forgotten.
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

  /** Whether a cursor at `from` would pass the offset of an expired tombstone by moving behind this batch. */
  isIn(batch: RecordBatch, from: number): boolean {
    return this.#offsets.some((offset) => offset >= from && offset < batch.nextOffset);
  }

  /**
   * Yields the batch in pieces, split at each expired tombstone, and reports the gap around the tombstone between the
   * pieces. If the read `isFiltered`, it may have skipped records, so the gap's width is unknown and only the
   * tombstone's own offset is reported.
   */
  *around(batch: RecordBatch, start: number, endOffset: number, isFiltered: boolean): Generator<RecordBatch> {
    let rest = batch;
    let at = start;
    for (const offset of this.#offsets) {
      if (offset < at || offset >= Math.min(batch.nextOffset, endOffset)) continue;
      const count = rest.countBefore(offset);
      const next = rest.rest(count).firstOffset;
      // A compaction job writes its expiry marker before it commits its output, so the tombstone may still be there.
      if (next === offset) continue;
      const from = isFiltered ? offset : count > 0 ? rest.offset(count - 1) + 1 : at;
      if (from > at) yield rest.before(from);
      // An empty batch that does not move the cursor makes a filtered follower deliver the records that it holds back,
      // so that the consumer has them before it hears of the gap.
      yield RecordBatch.empty(from);
      at = isFiltered ? offset + 1 : next;
      this.#skipped(from, Math.min(at, endOffset));
      rest = rest.rest(count);
    }
    yield rest;
  }
}
