/**
 * The coordinator's counts as they were last asked for: `stats()` and `metrics()` answer at once, the coordinator
 * cannot.
 */
import type { Background } from '../../base/background.ts';
import type { CoordinatorStats, SharedCoordinator, StatusCoordinator } from '../../coordinator/coordinator.ts';
import { isMillraceError, type MillraceError } from '../../errors/millrace-error.ts';
import type { StoreStats } from './stats.ts';

/** How old the counts get while nothing else refreshes them. */
const INTERVAL = 1_000;

const NOTHING: CoordinatorStats = {
  streams: 0,
  runs: 0,
  jobs: 0,
  objects: { reserved: 0, committed: 0, deleting: 0, gone: 0 },
  committedBytes: 0,
  liveBytes: 0,
  deletingBytes: 0,
  now: 0,
};

export class CatalogueGauge {
  readonly #coordinator: StatusCoordinator;
  /** The same one, where the store writes inline objects. */
  readonly #inlining: SharedCoordinator | undefined;
  #latest: CoordinatorStats = NOTHING;
  #inline: StoreStats['inline'];
  #lostCommits: MillraceError | undefined;

  constructor(coordinator: StatusCoordinator, inlining: SharedCoordinator | undefined) {
    this.#inlining = inlining;
    this.#coordinator = coordinator;
  }

  get latest(): CoordinatorStats {
    return this.#latest;
  }

  get inline(): StoreStats['inline'] {
    return this.#inline;
  }

  /** Set while the coordinator refuses this process because it has lost commits. Even an idle store learns of it. */
  get lostCommits(): MillraceError | undefined {
    return this.#lostCommits;
  }

  start(background: Background): void {
    background.task('statistics').every(INTERVAL, () =>
      // A coordinator that cannot be reached leaves the counts as they were.
      this.refresh().catch((error: unknown) => {
        if (isMillraceError(error) && error.details.reason === 'rolled back') this.#lostCommits = error;
        throw error;
      }),
    );
  }

  async refresh(): Promise<void> {
    this.#latest = await this.#coordinator.stats();
    this.#lostCommits = undefined;
    if (this.#inlining === undefined) return;
    const { objects, bytes } = await this.#inlining.inlineTotals();
    this.#inline = { objects, bytes };
  }
}
