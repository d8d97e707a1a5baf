/**
 * Detects that another process has truncated records which a reader has already passed. Other records may have taken
 * their offsets since, so the check compares epochs: it asks whether the record at the reader's last offset is still
 * the same. Truncations that this process knows of directly are in `truncations.ts`.
 */
import { type FoundRuns, ONE_RUN, type RunCoordinator } from '../coordinator/coordinator.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { SegmentAccess } from './segment-access.ts';

type Source = { readonly coordinator: RunCoordinator; readonly segments: SegmentAccess };

export class TruncationWatch {
  readonly #source: Source;
  readonly #streamId: number;
  /**
   * The offset and epoch of the last record that the reader passed. At first, and after `skipped`, it is the offset
   * just before the one at which the reader stands.
   */
  #last: { readonly offset: number; readonly epoch: number };
  /** Whether `#last.epoch` is the record's own epoch. Otherwise it is a bound, and the record's may be lower. */
  #isGiven = false;

  /** `start` has the offset at which the reader starts, and the stream's epoch when that offset was chosen. */
  constructor(source: Source, streamId: number, start: { readonly offset: number; readonly epoch: number }) {
    this.#source = source;
    this.#streamId = streamId;
    this.#last = { offset: start.offset - 1, epoch: start.epoch };
  }

  /** No record that the reader has passed has a higher epoch. */
  get epoch(): number {
    return this.#last.epoch;
  }

  /** Notes that the reader has passed the last record of this batch, which must not be empty. */
  delivered(batch: RecordBatch): void {
    const last = batch.length - 1;
    this.#last = { offset: batch.offset(last), epoch: batch.epoch(last) };
    this.#isGiven = true;
  }

  /** Notes that the reader stands at `offset`, and knows only that no record below it has a higher `epoch`. */
  skipped(offset: number, epoch: number): void {
    this.#last = { offset: offset - 1, epoch };
    this.#isGiven = false;
  }

  /**
   * Whether a truncation has removed the last record passed. The argument is a fresh lookup of the runs that the reader
   * would continue with.
   */
  async wasTruncated({ firstOffset, nextOffset, epoch, runs }: FoundRuns): Promise<boolean> {
    const last = this.#last;
    if (last.offset < firstOffset) return false;
    // If the stream's epoch has not risen, there was no truncation. This is tested first because a read may start
    // beyond the end of the stored runs, and the next line would mistake that for a truncation.
    if (!this.#isGiven && epoch <= last.epoch) return false;
    if (last.offset >= nextOffset) return true;
    const [next] = runs;
    // If the next run has no higher epoch than the record, no truncation came between them. If its epoch is higher, the
    // truncation may have kept the record and removed only later ones, so the record itself is read.
    if (next === undefined || next.epoch <= last.epoch) return false;
    const [run] = (await this.#source.coordinator.findRuns(this.#streamId, last.offset, ONE_RUN)).runs;
    if (run === undefined) return true;
    const record = await this.#source.segments.find(run, last.offset);
    if (record === undefined) return false;
    return this.#isGiven ? record.epoch !== last.epoch : record.epoch > last.epoch;
  }
}
