/** Tells a reader of a feed what it has missed: one range for all that was lost between two of its records. */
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

/** The further gaps of a window share one event. */
const WINDOW_EVENTS_MAX = 100;

export interface ToldFeed extends KnownFeed {
  readonly name: string;
  /** For whom a reading goes on that does not start by a reference. */
  readonly consumer?: string | undefined;
}

export class MissedRecords {
  readonly #context: StreamContext;
  readonly #feed: string;
  readonly #reference: string | undefined;
  readonly #skipped: FeedReadOptions['skipped'];
  readonly #isStrict: boolean;
  /** Whether a position was given or stored. */
  #hasNamedStart: boolean;
  readonly #indexId: number;
  /** The time of the consumer's start marker. */
  #startedAt: number | undefined;
  #hasDelivered = false;
  #earlier: EarlierLosses | undefined;
  #window: WindowLosses | undefined;
  /** The gap behind the last record, as far as it is known. There is none while `#to` is 0. */
  #from = Infinity;
  #to = 0;
  /** The same without expired tombstones, which fail no reading. */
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

  /** `undefined` if there is nobody to tell. */
  static of(context: StreamContext, feed: ToldFeed, options: FeedReadOptions): MissedRecords | undefined {
    const isTold = typeof options.from === 'object' || options.skipped !== undefined || options.onTrimmed === 'error';
    return isTold ? new MissedRecords(context, feed, options) : undefined;
  }

  /** The reader begins at the oldest record of a feed that ends at `end`. */
  async beginAtOldest(feed: KnownFeed, end: number): Promise<void> {
    this.#hasNamedStart = false;
    if (end === 0) return;
    this.#earlier = await EarlierLosses.of(this.#context, feed, end);
    if (this.#reference === undefined) return;
    this.#startedAt = await markStart(this.#context.coordinator, this.#indexId, this.#reference, 0);
  }

  /** The reader begins at a position. If that resumes a reading, it has not missed what was lost before that. */
  async beginAtPosition(feed: KnownFeed): Promise<void> {
    if (feed.reading === undefined) return;
    this.#hasDelivered = true;
    this.#earlier = await EarlierLosses.of(this.#context, feed, feed.reading.end);
    await this.#earlier.surveyOthers();
  }

  /** The reader has loaded a window that begins at `position`. `isLast` tells whether that has all it still wants. */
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

  /** A consumer has not missed the tombstones that had expired when it began. */
  async #findExpired(strands: readonly Strand[], consumer: string): Promise<void> {
    const { coordinator } = this.#context;
    this.#startedAt ??= (await readExpiries(coordinator, this.#indexId, { consumer })).start?.time ?? -Infinity;
    const after = this.#startedAt;
    await sideBySide(strands, async (strand) => {
      strand.expired = (await readExpiries(coordinator, strand.streamId, { after })).offsets;
    });
  }

  /** Reports the gap in front of the record at `slot`. False if that ends the reading: `check` then throws. */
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

  check(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** The next window begins at `slot` of this one, and may continue its last gap. */
  leave(slot: number): void {
    this.#window?.passTo(slot, this.#lose);
    this.#window = undefined;
    this.announce();
  }

  /** The gap behind the last record ends here. Returns whether there is one. */
  report(): boolean {
    if (this.#to === 0) return false;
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
    return true;
  }

  /** Emits `overtaken` for the reported gaps that have had no event. */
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
