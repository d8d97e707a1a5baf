/** What the parts of a running consumer share. */
import { backoff } from '../../base/backoff.ts';
import { Signal } from '../../base/signal.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { Feed, FeedReadOptions, Stream } from '../../index.ts';
import { type ConsumerSource, retryIf } from '../../internal.ts';
import type { SourceRecord } from './format.ts';
import type { Settings } from './options.ts';
import { WorkTime } from './work-time.ts';

type Range = Omit<FeedReadOptions, 'from' | 'follow' | 'onTrimmed'> & { readonly from: number };

/** A batch of a stream, which has `frameBytes`, or of a feed, which has `position`. */
export interface Records extends Iterable<SourceRecord> {
  readonly length: number;
  readonly frameBytes?: number;
  record(index: number): SourceRecord;
  value(index: number): Buffer<ArrayBuffer> | null;
  offset(index: number): number;
  position?(index: number): number;
}

/** Passes over removed records. */
export type Read = (range: Range) => AsyncIterable<Records>;

export function readerOf(source: Stream | Feed): Read {
  return (range) => source.readBatches({ ...range, onTrimmed: 'skip' });
}

export function isOutage({ store }: ConsumerSource, error: unknown): boolean {
  return isMillraceError(error) && error.retryable && error.kind !== 'conflict' && store.failure === undefined;
}

/** A truncation of the source ends it, and another one goes on from what is stored. */
export class Consumer {
  readonly source: ConsumerSource;
  readonly settings: Settings;
  readonly feed: Feed | undefined;
  readonly state: Stream;
  readonly copies: Stream;
  readonly read: Read;
  /** The source's, at the start. */
  readonly epoch: number;
  readonly workTime: WorkTime;
  /** By stream, the offset behind its last note, and where that dead letter has been. */
  readonly noted: Map<string, { readonly offset: number; readonly trail: readonly string[] }> = new Map();
  /** Of the handlers that run and have not timed out, with the places of their records. */
  readonly handlers: Map<AbortController, number> = new Map();
  readonly handlerEnded: Signal = new Signal();
  /** A batch of a save has become durable. */
  readonly progressed: Signal = new Signal();
  /** Those that ran at an uncaught error, and have had no outcome since. */
  readonly suspected: Set<AbortController> = new Set();
  isTakenOver = false;
  /** Since its last save. */
  hasMetOutage = false;
  readonly #ended = new AbortController();
  readonly #stopping = new AbortController();
  readonly #warned = new Set<string>();
  #failure: { readonly error: unknown } | undefined;

  private constructor(source: ConsumerSource, settings: Settings, parts: [Feed | undefined, Stream, Stream]) {
    this.source = source;
    this.settings = settings;
    [this.feed, this.state, this.copies] = parts;
    this.read = readerOf(this.feed ?? source.stream);
    this.epoch = source.epoch;
    this.workTime = new WorkTime(source.clock);
  }

  static async open(source: ConsumerSource, settings: Settings): Promise<Consumer> {
    const parts = await Promise.all([
      source.isFeed ? source.store.feed(source.name) : undefined,
      source.openPart(settings.reference, 'state'),
      source.openPart(settings.reference, 'copies'),
    ]);
    return new Consumer(source, settings, parts);
  }

  get stopping(): AbortSignal {
    return this.#stopping.signal;
  }

  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  get isTruncated(): boolean {
    return this.source.epoch !== this.epoch;
  }

  stop(reason: unknown): void {
    if (this.stopping.aborted) return;
    this.#stopping.abort(reason);
    for (const handler of this.handlers.keys()) handler.abort(this.stopping.reason);
  }

  /** No save begins after this. */
  end(): void {
    this.#ended.abort();
  }

  async handlersEnded(): Promise<void> {
    while (this.handlers.size > 0) await this.handlerEnded.wait();
  }

  suspectHandlers(): void {
    if (!this.stopping.aborted) for (const handler of this.handlers.keys()) this.suspected.add(handler);
  }

  /** Until the result is called, nobody else can store offsets, or the one, under this name. */
  guardOffset(only?: number): () => void {
    return this.source.guardOffset(this.settings.reference, only, {
      name: this.source.stream.name,
      isHandling: (offset) => offset === only || [...this.handlers.values()].includes(offset),
    });
  }

  readonly fail = (error: unknown): void => {
    this.#failure ??= { error };
    this.stop(error);
  };

  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** Throws if no more progress can be stored. */
  check(): void {
    this.ended.throwIfAborted();
    this.source.stream.checkReadable();
    if (this.state.isDeleted) throw this.lost('was deleted');
    if (this.isTruncated) throw new MillraceError('ERR_MILLRACE_STREAM_TRUNCATED', `${this.source.name} was truncated`);
  }

  takenOver(): MillraceError {
    this.isTakenOver = true;
    return this.lost('was taken over by another process');
  }

  lost(how: string): MillraceError {
    return new MillraceError('ERR_MILLRACE_LEASE_LOST', `${this.settings.subject} ${how}`);
  }

  /** Repeats the work through an outage, by default until the consumer stops. */
  patiently<T>(work: () => Promise<T>, until: AbortSignal = this.stopping): Promise<T> {
    const passes = (error: unknown): boolean => isOutage(this.source, error) && !until.aborted;
    return retryIf(passes, Infinity, work, (failures) => {
      this.hasMetOutage = true;
      return this.source.timers.sleep(backoff(failures, 50, 2_000), until);
    });
  }

  /** For the gaps that a read has found, and has emitted the event for. */
  readonly skipped = (from: number, to: number): void => {
    const text = `has missed the removed records ${from} to ${to - 1}: pass the option skipped to learn of every gap`;
    if (this.settings.skipped === undefined) this.warnOnce('MILLRACE_CONSUMER_MISSED', text);
    else this.settings.skipped(from, to);
  };

  missed(from: number, to: number): void {
    this.source.tellOvertaken(this.settings.reference, from, to);
    this.skipped(from, to);
  }

  warnOnce(code: Parameters<typeof warn>[0], text: string): void {
    if (!this.#warned.has(code)) warn(code, `${this.settings.subject} ${text}`);
    this.#warned.add(code);
  }
}
