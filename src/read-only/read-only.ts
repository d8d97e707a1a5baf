/**
 * A read-only store, the *reader*, shows what another process, the *writer*, has made durable. The reader of a shared
 * store just queries PostgreSQL. Any other reader takes no lock and needs only the store's files, so the append path
 * does nothing for it. The files change while they are read, so it must tell a race from corruption.
 *
 * The manifest is a snapshot and a *log* of later events, which together give the coordinator's *state*. The writer
 * sometimes starts a new snapshot and log under a higher number, and the file `CURRENT` has the number in use. Both the
 * manifest's log and the WAL consist of checksummed *blocks*. A WAL block has a sequence number and holds *frames*:
 * consecutive records of one stream, a tracking update or a truncation. A *slot generation* is one use of a slot and
 * its file, which the writer reuses after the flush. A *torn* block is one whose write did not finish, so it was never
 * acknowledged. An *atomic batch* is a group of appends that must become durable together or not at all.
 *
 * `Refresher`, below, *polls* the coordinator. If that is a manifest, the *ledger* (`FollowingLedger`), which holds the
 * state, then makes a *pass* of these steps. If the store has a WAL, up to two more passes may follow, after a flush or
 * a new snapshot, or to confirm a fault in the WAL that may be only a race:
 *
 * 1. It checks that the directory was not replaced (`manifest/continuity.ts`), and notes the size of the manifest's
 *    log. That comes before the WAL is read, so that the pass sees no trim without the appends that preceded it.
 * 2. `LaneFollower` copies the new WAL blocks into memory, and syncs their files.
 * 3. The ledger applies the log up to that size. If the log has grown, queries of the state wait from here to the end
 *    of the pass.
 * 4. `FollowedLog` frees the copies of flushed slot generations. `FollowedStreams` applies the manifest's trims and
 *    deletions to the unflushed records, and wakes the followers.
 * 5. `FollowedLane` indexes the new frames in a *memtable*, the same index of unflushed frames that the writer uses. It
 *    *shows* each complete block: reads can then see its records.
 *
 * If `CURRENT` has a new number, the pass loads that snapshot and log, and then the WAL. Without a WAL, a pass only
 * checks the directory, and syncs and applies the manifest's log. Long work runs in *slices*, between which the event
 * loop turns.
 *
 * The invariants are:
 *
 * - The reader shows all of an atomic batch or none of it. It shows only what no crash can take back, unless it is not
 *   allowed to sync the files.
 * - A slot's copy is kept until the manifest has its flush, even if the writer has reused the file.
 * - Once the same fault has stopped a lane in three passes in a row, reads fail rather than return a part of a stream.
 * - A reader whose directory was replaced never follows it again.
 *
 * Backups and `verify`, which checks a store for corruption, read a running writer's WAL with the same code, `LiveLane`
 * and `LiveSlot`.
 */
import type { Coordinator } from '../coordinator/coordinator.ts';
import type { Background } from '../base/background.ts';
import { isReplacement } from './manifest/continuity.ts';
import { isMillraceError, type MillraceError } from '../errors/millrace-error.ts';
import type { Followers } from '../read/followers.ts';
import type { Removals } from '../read/removals.ts';
import type { Watcher } from '../read/watcher.ts';

/** Milliseconds between polls. */
const POLL_INTERVAL = 100;
/** Milliseconds between checks for changed settings of streams. */
const CONFIG_INTERVAL = 5_000;
/** Milliseconds for which every poll may fail before reads fail too. */
const STALE_AFTER = 5_000;

export interface RefresherParts {
  readonly coordinator: Pick<Coordinator, 'refresh'>;
  readonly followers: Pick<Followers, 'wakeAll'>;
  readonly removals: Removals;
  /**
   * The reader's copy of the WAL, if there is one. It wakes the followers of the streams that have changed. Without it,
   * `watcher` does that, by asking the coordinator about every followed stream after each poll.
   */
  readonly followed?: { readonly failure: MillraceError | undefined } | undefined;
  readonly watcher?: Watcher | undefined;
}

/**
 * Polls for what other processes have committed, in a read-only store and in each writer of a shared store. A single
 * failed poll is tolerated, because its cause may pass. Once polls have failed for `STALE_AFTER`, or the directory was
 * replaced, the store is *stale*: reads throw the error, instead of waiting for records that they would never see. A
 * shared store never becomes stale, because it keeps no state to refresh, and `watcher` handles the failures of its own
 * queries.
 */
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

  /** The error of a stale store whose directory holds no store, or not the store that was opened. */
  get lostDirectory(): MillraceError | undefined {
    const error = this.#error;
    if (!this.#isStale || !isMillraceError(error)) return undefined;
    return ['ERR_MILLRACE_STORE_NOT_FOUND', 'ERR_MILLRACE_FOREIGN_FILE'].includes(error.code) ? error : undefined;
  }

  /** Throws the error that keeps this process from seeing new records, if there is one. */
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
      // Waiting followers are woken, so that they read again and get the error.
      if (this.#isStale) followers.wakeAll();
      throw error;
    }
  }
}
