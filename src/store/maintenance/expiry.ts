/**
 * Applies `retention.maxAge` record by record. The coordinator expires only whole runs, and a merged run may span weeks
 * or hold a record from the far future.
 */
import type { Clock } from '../../base/clock.ts';
import { Turns } from '../../base/turns.ts';
import type { StreamConfig, StreamDescription } from '../../record/stream-config.ts';
import { ClockTrust } from './clock-trust.ts';
import { expiredPrefix, type RecordSource, type RetainedFrom } from './retained.ts';
import type { Trimming } from './trimming.ts';

/** Streams that are looked at side by side, and whose trims share a sync. */
const STREAMS_AT_ONCE = 32;

export class Expiry {
  readonly #source: RecordSource;
  readonly #trimming: Trimming;
  readonly #clock: Clock;
  readonly #clockTrust: ClockTrust;
  readonly #turns = new Turns();
  /** By stream, the monotonic time of the last look. */
  #lookedAt: Map<number, number> = new Map();

  constructor(source: RecordSource, trimming: Trimming, clock: Clock) {
    this.#source = source;
    this.#trimming = trimming;
    this.#clock = clock;
    this.#clockTrust = new ClockTrust(clock);
  }

  /** Trims the streams whose turn it is, or `all`. */
  round(all: boolean): Promise<void> {
    return this.#turns.take(async () => {
      const { coordinator } = this.#source;
      const streams = (await coordinator.streams()).filter(({ config }) => config.retention.maxAge !== undefined);
      if (streams.length === 0) return;
      // Neither a process nor a coordinator whose clock is ahead expires anything early.
      const now = Math.min((await coordinator.stats()).now, this.#clock.now());
      if (!this.#clockTrust.check()) return;
      const monotonic = this.#clock.monotonic();
      const lookedAt = new Map(streams.map(({ streamId }) => [streamId, this.#lookedAt.get(streamId) ?? -Infinity]));
      const due = streams.filter(({ streamId, config }) => {
        return all || monotonic - (lookedAt.get(streamId) ?? -Infinity) >= periodOf(config);
      });
      for (let from = 0; from < due.length; from += STREAMS_AT_ONCE) {
        const done = await this.#expire(due.slice(from, from + STREAMS_AT_ONCE), now);
        for (const streamId of done) lookedAt.set(streamId, monotonic);
      }
      this.#lookedAt = lookedAt;
    });
  }

  /** Returns the streams that need no other try: one unreadable segment must not stop the others. */
  async #expire(streams: readonly StreamDescription[], now: number): Promise<Set<number>> {
    const done = new Set<number>();
    const starts = new Map<number, RetainedFrom>();
    await Promise.allSettled(
      streams.map(async ({ streamId, config }) => {
        const start = await expiredPrefix(this.#source, streamId, now - (config.retention.maxAge ?? Infinity), now);
        if (start !== undefined) starts.set(streamId, start);
        done.add(streamId);
      }),
    );
    if (starts.size > 0) for (const streamId of await this.#trimming.trimUnlessTruncated(starts)) done.delete(streamId);
    return done;
  }
}

/** Each look may read a chunk and write to the coordinator, so expired records wait for a part of their time. */
function periodOf({ retention, deletionDeadline = Infinity }: StreamConfig): number {
  return Math.min((retention.maxAge ?? Infinity) / 8, deletionDeadline / 4);
}
