/**
 * Keeps flushes from adding runs faster than merges remove them. Beyond the store's bound it starts a round early, and
 * beyond twice the bound a flush waits until merges have removed as many runs as it brings.
 */
import type { Coordinator } from '../coordinator/coordinator.ts';
import { type JobLimits, runBound } from './job-limits.ts';
import type { Sleep } from './pace.ts';

/** However slow merges are, a flush waits no longer. */
const WAIT_MAX = 4_000;

export interface BacklogParts {
  readonly coordinator: Pick<Coordinator, 'stats'>;
  readonly limits: JobLimits;
  readonly sleep: Sleep;
  /** Starts a round now. Returns whether flushes may wait for it. */
  readonly wake: () => boolean;
}

export class RunBacklog {
  readonly #parts: BacklogParts;
  /** Runs flushed since the store's runs were last counted. */
  #added = 0;
  #waiting: { owed: number; readonly end: AbortController } | undefined;

  constructor(parts: BacklogParts) {
    this.#parts = parts;
  }

  /** Before a flush of so many runs is committed. Returns what to wait for, which never rejects. */
  admit(runs: number): Promise<void> | undefined {
    const added = this.#added + runs;
    this.#added = added < this.#parts.limits.stepRuns ? added : 0;
    return this.#added === 0 ? this.#check(added).catch(() => undefined) : undefined;
  }

  /** A step has removed so many runs. `Infinity` says that no more will follow for now. */
  removed(runs: number): void {
    if (this.#waiting === undefined) return;
    this.#waiting.owed -= runs;
    if (this.#waiting.owed <= 0) this.#waiting.end.abort();
  }

  async #check(added: number): Promise<void> {
    const { coordinator, limits, sleep, wake } = this.#parts;
    const { runs, streams, liveBytes } = await coordinator.stats();
    const bound = runBound(streams, liveBytes, limits);
    if (runs <= bound || !wake() || runs <= 2 * bound) return;
    this.#waiting = { owed: added, end: new AbortController() };
    await sleep(WAIT_MAX, this.#waiting.end.signal);
  }
}
