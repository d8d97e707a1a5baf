/** The loop of a feed's reader: it finds the start, loads window after window, and hands out their records. */
import { READ_COST } from '../../base/loop-share.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { checkOffset, outOfRange } from '../../errors/offset-checks.ts';
import { checkReadable, type PlaceWatch } from '../../read/cursor.ts';
import { BatchIterator } from '../../read/reading.ts';
import type { Halt } from '../../read/halt.ts';
import { LostObjects } from '../../read/lost-objects.ts';
import { isOutage } from '../../object/retry.ts';
import { OutageRetries } from '../../read/outages.ts';
import { type Steps, stepsOf } from '../../read/steps.ts';
import { ReadFilter } from '../../read/read-filter.ts';
import { indexNameOf } from '../../record/feed-definition.ts';
import type { StreamContext } from '../../stream/context.ts';
import { interruptAtEnd } from '../../stream/stream-reader.ts';
import type { FeedIndex, IndexWatch } from '../index/feed-index.ts';
import { SkippingWindow } from '../skip-removed/skipping-window.ts';
import { HeldRecords } from './held-records.ts';
import { MissedRecords, type ToldFeed } from '../skip-removed/missed-records.ts';
import type { FeedReadOptions } from '../read-options.ts';
import { WindowLosses } from '../skip-removed/window-losses.ts';
import { TimeSeeker } from './time-seeker.ts';
import { WindowPlan } from './window-plan.ts';
import { WindowSize } from './window-size.ts';
import type { Spill } from '../spill/spill.ts';

/**
 * The work of handing out a record, besides its bytes. Like `READ_COST`, it is given as the number of bytes that could
 * be read in the same time. `loopShare` adds up such costs, and makes the reader pause when they reach a limit.
 */
const RECORD_COST = 128;
/** The cost of planning one slot, in the same units. */
const SLOT_COST = 4;

export interface ReadFeed extends ToldFeed {
  readonly index: FeedIndex;
  readonly spill: Spill;
  /** Throws once the store is closed or the feed deleted. */
  check(): void;
  /** Throws `error` as users should see it. */
  fail(error: unknown): never;
  storedPosition(reference: string): Promise<number | undefined>;
  /** Called as the reader moves. All positions below `nextPosition` are then known to exist. */
  reached(nextPosition: number): void;
  /**
   * Called with the *place* of a filtered read, which is the position up to which it has looked: at its start, and
   * after each window unless the read has reached its `limit` or was stopped there. The caller's `skipped` has by then
   * been told of the missed records before the place. If it returns true, the read ends there.
   */
  readonly looked?: PlaceWatch['looked'] | undefined;
}

/**
 * The iterator yields the same window once for each batch in it. The caller must take the batch's records before it
 * asks for the next batch.
 */
export function readFeed(
  context: StreamContext,
  feed: ReadFeed,
  options: FeedReadOptions,
): BatchIterator<SkippingWindow> {
  const { from = 'first', to = Infinity, limit = Infinity, follow = false, onCaughtUp, signal } = options;
  const missed = MissedRecords.of(context, feed, options);
  const settings = { from, to, limit, follow, onCaughtUp, signal, filter: ReadFilter.of(options) };
  const read = (halt: Halt): Steps<SkippingWindow> =>
    stepsOf(new FeedCursor(context, feed, settings, halt, missed).batches());
  // `FeedCursor` enforces `limit`. The iterator would miscount, because a batch shrinks if one of its records is
  // removed after the batch was yielded.
  return new BatchIterator(read, limit === 0 ? 0 : Infinity, follow, signal);
}

type Optional = 'onCaughtUp' | 'signal';
type Settings = Required<Pick<FeedReadOptions, 'from' | 'to' | 'limit' | 'follow'>> & {
  readonly [Name in Optional]: FeedReadOptions[Name];
} & { readonly filter: ReadFilter | undefined };

