/**
 * Tells a reader of a feed which records it has missed, through its `skipped` callback, the `overtaken` event or an
 * error. The lost positions between two delivered records are reported as one range, which this file calls a gap. A gap
 * ends early when the reader reaches the feed's end or `to`, or when a filtered read tells how far it has looked.
 */
import { sideBySide } from '../../base/side-by-side.ts';
import { markStart, readExpiries } from '../../coordinator/expiry-markers.ts';
import { termsOf } from '../../errors/feed-names.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { indexNameOf } from '../../record/feed-definition.ts';
import type { StreamContext } from '../../stream/context.ts';
import { EarlierLosses, type KnownFeed } from './earlier-losses.ts';
import type { FeedReadOptions } from '../read-options.ts';
import type { Strand } from '../reading/strand.ts';
import type { WindowLosses } from './window-losses.ts';

/** A window emits an `overtaken` event for each of this many gaps. All its further gaps share one event. */
const WINDOW_EVENTS_MAX = 100;

export interface ToldFeed extends KnownFeed {
  readonly name: string;
  /** The consumer to name in events, if the read does not start from a reference. */
  readonly consumer?: string | undefined;
}

export class MissedRecords {
  readonly #context: StreamContext;
  readonly #feed: string;
  readonly #reference: string | undefined;
  readonly #skipped: FeedReadOptions['skipped'];
  readonly #isStrict: boolean;
  /**
   * Whether the read starts at a position that the caller gave or a consumer stored, rather than at the oldest record.
   */
  #hasNamedStart: boolean;
  readonly #indexId: number;
  /**
   * The time at which the consumer began at the oldest record. The coordinator stores it for the consumer's later
   * reads.
   */
  #startedAt: number | undefined;
  #hasDelivered = false;
  #earlier: EarlierLosses | undefined;
  #window: WindowLosses | undefined;
  /** The gap [`#from`, `#to`) after the last delivered record, as far as it is known. `#to` is 0 if there is no gap. */
  #from = Infinity;
  #to = 0;
  /**
   * The same gap without the positions of expired tombstones, which never fail a read, even with `onTrimmed: 'error'`.
   */
  #removed: { from: number; to: number } | undefined;
  #events = 0;
  #unannounced: { readonly from: number; to: number } | undefined;
  #failure: { readonly error: unknown } | undefined;

  private constructor(context: StreamContext, feed: ToldFeed, { from, skipped, onTrimmed }: FeedReadOptions) {
    this.#context = context;
    this.#feed = feed.name;
    this.#indexId = feed.indexId;
    this.#reference = typeof from === 'object' ? from.reference : feed.consumer;
    this.#skipped = skipped;
    this.#isStrict = onTrimmed === 'error';
    this.#hasNamedStart = typeof from === 'number' || typeof from === 'object';
  }

  /** Returns `undefined` if the read has no reference, no `skipped` callback and no `onTrimmed: 'error'`. */
  static of(context: StreamContext, feed: ToldFeed, options: FeedReadOptions): MissedRecords | undefined {
    const isTold = typeof options.from === 'object' || options.skipped !== undefined || options.onTrimmed === 'error';
    return isTold ? new MissedRecords(context, feed, options) : undefined;
  }

