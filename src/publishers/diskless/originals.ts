/**
 * Searches a shared stream for the originals of records whose ids the publisher has reached through another process.
 * The last id alone does not prove that they are stored: a higher id may have overtaken them, or a second sender may
 * use the same ids for other records. An id is *refuted* once the search proves that its record is not stored.
 *
 * Only the last record of a frame has a stored id. The ids of the records before it are *inexact*: counting back gives
 * only an upper bound, because ids may have gaps.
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

/** A search reads backwards from the publisher's latest record, and stops once it has read this many bytes. */
const SEARCH_BYTES: number = 64 * MIB;
/** Searches that run together get this many milliseconds in all, because later commits may be waiting for them. */
const SEARCH_TIME = 5_000;

type Content = Pick<StreamRecord, 'key' | 'value'>;

export interface OriginalsSource {
  readonly coordinator: Coordinator;
  readonly segments: SegmentAccess;
  readonly timers: Timers;
}

/** Compares the given records with their publisher's records in the stream, newest first. */
export class OriginalsSearch {
  readonly streamId: number;
  readonly reference: string;
  /** The ids that the publisher has passed over or given to other records, descending. */
  readonly refuted: number[] = [];
  /** Whether an outage or the time limit has ended the search, so that another search may find more. */
  wasInterrupted: boolean = true;
  /** The records that are neither found nor refuted yet, by ascending id. */
  readonly #left: Resent[];
  /**
   * The ids, descending, whose record equals a stored one that another id has matched already. The frame does not tell
   * which of the two ids the stored record has.
   */
  readonly #ambiguous: number[] = [];
  #frame = new InexactRecords();
  readonly #hasLastId: boolean;
  #differs = false;
  /** The search has seen every record from this offset up to the publisher's latest record. */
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

  /**
   * Whether all the records count as duplicates. If some originals could not be read, they count only if the records
   * include the publisher's last id, which suggests that the same call was stored elsewhere.
   */
  get isConfirmed(): boolean {
    return this.refuted.length + this.#ambiguous.length === 0 && (this.#left.length === 0 || this.#hasLastId);
  }

  /**
   * The ids whose records are not stored, ascending. If the search has met a different record under one of the ids, a
   * second sender uses them, and the ids that the search did not reach are assumed to be that sender's too.
   */
  get missing(): number[] {
    return [...(this.#differs ? this.#left : []).map(({ publishingId }) => publishingId), ...this.refuted.toReversed()];
  }

  /**
   * The ids that other processes may treat as having no record, because higher ids have passed them. That is `missing`,
   * or none if the search has found a second sender, whose own resends of these ids may be true duplicates.
   */
  get overtaken(): number[] {
    return this.#differs ? [] : this.missing;
  }

  /** A range that covers the ids that the search has neither found nor refuted. */
  get unknown(): IdRange {
    return [
      this.#left[0]?.publishingId ?? this.#ambiguous.at(-1) ?? Infinity,
      this.#ambiguous[0] ?? this.#left.at(-1)?.publishingId ?? -Infinity,
    ];
  }

  /**
   * Runs the searches within the time limit, and never rejects. A record whose original cannot be read stays
   * unconfirmed, which affects only its own sender.
   */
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

  /**
   * Compares the next records that were read from the stream, and returns whether the search should go on. A missing
   * offset ends the search, because the removed record may have been an original.
   */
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

  /**
   * Called once the search has passed every place where the record could be. Refutes its id and returns true, unless an
   * inexact record of the current frame equals it.
   */
  #refute(record: Resent): boolean {
    const free = this.#frame.take(record);
    if (free === undefined) this.refuted.push(record.publishingId);
    else if (free <= 0) this.#ambiguous.push(record.publishingId);
    return free === undefined;
  }
}

/**
 * The records of one frame except its last, as far as the search has seen them. Their ids are inexact, so any of them
 * may be the original of a lower id than the one it was compared with.
 */
class InexactRecords {
  readonly #added: (readonly [Content, isTaken: boolean])[] = [];
  /**
   * For each content, how many of these records no id has matched yet. It is filled only by `take`, which is called
   * only when a record is not where it was expected.
   */
  readonly #free = new Map<string, number>();

  add(stored: Content, isTaken: boolean): void {
    this.#added.push([stored, isTaken]);
  }

  /**
   * Matches `record` with an equal stored record. Returns how many equal records were still unmatched before this call,
   * or `undefined` if none is equal.
   */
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
