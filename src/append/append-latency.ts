/**
 * What appends take until they are durable. Those of a tick count from its beginning, and those in one block are
 * measured together: a clock reading for each would cost a good part of the append itself.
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
  /** Of the block's earlier ticks, in pairs: when each began, and its appends. */
  #earlier: number[] = [];
  /** Whose appends are counted. */
  #tick: Tick | undefined;
  #appends = 0;

  /** `settleDurable`: settles once the block that `measure` is called for is durable. */
  constructor(clock: Clock, settleDurable: (settle: Settle) => void) {
    this.#clock = clock;
    this.#settleDurable = settleDurable;
  }

  /** An append that came in `tick` is in the log. */
  placed(tick: Tick): void {
    if (tick !== this.#tick) {
      this.#endTick();
      this.#tick = tick;
    }
    this.#appends += 1;
  }

  /** Measures those counted so far, before others that became durable later are counted with them. */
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

  /** `resolve`, and the latency of an append that came at `since`. */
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