  /** Called when the reader begins at the oldest record of a feed that ends at `end`. */
  async beginAtOldest(feed: KnownFeed, end: number): Promise<void> {
    this.#hasNamedStart = false;
    if (end === 0) return;
    this.#earlier = await EarlierLosses.of(this.#context, feed, end);
    if (this.#reference === undefined) return;
    this.#startedAt = await markStart(this.#context.coordinator, this.#indexId, this.#reference, 0);
  }

  /**
   * Called when the reader begins at a position. With `feed.reading`, it continues an HTTP client's earlier read, which
   * began at the oldest record. What was lost before that first read still does not count as missed.
   */
  async beginAtPosition(feed: KnownFeed): Promise<void> {
    if (feed.reading === undefined) return;
    this.#hasDelivered = true;
    this.#earlier = await EarlierLosses.of(this.#context, feed, feed.reading.end);
    await this.#earlier.surveyOthers();
  }

  /**
   * The position below which no loss would be reported now, so that the reader may pass those positions without a
   * window. If the reader began at the oldest record, this is where the feed ended then, and otherwise it is 0. After
   * the first delivered record, it is also 0 if a stream may have been trimmed or deleted since the reader began, or if
   * the reader is a consumer, who must be told of expired tombstones.
   */
  get silentEnd(): number {
    const earlier = this.#earlier;
    if (earlier === undefined) return 0;
    return !this.#hasDelivered || (this.#reference === undefined && earlier.isCurrent) ? earlier.end : 0;
  }

  /** Called with the log starts of the feed's streams, by id, before the reader passes positions without a window. */
  noteLogStarts(logStarts: ReadonlyMap<number, number>): void {
    this.#earlier?.note(logStarts);
  }

  /**
   * Called when the reader has loaded a window that begins at `position`. If it began at the oldest record and has had
   * no record yet, it takes the survey of `EarlierLosses`, to tell earlier losses from new ones in later windows. That
   * is skipped if `isLast` says that this window completes the read.
   */
  async enter(window: WindowLosses, position: number, isLast: () => boolean): Promise<void> {
    if (this.#earlier !== undefined && position < this.#earlier.end) {
      if (!this.#hasDelivered && !isLast()) await this.#earlier.survey();
      await window.leaveOut(this.#earlier, this.#hasDelivered);
    } else this.#earlier = undefined;
    const strands = this.#reference === undefined ? [] : window.thinned;
    if (this.#reference !== undefined && strands.length > 0) await this.#findExpired(strands, this.#reference);
    this.#window = window;
    this.#events = 0;
  }

  /**
   * Loads each strand's expiry markers, except those from before the consumer began: it has not missed those
   * tombstones.
   */
  async #findExpired(strands: readonly Strand[], consumer: string): Promise<void> {
    const { coordinator } = this.#context;
    this.#startedAt ??= (await readExpiries(coordinator, this.#indexId, { consumer })).start?.time ?? -Infinity;
    const after = this.#startedAt;
    await sideBySide(strands, async (strand) => {
      strand.expired = (await readExpiries(coordinator, strand.streamId, { after })).offsets;
    });
  }

  /**
   * Reports the gap before the record at `slot`. Returns false if the report threw, and `check` then throws that error.
   */
  admits(slot: number): boolean {
    try {
      this.#window?.passTo(slot, this.#lose);
      this.report();
    } catch (error) {
      this.#failure = { error };
    }
    this.#hasDelivered = true;
    return this.#failure === undefined;
  }

  /**
   * Called when a follower with a filter has passed records and caught up. It then counts as having delivered one, so
   * that `onTrimmed: 'error'` holds without a match. It is past `silentEnd` by then, so no seek is affected.
   */
  keptUp(): void {
    this.#hasDelivered = true;
  }

  check(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /**
   * Called when the reader leaves the window at `slot`. The last gap stays open, because the next window may extend it.
   */
  leave(slot: number): void {
    this.#window?.passTo(slot, this.#lose);
    this.#window = undefined;
    this.announce();
  }

  /**
   * Reports the open gap, if there is one, and closes it. If the gap fails a read with `onTrimmed: 'error'`, this
   * throws instead, with no event and no call of `skipped`.
   */
  report(): void {
    if (this.#to === 0) return;
    const from = this.#from;
    const to = this.#to;
    const gone = this.#removed;
    this.#removed = undefined;
    this.#from = Infinity;
    this.#to = 0;
    if (gone && this.#isStrict && (this.#hasNamedStart || this.#hasDelivered))
      throw removed(this.#feed, gone.from, gone.to);
    (this.#unannounced ??= { from, to }).to = to;
    if (this.#window === undefined || this.#events++ < WINDOW_EVENTS_MAX) this.announce();
    this.#skipped?.(from, to);
  }

  /** Emits `overtaken` for the reported gaps that have had no event, if the reader has a consumer's name. */
  announce(): void {
    const gap = this.#unannounced;
    const feed = this.#feed;
    const reference = this.#reference;
    this.#unannounced = undefined;
    if (gap === undefined || reference === undefined) return;
    this.#context.announcer.tell('overtaken', () => ({ stream: indexNameOf(feed), feed, reference, ...gap }));
  }

  readonly #lose = (start: number, to: number, isExpiry = false): void => {
    const from = this.#hasDelivered ? start : Math.max(start, this.#earlier?.end ?? 0);
    if (from >= to) return;
    this.#from = Math.min(this.#from, from);
    this.#to = Math.max(this.#to, to);
    if (isExpiry) return;
    const gone = (this.#removed ??= { from, to });
    gone.from = Math.min(gone.from, from);
    gone.to = Math.max(gone.to, to);
  };
}

function removed(feed: string, position: number, nextPosition: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    `${termsOf(indexNameOf(feed)).subject}: the record at position ${position} was removed: ` +
      `read from position ${nextPosition}, or with onTrimmed: 'skip'`,
    { details: { feed, position, nextPosition } },
  );
}
