/** What the parts of a running consumer share. */
import { backoff } from '../../base/backoff.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { Feed, Stream } from '../../index.ts';
import { type ConsumerSource, retryIf } from '../../internal.ts';
import type { Settings } from './options.ts';

/** A truncation of the source ends it, and another one goes on from what is stored. */
export class Consumer {
  readonly source: ConsumerSource;
  readonly settings: Settings;
  readonly feed: Feed | undefined;
  readonly state: Stream;
  readonly copies: Stream;
  /** By stream, the offset of a dead letter whose note was passed over. */
  readonly noted: Map<string, number> = new Map();
  readonly #epoch: number;
  readonly #stopping = new AbortController();
  readonly #warned = new Set<string>();
  #failure: { readonly error: unknown } | undefined;

  private constructor(source: ConsumerSource, settings: Settings, parts: [Feed | undefined, Stream, Stream]) {
    this.source = source;
    this.settings = settings;
    [this.feed, this.state, this.copies] = parts;
    this.#epoch = source.epoch;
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

  get isTruncated(): boolean {
    return this.source.epoch !== this.#epoch;
  }

  stop(reason: unknown): void {
    this.#stopping.abort(reason);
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
    this.source.stream.checkReadable();
    if (this.state.isDeleted) throw this.lost('was deleted');
    if (this.isTruncated) throw new MillraceError('ERR_MILLRACE_STREAM_TRUNCATED', `${this.source.name} was truncated`);
  }

  lost(how: string = 'was taken over by another process'): MillraceError {
    return new MillraceError('ERR_MILLRACE_LEASE_LOST', `${this.settings.subject} ${how}`);
  }

  /** Repeats the work through an outage, until the consumer stops. */
  patiently<T>(work: () => Promise<T>): Promise<T> {
    const passes = (error: unknown): boolean =>
      isMillraceError(error) &&
      error.retryable &&
      error.kind !== 'conflict' &&
      !this.stopping.aborted &&
      this.source.store.failure === undefined;
    return retryIf(passes, Infinity, work, (failures) =>
      this.source.timers.sleep(backoff(failures, 50, 2_000), this.stopping),
    );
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
