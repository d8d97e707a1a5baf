/**
 * Looks, at an interval, for what other processes have committed. One look may fail for a reason that passes; after
 * many in a row what is known here is stale, and readers are told instead of waiting for what they could not see.
 */
import type { Coordinator } from '../../coordinator/coordinator.ts';
import type { Background } from '../../base/background.ts';
import type { Followers } from '../../read/followers.ts';
import type { Removals } from '../../read/removals.ts';
import type { Watcher } from '../../read/watcher.ts';

/** Milliseconds between looks. */
const INTERVAL = 100;
/** Milliseconds between looks at how streams are configured. */
const CONFIG_INTERVAL = 5_000;
/** Failures in a row that readers do not notice: five seconds of them, where each comes at once. */
const FAILURES_TOLERATED = 50;

export interface RefreshingParts {
  readonly coordinator: Pick<Coordinator, 'refresh'>;
  readonly followers: Pick<Followers, 'wakeAll'>;
  readonly removals: Removals;
  readonly watcher?: Watcher | undefined;
}

export class Refreshing {
  readonly #parts: RefreshingParts;
  #failures = 0;
  #error: unknown;

  constructor(parts: RefreshingParts) {
    this.#parts = parts;
  }

  start(background: Background, takeOverConfigs: () => Promise<void>): void {
    background.task('refresh').every(INTERVAL, () => this.#look());
    background.task('settings').every(CONFIG_INTERVAL, takeOverConfigs);
  }

  /** Throws what keeps this process from seeing anything new. */
  check(): void {
    if (this.#failures >= FAILURES_TOLERATED) throw this.#error;
  }

  async #look(): Promise<void> {
    const { coordinator, followers, removals, watcher } = this.#parts;
    try {
      await coordinator.refresh().finally(() => void watcher?.look());
      removals.suspected();
      this.#failures = 0;
    } catch (error) {
      this.#failures += 1;
      this.#error = error;
      // Followers look again, and learn why there is nothing more to read.
      if (this.#failures >= FAILURES_TOLERATED) followers.wakeAll();
      throw error;
    }
  }
}
