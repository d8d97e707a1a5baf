/**
 * Lets a reader with `since` or `until` pass positions without reading their part of the index. A record is *timely* if
 * it lies within these times, and the slots that the reader has passed since the last timely record are *idle*.
 *
 * The index says nothing of the records' timestamps, which may be in any order. So after enough idle slots the reader
 * *seeks*:
 * 1. It finds the next timely record of each of the feed's streams, as a read of that stream would.
 * 2. It searches the index for the first position of any of these records, and goes on there.
 *
 * The search relies on a stream's records being in the feed in the order of their offsets. An entry that begins at or
 * below the offset of a record cannot come after that record, because only a truncation that removes the record lets
 * the stream use such an offset again.
 *
 * A seek costs a lookup for each stream, so it waits until the idle slots have cost about as much. It passes only
 * positions whose pages are in segments, because their records are then in runs too.
 */
import { required } from '../../base/assert.ts';
import { READ_COST } from '../../base/loop-share.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { type FoundRuns, ONE_RUN, type RunsQuestion } from '../../coordinator/coordinator.ts';
import { pagesOfStreams } from '../../coordinator/select-streams.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { isUnwanted, SHORT_READ_BYTES } from '../../read/plan.ts';
import type { ReadFilter } from '../../read/read-filter.ts';
import { isHiddenName } from '../../record/feed-definition.ts';
import type { StreamContext } from '../../stream/context.ts';
import type { FeedIndex } from '../index/feed-index.ts';
import type { KnownFeed } from '../skip-removed/earlier-losses.ts';
import type { MissedRecords } from '../skip-removed/missed-records.ts';
import type { SkippingWindow } from '../skip-removed/skipping-window.ts';
import { WindowPlan } from './window-plan.ts';

/** The idle slots before the first seek. Each later seek waits for twice as many, so few seeks can be in vain. */
const IDLE_SLOTS_FIRST = 4_096;
/** A seek is left out unless there are this many idle slots for each of the feed's streams. */
const STREAM_SLOTS = 64;
/** A reader of more streams never seeks, because it keeps an offset for each stream in memory. */
const STREAMS_MAX: number = 2 ** 17;
/** One query to the coordinator asks about this many streams, and returns up to `ANSWER_RUNS_MAX` runs in all. */
const STREAMS_AT_ONCE = 256;
const ANSWER_RUNS_MAX = 4_096;
/** The search ends with a range of this many positions. Each of its probes looks at `PROBE_POSITIONS`. */
const RANGE_POSITIONS = 8_192;
const PROBE_POSITIONS = 1_024;
/** The search holds the entries of at most this many slots at once. */
const PLAN_SLOTS_MAX: number = 2 ** 15;

type SoughtFeed = KnownFeed & { readonly index: FeedIndex };

export class TimeSeeker {
  readonly #context: StreamContext;
  readonly #feed: SoughtFeed;
  readonly #filter: ReadFilter;
  readonly #missed: MissedRecords | undefined;
  readonly #check: () => void;
  /** For each stream, one past the last offset that a window has passed, and the epoch of that offset's entry. */
  readonly #passed = new Map<number, { readonly offset: number; readonly epoch: number }>();
  /** The number of idle slots, and how many make a seek due. */
  #idleSlots = 0;
  #dueSlots = IDLE_SLOTS_FIRST;
  /** Whether most slots of the last window were idle. */
  #wasMostlyIdle = false;

  /** Returns `undefined` if the read has neither `since` nor `until`. `check` throws if the read must stop. */
  static of(
    context: StreamContext,
    feed: SoughtFeed,
    filter: ReadFilter | undefined,
    missed: MissedRecords | undefined,
    check: () => void,
  ): TimeSeeker | undefined {
    if (filter === undefined || (filter.since === -Infinity && filter.until === Infinity)) return undefined;
    return new TimeSeeker(context, feed, filter, missed, check);
  }

  private constructor(
    context: StreamContext,
    feed: SoughtFeed,
    filter: ReadFilter,
    missed: MissedRecords | undefined,
    check: () => void,
  ) {
    this.#context = context;
    this.#feed = feed;
    this.#filter = filter;
    this.#missed = missed;
    this.#check = check;
  }

