/**
 * Finds out whether another process has stored the records whose ids its publisher has reached there. The last id does
 * not tell: a higher id may have overtaken them, or a second sender may use the same ids for other records.
 */
import type { IdRange, Resent } from '../../tracking/stream-references.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import type { Timers } from '../../base/timers.ts';
import type { Coordinator, LastPublished } from '../../coordinator/coordinator.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { MIB } from '../../limits/limits.ts';
import { moreRuns } from '../../read/locator.ts';
import { withoutLosing } from '../../read/lost-objects.ts';
import type { SegmentAccess } from '../../read/segment-access.ts';
import type { IdBound } from '../../record/published-position.ts';
import type { RecordBatch, StreamRecord } from '../../record/record-batch.ts';

/** Back from the publisher's latest record. */
const SEARCH_BYTES: number = 64 * MIB;
/** Milliseconds for all searches of one commit, since the later commits of the process wait for them. */
const SEARCH_TIME = 5_000;

type Content = Pick<StreamRecord, 'key' | 'value'>;

export interface OriginalsSource {
  readonly coordinator: Coordinator;
  readonly segments: SegmentAccess;
  readonly timers: Timers;
}

/** Compares records with those of their publisher in the stream, newest first. */
export class OriginalsSearch {
  readonly streamId: number;
  readonly reference: string;
  /** The ids that the publisher has passed over or given to other records, descending. */
  readonly refuted: number[] = [];
  /** Whether an outage or the time limit has ended it, so that another search may find more. */
  wasInterrupted: boolean = true;
  /** Those that are not accounted for yet. */
  readonly #left: Resent[];
  /** Ids, descending, that equal records compete for: a frame does not tell which of them it holds. */
  readonly #ambiguous: number[] = [];
  #frame = new InexactRecords();
  readonly #hasLastId: boolean;
  #differs = false;
  /** Every record from here to the last id was seen. */
  #end: number;
  #bytes = 0;
  #isOver = false;

  /** The ids of `records` ascend, and none is above the last id. */
  constructor(streamId: number, reference: string, lastPublished: LastPublished, records: readonly Resent[]) {
    this.streamId = streamId;
    this.reference = reference;
    this.#left = [...records];
    this.#hasLastId = records.at(-1)?.publishingId === lastPublished.publishingId;
    this.#end = lastPublished.offset + 1;
  }

  /** Where originals cannot be read, the last id vouches only for a resend that includes it. */
  get isConfirmed(): boolean {
    return this.refuted.length + this.#ambiguous.length === 0 && (this.#left.length === 0 || this.#hasLastId);
  }

  /** The ids whose records are not stored, ascending. Those behind a second sender's record are taken to be its own. */
  get missing(): number[] {
    return [...(this.#differs ? this.#left : []).map(({ publishingId }) => publishingId), ...this.refuted.toReversed()];
  }

  /** `missing`, unless a second sender has shown, for whom these ids may be true duplicates. */
  get overtaken(): number[] {
    return this.#differs ? [] : this.missing;
  }

  /** Covers the ids of which nothing is known. */
  get unknown(): IdRange {
    return [
      this.#left[0]?.publishingId ?? this.#ambiguous.at(-1) ?? Infinity,
      this.#ambiguous[0] ?? this.#left.at(-1)?.publishingId ?? -Infinity,
    ];
  }

  /** Never rejects: what cannot be read stays unconfirmed, which is reported to its sender and stops nobody else. */
  static async runAll(source: OriginalsSource, searches: readonly OriginalsSearch[]): Promise<void> {
    const work = sideBySide(searches, (search) =>
      withoutLosing(source.coordinator, () => search.#run(source)).then(
        () => search.#ended(false),
        (error: unknown) => search.#ended(isMillraceError(error) && error.retryable),
      ),
    );
    await finishesWithin(work, SEARCH_TIME, source.timers);
    for (const search of searches) search.#isOver = true;
  }

  #ended(wasInterrupted: boolean): void {
    if (!this.#isOver) this.wasInterrupted = wasInterrupted;
  }

  async #run({ coordinator, segments }: OriginalsSource): Promise<void> {
    for (let maxRuns = 1; !this.#isOver; maxRuns = moreRuns(maxRuns)) {
      const to = this.#end;
      const { runs, firstOffset: from } = await coordinator.findRunsBefore(this.streamId, to, maxRuns);
      const prefetch = segments.prefetch(runs, { from, to, limit: Infinity });
      for (const run of runs) {
        for await (const batch of segments.scan(run, from, { to, reverse: true, readBytes: this.#bytes, prefetch })) {
          if (!this.#take(batch)) return;
        }
      }
      if (this.#end === to) return;
    }
  }

  /** Returns whether to go on. A missing offset ends the search, because its record may have been an original. */
  #take(batch: RecordBatch): boolean {
    if (this.#isOver) return false;
    const bounds = batch.publishedBounds(this.reference);
    for (let index = batch.length - 1; index >= 0; index -= 1) {
      if (batch.offset(index) !== this.#end - 1) return false;
      this.#end -= 1;
      const bound = bounds[index];
      if (bound !== undefined) this.#compare(batch.record(index), bound);
    }
    if (this.#end === 0) this.#skipAbove(-1);
    this.#bytes += batch.frameBytes;
    return this.#left.length > 0 && this.#bytes < SEARCH_BYTES;
  }

  #compare(stored: Content, { atMost, isExact }: IdBound): void {
    this.#skipAbove(atMost);
    const record = this.#left.at(-1);
    if (record === undefined) return;
    const isSame = isEqual(record.key, stored.key) && isEqual(record.value, stored.value);
    if (isExact) this.#frame = new InexactRecords();
    else this.#frame.add(stored, isSame);
    if (record.publishingId < atMost && (isExact || !isSame)) return;
    this.#left.pop();
    if (!isSame && this.#refute(record)) this.#differs = true;
  }

  #skipAbove(id: number): void {
    while ((this.#left.at(-1)?.publishingId ?? id) > id) this.#refute(this.#left.pop() as Resent);
  }

  /** Every place where the record may be has been seen. Returns whether it is certain that it is in none. */
  #refute(record: Resent): boolean {
    const free = this.#frame.take(record);
    if (free === undefined) this.refuted.push(record.publishingId);
    else if (free <= 0) this.#ambiguous.push(record.publishingId);
    return free === undefined;
  }
}

/** The records before the last of one frame. Its ids may have gaps, so each may have a lower id than it seems. */
class InexactRecords {
  readonly #added: (readonly [Content, isTaken: boolean])[] = [];
  /** By content. It is filled only when a record is not where it was expected. */
  readonly #free = new Map<string, number>();

  add(stored: Content, isTaken: boolean): void {
    this.#added.push([stored, isTaken]);
  }

  /** Returns how many equal records no other id has taken, or `undefined` if none is equal. */
  take(record: Content): number | undefined {
    for (const [stored, isTaken] of this.#added.splice(0)) {
      const text = textOf(stored);
      this.#free.set(text, (this.#free.get(text) ?? 0) + Number(!isTaken));
    }
    const text = textOf(record);
    const free = this.#free.get(text);
    if (free !== undefined) this.#free.set(text, Math.max(0, free - 1));
    return free;
  }
}

function textOf({ key, value }: Content): string {
  return `${key?.length} ${value?.length} ${key?.toString('latin1')}${value?.toString('latin1')}`;
}

function isEqual(left: Buffer | null, right: Buffer | null): boolean {
  return left === null || right === null ? left === right : left.equals(right);
}
