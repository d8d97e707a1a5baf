/**
 * Applies `retention.maxAge` record by record. The coordinator expires only whole runs, and a merged run may span weeks
 * or hold a record from the far future.
 */
import type { Clock } from '../../base/clock.ts';
import { Turns } from '../../base/turns.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { ClockTrust } from './clock-trust.ts';
import { expiredPrefix, type RecordSource } from './retained.ts';
import type { Trimming } from './trimming.ts';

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
      const lookedAt = new Map<number, number>();
      for (const { streamId, config } of streams) {
        const last = this.#lookedAt.get(streamId) ?? -Infinity;
        const isDue = all || monotonic - last >= periodOf(config);
        lookedAt.set(streamId, isDue && (await this.#expire(streamId, config, now)) ? monotonic : last);
      }
      this.#lookedAt = lookedAt;
    });
  }

  /** False when it has to be tried again: one unreadable segment must not stop the other streams. */
  async #expire(streamId: number, { retention }: StreamConfig, now: number): Promise<boolean> {
    try {
      const expired = await expiredPrefix(this.#source, streamId, now - (retention.maxAge ?? Infinity), now);
      return expired === undefined || (await this.#trimming.trimUnlessTruncated(streamId, expired));
    } catch {
      return false;
    }
  }
}

/** Each look may read a chunk and write to the coordinator, so expired records wait for a part of their time. */
function periodOf({ retention, deletionDeadline = Infinity }: StreamConfig): number {
  return Math.min((retention.maxAge ?? Infinity) / 8, deletionDeadline / 4);
}