  /** Called when the reader leaves a window, before the window is released. */
  passed({ plan, held, slot }: SkippingWindow): void {
    this.#idleSlots = held.timelyEnd > 0 ? Math.max(0, slot - held.timelyEnd) : this.#idleSlots + slot;
    this.#wasMostlyIdle = 2 * this.#idleSlots > slot;
    if (this.#passed.size > STREAMS_MAX) this.#passed.clear();
    for (const strand of plan.strands) {
      const offset = strand.endBefore(slot);
      if (offset > 0) this.#passed.set(strand.streamId, { offset, epoch: strand.epoch });
    }
  }

  /** The most slots for a window at `position`. A larger one would probably read what the next seek can pass. */
  slotsMax(position: number): number {
    return this.#wasMostlyIdle && this.#silentEnd(Infinity) > position ? this.#dueSlots : Infinity;
  }

  /** Whether a seek in the positions [`from`, `end`) is likely to save more than it costs. */
  isDue(from: number, end: number): boolean {
    return this.#idleSlots >= this.#dueSlots && this.#silentEnd(end) - from >= this.#dueSlots;
  }

  /** Returns a position from `from` to `end` before which the reader has no timely record and no loss to report. */
  async seek(from: number, end: number): Promise<number> {
    const streamsMax = Math.min(STREAMS_MAX, Math.floor(this.#idleSlots / STREAM_SLOTS));
    this.#dueSlots *= 2;
    try {
      // The search may look beyond `end`, where the first timely record of a quiet stream may just have been appended.
      // But it looks only as far again, so that a read of few positions never goes through the rest of a long index.
      const position = await this.#nextTimelyPosition(from, end + (end - from), streamsMax);
      return Math.max(from, this.#silentEnd(Math.min(position, end)));
    } catch (error) {
      // The reader goes on with windows. They repeat a lookup after a merge, wait out an outage, and deliver the
      // records before a corrupt chunk.
      if (isMillraceError(error)) return from;
      throw error;
    }
  }

  #silentEnd(end: number): number {
    return Math.min(end, this.#missed?.silentEnd ?? Infinity);
  }

  /**
   * Returns a position no later than the next timely record, or `from` if there are over `streamsMax` streams. It
   * searches the index only below the position `to`.
   */
  async #nextTimelyPosition(from: number, to: number, streamsMax: number): Promise<number> {
    const { coordinator } = this.#context;
    const { indexId, prefix } = this.#feed;
    // Ask for the index's high watermark first, so that the listing has every stream with a position below it.
    let storedEnd = (await coordinator.findRuns(indexId, from, ONE_RUN)).nextOffset;
    if (storedEnd <= from) return from;
    const logStarts = await coordinator.logStarts(prefix, streamsMax + 1);
    if (logStarts.size > streamsMax) return from;
    this.#missed?.noteLogStarts(logStarts);
    const timely = new Map<number, number>();
    const streamIds = [...logStarts.keys()];
    for (let at = 0; at < streamIds.length; at += STREAMS_AT_ONCE) {
      storedEnd = Math.min(storedEnd, await this.#findTimely(streamIds.slice(at, at + STREAMS_AT_ONCE), timely));
    }
    // The prefix may match the store's own streams, whose records the search would never find in the index.
    for await (const page of pagesOfStreams(coordinator, [...timely.keys()])) {
      for (const { streamId, name } of page) if (isHiddenName(name)) timely.delete(streamId);
    }
    return timely.size === 0 ? storedEnd : Math.min(storedEnd, await this.#search(from, to, timely));
  }

  /**
   * Adds the offset of each stream's next timely record in a run to `timely`, by stream id. Returns the position up to
   * which the answers are complete: each query also asks for the index's high watermark, because a lagging standby may
   * answer it.
   */
  async #findTimely(streamIds: readonly number[], timely: Map<number, number>): Promise<number> {
    const ofIndex = { streamId: this.#feed.indexId, fromOffset: Number.MAX_SAFE_INTEGER };
    let storedEnd = Infinity;
    let questions = streamIds.map((streamId) => ({ streamId, fromOffset: this.#passed.get(streamId)?.offset ?? 0 }));
    while (questions.length > 0) {
      this.#check();
      const limits = { maxRuns: Math.floor(ANSWER_RUNS_MAX / questions.length), maxBytes: Number.MAX_SAFE_INTEGER };
      const [index, ...answers] = await this.#context.coordinator.findManyRuns([ofIndex, ...questions], limits);
      storedEnd = Math.min(storedEnd, typeof index === 'object' ? index.nextOffset : 0);
      const further: RunsQuestion[] = [];
      await sideBySide([...questions.entries()], async ([at, { streamId, fromOffset }]) => {
        const found = required(answers[at], 'every question is answered');
        if (typeof found !== 'object') return;
        if ((this.#passed.get(streamId)?.epoch ?? found.epoch) !== found.epoch) {
          // After a truncation, later positions may have offsets that the reader has already passed.
          this.#passed.delete(streamId);
          further.push({ streamId, fromOffset: 0 });
          return;
        }
        const offset = await this.#firstTimely(found, Math.max(fromOffset, found.firstOffset));
        const runsEnd = found.runs.at(-1)?.endOffset ?? Infinity;
        if (offset !== undefined) timely.set(streamId, offset);
        else if (runsEnd < found.nextOffset) further.push({ streamId, fromOffset: runsEnd });
      });
      await this.#context.loopShare.pause(READ_COST * questions.length);
      questions = further;
    }
    return storedEnd;
  }

  /** The scan may pass timely records in chunks that their Bloom filters exclude, since none of those matches. */
  async #firstTimely({ runs }: FoundRuns, from: number): Promise<number | undefined> {
    const { segments, loopShare } = this.#context;
    const filter = this.#filter;
    for (const run of runs) {
      if (isUnwanted(run, filter)) continue;
      const hasGaps = run.records < run.nextOffset - run.firstOffset;
      if (filter.covers(run) && !hasGaps) return Math.max(from, run.firstOffset);
      for await (const batch of segments.scan(run, from, { filter, readBytes: SHORT_READ_BYTES })) {
        await loopShare.pause(batch.length > 0 ? batch.frameBytes : READ_COST);
        this.#check();
        const timely = batch.between(filter.since, filter.until);
        if (timely.length > 0) return timely.offset(0);
      }
    }
    return undefined;
  }

  /**
   * Returns a position from `from` to `to` that is no later than any record at or above its stream's offset in
   * `timely`. A binary search, which starts near the end, guesses the range with the first such record. The range then
   * grows until it reaches `from`, or has an entry of each stream at or below that offset, which proves that no such
   * record lies before it.
   */
  async #search(from: number, to: number, timely: ReadonlyMap<number, number>): Promise<number> {
    const end = Math.min(to, await this.#feed.index.end(from));
    let low = from;
    let high = end;
    for (let step = RANGE_POSITIONS; high - low > RANGE_POSITIONS; step *= 4) {
      const middle = Math.max(high - step, Math.floor((low + high) / 2));
      if ((await this.#firstIn(middle, middle + PROBE_POSITIONS, timely)) < Infinity) high = middle;
      else low = middle;
    }
    const unproven = new Set(timely.keys());
    let first = await this.#firstIn(low, high, timely, unproven);
    for (let step = PROBE_POSITIONS; low > from && unproven.size > 0; step *= 2) {
      const lower = Math.max(from, low - step);
      const higher = Math.min(end, high + step);
      first = Math.min(first, await this.#firstIn(lower, low, timely, unproven));
      first = Math.min(first, await this.#firstIn(high, higher, timely, unproven));
      low = lower;
      high = higher;
    }
    return Math.min(first, high);
  }

  /**
   * Returns the first position in [`from`, `to`) whose offset is at or above its stream's in `timely`, or else
   * `Infinity`. It removes from `unproven` the streams that have an entry there at or below that offset.
   */
  async #firstIn(
    from: number,
    to: number,
    timely: ReadonlyMap<number, number>,
    unproven?: Set<number>,
  ): Promise<number> {
    let first = Infinity;
    for (let position = from; position < to;) {
      const plan = new WindowPlan(position, to, PLAN_SLOTS_MAX);
      await plan.fill(this.#feed.index, this.#check);
      // A lagging standby has no pages here, so any of these positions may have a timely record.
      if (plan.nextPosition <= position) return Math.min(first, position);
      let slot = Infinity;
      for (const strand of plan.strands) {
        const offset = timely.get(strand.streamId);
        if (offset === undefined) continue;
        if (strand.from <= offset) unproven?.delete(strand.streamId);
        slot = Math.min(slot, strand.firstSlot(offset, Infinity));
      }
      if (slot < Infinity) first = Math.min(first, plan.positionOf(slot));
      position = plan.nextPosition;
      plan.release();
      await this.#context.loopShare.pause(READ_COST + plan.slots);
    }
    return first;
  }
}