class FeedCursor {
  readonly #context: StreamContext;
  readonly #feed: ReadFeed;
  readonly #settings: Settings;
  readonly #halt: Halt;
  readonly #missed: MissedRecords | undefined;
  readonly #seeker: TimeSeeker | undefined;
  readonly #names = new Map<number, string>();
  #size: WindowSize;
  #position = 0;
  #left: number;
  /** The bytes of the records that the filter has rejected, plus `SLOT_COST` for each slot that was planned. */
  #passedBytes = 0;
  #hasGivenUp = false;
  /** The position with which the caller's `onCaughtUp` was last called, or -1 before the first call. */
  #toldPosition = -1;
  #watch: IndexWatch | undefined;

  constructor(context: StreamContext, feed: ReadFeed, settings: Settings, halt: Halt, missed?: MissedRecords) {
    this.#context = context;
    this.#feed = feed;
    this.#settings = settings;
    this.#halt = halt;
    this.#missed = missed;
    this.#left = settings.limit;
    this.#size = new WindowSize(settings.limit);
    this.#seeker = TimeSeeker.of(context, feed, settings.filter, missed, () => this.#check());
  }

  async *batches(): AsyncGenerator<SkippingWindow> {
    const { from, to, follow, signal, filter } = this.#settings;
    const forget = follow ? interruptAtEnd(this.#context.closing, signal, this.#halt) : undefined;
    try {
      // A read that starts at the feed's end (`from: 'next'`) fails in an outage, even with `follow`. If it waited, it
      // would skip the records committed during the wait.
      this.#position = await this.#persist(() => this.#start(), follow && from !== 'next');
      const start = this.#position;
      this.#tellPlace();
      while (this.#left > 0 && this.#position < to && !this.#hasGivenUp) {
        const end = await this.#persist(() => this.#lookForEnd());
        const hasMore = this.#position < end;
        if (hasMore) yield* this.#serveWindow(end);
        if (this.#position >= end) {
          if (follow && filter !== undefined && this.#position > start) this.#missed?.keptUp();
          await this.#tellCaughtUp();
        }
        if (hasMore) continue;
        if (!follow) return;
        await this.#halt.follower.sleep();
      }
    } catch (error) {
      this.#feed.fail(error);
    } finally {
      this.#missed?.announce();
      this.#watch?.close();
      forget?.();
    }
  }

  /**
   * Loads one window and yields its batches. The window is deliberately not released in a `finally`, because the caller
   * may still take the rest of the current batch after this generator was interrupted.
   */
  async *#serveWindow(feedEnd: number): AsyncGenerator<SkippingWindow, void> {
    const { loopShare } = this.#context;
    const window = await this.#load(feedEnd);
    const { plan, held } = window;
    let records = 0;
    await loopShare.pause(READ_COST + SLOT_COST * plan.slots);
    while (window.slot < held.end && (await this.#persist(() => window.prepare(this.#left)))) {
      this.#feed.reached(plan.nextPosition);
      if (this.#missed?.admits(window.slot) !== false) yield window;
      this.#missed?.check();
      records += window.taken;
      this.#left -= window.taken;
      if (this.#left === 0) {
        window.release();
        return;
      }
      await loopShare.pause(window.taken * (RECORD_COST + held.meanBytes));
    }
    this.#size.passed(window, records);
    this.#missed?.leave(window.slot);
    this.#seeker?.passed(window);
    this.#position = plan.positionOf(window.slot);
    window.release();
    if (this.#halt.isSet) return;
    const end = Math.min(feedEnd, this.#settings.to);
    if (this.#seeker?.isDue(this.#position, end) === true) await this.#seek(this.#seeker, end);
    this.#passedBytes += held.passedBytes + SLOT_COST * plan.slots;
    if (this.#position >= end) this.#missed?.report();
    this.#tellPlace();
  }

  /** Moves past the positions whose records lie outside the filter's times. Windows then start small again. */
  async #seek(seeker: TimeSeeker, end: number): Promise<void> {
    const position = await seeker.seek(this.#position, end);
    this.#check();
    if (position > this.#position) this.#size = new WindowSize(this.#left);
    this.#position = position;
  }

  #tellPlace(): void {
    const { looked } = this.#feed;
    if (looked === undefined || this.#settings.filter === undefined) return;
    // A caller that went on from the place would never hear of a gap before it.
    this.#missed?.report();
    this.#hasGivenUp = looked({ next: this.#position, epoch: 0, passedBytes: this.#passedBytes }) === true;
  }

  async #start(): Promise<number> {
    const { from } = this.#settings;
    const { index } = this.#feed;
    if (from === 'next') return index.end();
    if (typeof from !== 'number') {
      const stored = from === 'first' ? undefined : await this.#feed.storedPosition(from.reference);
      if (stored === undefined) await this.#missed?.beginAtOldest(this.#feed, await index.end());
      return (stored ?? -1) + 1;
    }
    checkOffset(from, 'position');
    await this.#missed?.beginAtPosition(this.#feed);
    const end = from === 0 ? 0 : await index.end();
    // `from` lies beyond the end, unless a lagging standby gave that end. Asking for the page at `from` tells the two
    // apart, because the call fails as in an outage if the standby has yet to replay that position.
    if (from <= end || (await index.pages(from, 1)).nextPosition > from) return from;
    throw outOfRange(indexNameOf(this.#feed.name), from, end);
  }

  async #load(feedEnd: number): Promise<SkippingWindow> {
    const context = this.#context;
    for (;;) {
      const limits = this.#size.limits(this.#left);
      const slotsMax = Math.min(limits.slots, this.#seeker?.slotsMax(this.#position) ?? Infinity);
      let window: SkippingWindow | undefined;
      try {
        return await this.#persist(async () => {
          window = undefined;
          const plan = new WindowPlan(this.#position, this.#settings.to, slotsMax);
          const entries = await plan.fill(this.#feed.index, this.#check);
          window = new SkippingWindow(
            context,
            plan,
            new HeldRecords(plan.slots, limits, this.#settings.filter),
            feedEnd,
          );
          await window.load(this.#feed.spill, this.#names, this.#check);
          const isLast = (): boolean => window?.satisfies(this.#left, this.#settings.to) === true;
          await this.#missed?.enter(new WindowLosses(plan, entries), this.#position, isLast);
          window.missed = this.#missed;
          return window;
        });
      } catch (error) {
        if (window === undefined || !isMillraceError(error) || isOutage(error) || !this.#size.narrow(window))
          throw error;
      }
    }
  }

  #lookForEnd(): Promise<number> {
    const { index } = this.#feed;
    const { follower } = this.#halt;
    if (this.#settings.follow) this.#watch ??= index.watch(() => follower.wake());
    follower.look();
    return (this.#watch ?? index).end(this.#position);
  }

  #tellCaughtUp(): unknown {
    const { onCaughtUp } = this.#settings;
    if (onCaughtUp === undefined || this.#position === this.#toldPosition) return undefined;
    this.#check();
    this.#toldPosition = this.#position;
    this.#feed.reached(this.#position);
    return onCaughtUp(this.#position);
  }

  /**
   * Runs `step`, and repeats it if compaction has replaced an object that it read. With `waits`, it also waits out
   * outages.
   */
  async #persist<Result>(step: () => Promise<Result>, waits: boolean = this.#settings.follow): Promise<Result> {
    const lostObjects = new LostObjects(this.#context.coordinator);
    const retries = new OutageRetries(this.#context.outages, waits, this.#halt);
    for (;;) {
      try {
        this.#check();
        return await step();
      } catch (error) {
        await lostObjects.lookAgain(error).catch((failure: unknown) => retries.waitOut(failure));
      }
    }
  }

  readonly #check = (): void => {
    checkReadable(this.#context, this.#settings.signal, this.#halt);
    this.#feed.check();
  };
}
