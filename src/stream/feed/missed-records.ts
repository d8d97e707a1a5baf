/** Tells a reader of a feed what it has missed: one range for all that was lost between two of its records. */
import { termsOf } from '../../errors/feed-names.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { indexNameOf } from '../../record/feed-definition.ts';
import type { StreamContext } from '../context.ts';
import { EarlierLosses, type KnownFeed } from './earlier-losses.ts';
import type { FeedReadOptions } from './read-options.ts';
import type { WindowLosses } from './window-losses.ts';

/** The further gaps of a window share one event. */
const WINDOW_EVENTS_MAX = 100;

export class MissedRecords {
  readonly #context: StreamContext;
  readonly #feed: string;
  readonly #reference: string | undefined;
  readonly #skipped: FeedReadOptions['skipped'];
  readonly #isStrict: boolean;
  readonly #hasNamedStart: boolean;
  #hasDelivered = false;
  #earlier: EarlierLosses | undefined;
  #window: WindowLosses | undefined;
  /** The gap behind the last record, as far as it is known. There is none while `#to` is 0. */
  #from = Infinity;
  #to = 0;
  #events = 0;
  #unannounced: { readonly from: number; to: number } | undefined;
  #failure: { readonly error: unknown } | undefined;

  private constructor(context: StreamContext, feed: string, { from, skipped, onTrimmed }: FeedReadOptions) {
    this.#context = context;
    this.#feed = feed;
    this.#reference = typeof from === 'object' ? from.reference : undefined;
    this.#skipped = skipped;
    this.#isStrict = onTrimmed === 'error';
    this.#hasNamedStart = typeof from === 'number';
  }

  /** `undefined` if there is nobody to tell. */
  static of(context: StreamContext, feed: string, options: FeedReadOptions): MissedRecords | undefined {
    const isTold = typeof options.from === 'object' || options.skipped !== undefined || options.onTrimmed === 'error';
    return isTold ? new MissedRecords(context, feed, options) : undefined;
  }

  /** The reader begins at the oldest record of a feed that ends at `end`. */
  async beginAtOldest(feed: KnownFeed, end: number): Promise<void> {
    if (end > 0) this.#earlier = await EarlierLosses.asOfNow(this.#context, feed, end);
  }

  /** The reader has loaded a window that begins at `position`. `isLast` tells whether that has all it still wants. */
  async enter(window: WindowLosses, position: number, isLast: () => boolean): Promise<void> {
    if (this.#earlier !== undefined && position < this.#earlier.end) {
      if (!this.#hasDelivered && !isLast()) await this.#earlier.survey();
      await window.leaveOut(this.#earlier, this.#hasDelivered);
    } else this.#earlier = undefined;
    this.#window = window;
    this.#events = 0;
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
    const [from, to] = [this.#from, this.#to];
    this.#from = Infinity;
    this.#to = 0;
    if (this.#isStrict && (this.#hasNamedStart || this.#hasDelivered)) throw removed(this.#feed, from, to);
    (this.#unannounced ??= { from, to }).to = to;
    if (this.#window === undefined || this.#events++ < WINDOW_EVENTS_MAX) this.announce();
    this.#skipped?.(from, to);
    return true;
  }

  /** Emits `overtaken` for the reported gaps that have had no event. */
  announce(): void {
    const [gap, feed, reference] = [this.#unannounced, this.#feed, this.#reference];
    this.#unannounced = undefined;
    if (gap === undefined || reference === undefined) return;
    this.#context.announcer.tell('overtaken', () => ({ stream: indexNameOf(feed), feed, reference, ...gap }));
  }

  readonly #lose = (start: number, to: number): void => {
    const from = this.#hasDelivered ? start : Math.max(start, this.#earlier?.end ?? 0);
    if (from >= to) return;
    this.#from = Math.min(this.#from, from);
    this.#to = Math.max(this.#to, to);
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
