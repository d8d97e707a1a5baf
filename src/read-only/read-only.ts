/**
 * Looks, at an interval, for what other processes have committed. One look may fail for a reason that passes; after
 * many in a row what is known here is stale, and readers are told instead of waiting for what they could not see.
 */
import type { Coordinator } from '../coordinator/coordinator.ts';
import type { Background } from '../base/background.ts';
import { isReplacement } from './manifest/continuity.ts';
import { isMillraceError, type MillraceError } from '../errors/millrace-error.ts';
import type { Followers } from '../read/followers.ts';
import type { Removals } from '../read/removals.ts';
import type { Watcher } from '../read/watcher.ts';

/** Milliseconds between looks. */
const POLL_INTERVAL = 100;
/** Milliseconds between looks at how streams are configured. */
const CONFIG_INTERVAL = 5_000;
/** For so long readers do not notice that every look fails. */
const STALE_AFTER = 5_000;

export interface RefresherParts {
  readonly coordinator: Pick<Coordinator, 'refresh'>;
  readonly followers: Pick<Followers, 'wakeAll'>;
  readonly removals: Removals;
  /** A followed WAL wakes the followers of the streams that have changed, so the watcher need not ask for all. */
  readonly followed?: { readonly failure: MillraceError | undefined } | undefined;
  readonly watcher?: Watcher | undefined;
}

export class Refresher {
  readonly #parts: RefresherParts;
  #failingSince: number | undefined;
  #isStale = false;
  #error: unknown;

  constructor(parts: RefresherParts) {
    this.#parts = parts;
  }

  start(background: Background, takeOverConfigs: () => Promise<void>): void {
    background.task('refresh').every(POLL_INTERVAL, () => this.#poll(background));
    background.task('settings').every(CONFIG_INTERVAL, takeOverConfigs);
  }

  /** Set while the directory holds no store, or not the one that was opened. */
  get lostDirectory(): MillraceError | undefined {
    const error = this.#error;
    if (!this.#isStale || !isMillraceError(error)) return undefined;
    return ['ERR_MILLRACE_STORE_NOT_FOUND', 'ERR_MILLRACE_FOREIGN_FILE'].includes(error.code) ? error : undefined;
  }

  /** Throws what keeps this process from seeing anything new. */
  check(): void {
    if (this.#isStale) throw this.#error;
    const failure = this.#parts.followed?.failure;
    if (failure !== undefined) throw failure;
  }

  async #poll({ clock }: Background): Promise<void> {
    const { coordinator, followers, removals, followed } = this.#parts;
    const watcher = followed === undefined ? this.#parts.watcher : undefined;
    try {
      await coordinator.refresh().finally(() => void watcher?.look());
      removals.suspected();
      this.#failingSince = undefined;
      this.#isStale = false;
    } catch (error) {
      this.#failingSince ??= clock.monotonic() - POLL_INTERVAL;
      this.#isStale = isReplacement(error) || clock.monotonic() - this.#failingSince >= STALE_AFTER;
      this.#error = error;
      // Followers look again, and learn why there is nothing more to read.
      if (this.#isStale) followers.wakeAll();
      throw error;
    }
  }
}
