/** Tells whether appends are so fast that packing would take CPU time that they need. */
import { availableParallelism } from 'node:os';
import type { Clock } from '../base/clock.ts';
import { MIB } from '../limits/limits.ts';
import type { RunSummary } from '../record/run.ts';

/**
 * The load counts as high when appends exceed this rate times the number of cores, leaving out one core if there are
 * several. Packing data at this rate takes about an eighth of a core.
 */
const CORE_BYTES_PER_SECOND: number = 8 * MIB;
/** Each record counts as this many bytes more than its size, because tiny records take CPU time too. */
const RECORD_BYTES = 32;
/** The rate is a moving average, in which the weight of a flush falls by a factor of e in this many seconds. */
const MEMORY_SECONDS = 5;

export class AppendLoad {
  readonly #clock: Clock;
  readonly #bytesPerSecondMax: number;
  #bytesPerSecond = 0;
  #at = 0;

  constructor(clock: Clock, cores: number = availableParallelism()) {
    this.#clock = clock;
    this.#bytesPerSecondMax = CORE_BYTES_PER_SECOND * Math.max(1, cores - 1);
  }

  flushed(runs: readonly Pick<RunSummary, 'records' | 'userBytes'>[]): void {
    const bytes = runs.reduce((sum, { records, userBytes }) => sum + userBytes + records * RECORD_BYTES, 0);
    this.#bytesPerSecond = this.#current() + bytes / MEMORY_SECONDS;
    this.#at = this.#clock.monotonic();
  }

  get isHigh(): boolean {
    return this.#current() > this.#bytesPerSecondMax;
  }

  #current(): number {
    return this.#bytesPerSecond * Math.exp((this.#at - this.#clock.monotonic()) / 1_000 / MEMORY_SECONDS);
  }
}
