/**
 * Measures how long appends take to become durable. Reading the clock for each append would cost a good part of the
 * append itself. So the appends of a tick share its start time, and those of a block share one end time.
 */
import type { Clock } from '../base/clock.ts';
import { LatencyHistogram } from '../metrics/latency-histogram.ts';
import type { Tick } from './queued-append.ts';
import type { Settle } from './turn-queue.ts';

const ignore = (): void => undefined;

export class AppendLatency {
  readonly histogram: LatencyHistogram = new LatencyHistogram();
  readonly #clock: Clock;
  readonly #settleDurable: (settle: Settle) => void;
  /** Two numbers for each earlier tick of the open block: the tick's start time, and the count of its appends. */
  #earlier: number[] = [];
  /** The tick whose appends `#appends` counts. */
  #tick: Tick | undefined;
  #appends = 0;

  /** `settleDurable` must call the `resolve` that it is given once the block that is closing is durable. */
  constructor(clock: Clock, settleDurable: (settle: Settle) => void) {
    this.#clock = clock;
    this.#settleDurable = settleDurable;
  }

  /** Counts an append that was called in `tick` and has now been placed. */
  placed(tick: Tick): void {
    if (tick !== this.#tick) {
      this.#endTick();
      this.#tick = tick;
    }
    this.#appends += 1;
  }

  /** Called as a block closes. Records the latency of the appends counted so far once that block is durable. */
  measure(): void {
    this.#endTick();
    const ticks = this.#earlier;
    if (ticks.length === 0) return;
    this.#earlier = [];
    const resolve = (): void => {
      const now = this.#clock.monotonic();
      for (let at = 0; at < ticks.length; at += 2) this.histogram.record(now - (ticks[at] as number), ticks[at + 1]);
    };
    this.#settleDurable({ resolve, reject: ignore });
  }

  /** Wraps `resolve`, so that it also records the latency of an append that was called at the time `since`. */
  timed(resolve: (offset: number) => void, since: number): (offset: number) => void {
    return (offset) => {
      this.histogram.record(this.#clock.monotonic() - since);
      resolve(offset);
    };
  }

  #endTick(): void {
    if (this.#tick !== undefined && this.#appends > 0) this.#earlier.push(this.#tick.start, this.#appends);
    this.#appends = 0;
  }
}
