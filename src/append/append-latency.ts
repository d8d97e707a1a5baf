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
  /** Whose appends are counted. */
  #tick: Tick | undefined;
  #appends = 0;

  /** `settleDurable`: settles once everything that is in the log by now is durable. */
  constructor(clock: Clock, settleDurable: (settle: Settle) => void) {
    this.#clock = clock;
    this.#settleDurable = settleDurable;
  }

  /** An append that came in `tick` is in the log. */
  placed(tick: Tick): void {
    if (tick !== this.#tick) {
      this.measure();
      this.#tick = tick;
    }
    this.#appends += 1;
  }

  /** Measures those counted so far, before others that became durable later are counted with them. */
  measure(): void {
    const { start } = this.#tick ?? { start: 0 };
    const appends = this.#appends;
    if (appends === 0) return;
    this.#appends = 0;
    this.#settleDurable({ resolve: this.timed(ignore, start, appends), reject: ignore });
  }

  /** `resolve`, and the latency of the `appends` that came at `since`. */
  timed(resolve: (offset: number) => void, since: number, appends = 1): (offset: number) => void {
    return (offset) => {
      this.histogram.record(this.#clock.monotonic() - since, appends);
      resolve(offset);
    };
  }
}
