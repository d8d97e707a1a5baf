/**
 * Lets one listener at a time serve a shared store. A term begins with a conditional append to the lease stream, so the
 * stream's end is the fencing token. The holder renews by changing the stream's metadata, which uploads no object.
 * Each process measures time on its own monotonic clock.
 */
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { Batch, Stream } from '../../index.ts';
import { committedEndOf, LEASE_STREAM, rangeOf } from '../../internal.ts';
import type { BrokerContext } from './api.ts';

const RENEWALS_PER_DURATION = 5;
/** The holder stops after this part of the time that the others wait. */
const VALID_SHARE = 0.8;

type LeaseContext = Pick<BrokerContext, 'store' | 'settings' | 'clock' | 'timers'>;

/** The lease stream's metadata. A `duration` of 0 releases the term. */
interface Renewal {
  readonly term?: unknown;
  readonly duration?: unknown;
}

export interface Term {
  /** Aborted, with the reason, when the listener must stop serving at once. */
  readonly lost: AbortSignal;
  fencedBatch(): Batch;
  release(): Promise<void>;
}

export class Lease {
  readonly #context: LeaseContext;
  #seen = { state: '', since: 0 };

  constructor(context: LeaseContext) {
    this.#context = context;
  }

  /** Between two attempts. */
  get interval(): number {
    return this.#context.settings.leaseDuration / RENEWALS_PER_DURATION;
  }

  /** `undefined` while another listener holds it. */
  async tryAcquire(signal: AbortSignal): Promise<Term | undefined> {
    const { store, settings, clock } = this.#context;
    const asked = clock.monotonic();
    const stream = await store.stream(LEASE_STREAM);
    // The handle's settings are cached.
    const description = await store.catalogue.describe(LEASE_STREAM);
    const renewal = (description?.config.metadata ?? {}) as Renewal;
    const { durableOffset: term } = await rangeOf(stream);
    const state = JSON.stringify([term, renewal]);
    if (state !== this.#seen.state) this.#seen = { state, since: clock.monotonic() };
    const duration =
      renewal.term === term && typeof renewal.duration === 'number' ? renewal.duration : settings.leaseDuration;
    if (term > 0 && duration > 0 && asked - this.#seen.since < duration) return undefined;
    try {
      await stream.append('', { expectedOffset: term, signal });
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_OFFSET_CONFLICT')) return undefined;
      throw error;
    }
    return new LeasedTerm(this.#context, stream, term + 1).begin(this.interval);
  }
}

class LeasedTerm implements Term {
  readonly #context: LeaseContext;
  readonly #stream: Stream;
  readonly #term: number;
  readonly #lost = new AbortController();
  #renewals = 0;
  #cancelExpiry: (() => void) | undefined;

  constructor(context: LeaseContext, stream: Stream, term: number) {
    this.#context = context;
    this.#stream = stream;
    this.#term = term;
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  async begin(interval: number): Promise<this> {
    await this.#renew();
    void this.#keep(interval);
    return this;
  }

  fencedBatch(): Batch {
    return this.#context.store.batch().append(this.#stream, [], { expectedOffset: this.#term });
  }

  async release(): Promise<void> {
    this.#lose('it was released');
    if (await this.#isLatest()) await this.#stream.configure({ metadata: { term: this.#term, duration: 0 } });
  }

  async #keep(interval: number): Promise<void> {
    for (;;) {
      await this.#context.timers.sleep(interval, this.lost);
      if (this.lost.aborted) return;
      await this.#renew().catch((error: unknown) => {
        // An outage may pass before the term expires.
        if (!isMillraceError(error) || !error.retryable) this.#lose(String(error));
      });
    }
  }

  async #renew(): Promise<void> {
    const { settings, clock, timers } = this.#context;
    const duration = settings.leaseDuration;
    const expiry = clock.monotonic() + duration * VALID_SHARE;
    this.#renewals += 1;
    await this.#stream.configure({ metadata: { term: this.#term, duration, renewals: this.#renewals } });
    if (!(await this.#isLatest())) this.#lose('another listener has taken it');
    if (this.lost.aborted) return;
    this.#cancelExpiry?.();
    const expire = (): void => this.#lose('it could not be renewed in time');
    this.#cancelExpiry = timers.after(Math.max(0, expiry - clock.monotonic()), expire);
  }

  async #isLatest(): Promise<boolean> {
    return (await committedEndOf(this.#stream)) === this.#term;
  }

  #lose(reason: string): void {
    this.#cancelExpiry?.();
    this.#lost.abort(new MillraceError('ERR_MILLRACE_LEASE_LOST', `the Kafka listener has lost its lease: ${reason}`));
  }
}
