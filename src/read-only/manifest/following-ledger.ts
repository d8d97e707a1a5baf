/**
 * Keeps a reader's state in step with the manifest of another process, without writing or truncating anything. Each
 * poll is one `refresh`. Queries pass through a `StateGate`, which is shut while the state changes, so that no query
 * sees a change half applied.
 */
import { type Clock, systemClock } from '../../base/clock.ts';
import { setImmediate } from '../../base/event-loop.ts';
import { Turns } from '../../base/turns.ts';
import type { Sliced } from '../../base/slices.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { loadChecksum } from '../../codec/checksum.ts';
import {
  embeddedCoordinator,
  type EmbeddedCoordinatorOptions,
  type LocalCoordinator,
} from '../../coordinator/embedded-coordinator.ts';
import type { Ledger, Query } from '../../coordinator/ledger.ts';
import { checkContinuity, type FollowedManifest, identifyCurrent, isReplacement } from './continuity.ts';
import { DurableLog } from './durable-log.ts';
import { loadManifest, readCurrent } from '../../coordinator/manifest/manifest.ts';
import { PauseMarker } from '../../coordinator/manifest/pause-marker.ts';
import type { ManifestPlace } from '../../coordinator/manifest/place.ts';
import { StateGate } from '../../coordinator/state-gate.ts';
import type { StateEvent } from '../../coordinator/state/event.ts';
import type { State } from '../../coordinator/state/state.ts';
import { checkSpareHeap, fitsTwice } from '../../coordinator/state/stream-limit.ts';

/**
 * The most passes of one poll. Only with a WAL is a pass repeated: after it has found a flush or loaded a new snapshot,
 * or to confirm a fault in the WAL.
 */
const PASSES_MAX = 3;

/**
 * Follows the WAL, which has the records that the manifest lacks. An error in reading the WAL does not fail a poll. The
 * implementation keeps it, and makes reads of records fail if it persists.
 */
export interface LogFollower {
  /** Reads the WAL's blocks that come after the flushed slot generations, without showing them yet. */
  read(flushed: State['lanes']): Promise<void>;
  readonly applied: (event: StateEvent) => void;
  /**
   * Shows the blocks that were read, as far as they continue `state`. Resolves with whether another pass should follow
   * at once.
   */
  show(state: State, isReloaded: boolean): Promise<boolean>;
  /**
   * Throws if the WAL's files are those of another copy of the store. Call it after a pass has applied the manifest.
   */
  checkFiles(): void;
  close(): Promise<void>;
}

/**
 * Opens a read-only coordinator over the manifest that another process writes. If there is no manifest, it rejects with
 * `ERR_MILLRACE_STORE_NOT_FOUND`. With `isDiskless`, the store has no WAL, so the reader syncs commits before it shows
 * them.
 */
export async function openFollowingCoordinator(
  options: EmbeddedCoordinatorOptions & { readonly isDiskless?: boolean },
): Promise<LocalCoordinator> {
  await loadChecksum();
  const { fileSystem, directory, clock = systemClock } = options;
  const ledger = await FollowingLedger.open(options, clock, options.isDiskless);
  return embeddedCoordinator(ledger, { ...options, pauseMarker: new PauseMarker(fileSystem, directory) });
}

export class FollowingLedger implements Ledger {
  readonly #place: ManifestPlace;
  readonly #clock: Clock;
  /**
   * Syncs the manifest's log. Only a store without a WAL has this, because its records are durable only once committed.
   */
  readonly #durable: DurableLog | undefined;
  /** The loaded manifest. It is absent while `#loadInstead` loads a newer one, and after that load has failed. */
  #loaded: FollowedManifest | undefined;
  #loadFailure: unknown;
  /**
   * Set once the directory was replaced. It is never cleared: whatever the files hold later, their offsets and stream
   * ids may mean something else.
   */
  #replaced: MillraceError | undefined;
  readonly #gate: StateGate = new StateGate();
  #log: LogFollower | undefined;
  #closed = false;
  #hasWarned = false;
  readonly #refreshes = new Turns();
  /** The refresh that has not started yet, shared by the callers that came too late for the one under way. */
  #waiting: Promise<void> | undefined;

  private constructor(place: ManifestPlace, clock: Clock, loaded: FollowedManifest, durable: DurableLog | undefined) {
    this.#durable = durable;
    this.#place = place;
    this.#clock = clock;
    this.#loaded = loaded;
  }

  static async open(place: ManifestPlace, clock: Clock, isDiskless: boolean = false): Promise<FollowingLedger> {
    const durable = isDiskless ? new DurableLog(place.fileSystem) : undefined;
    try {
      place.held?.check();
      return new FollowingLedger(place, clock, await load(place, durable), durable);
    } catch (error) {
      place.held?.close();
      throw error;
    }
  }

  /** Makes every later refresh keep `log` in step with the state. No other refresh may start before this resolves. */
  async followLog(log: LogFollower): Promise<void> {
    this.#log = log;
    await this.#showLog();
    // This refresh finds any flush since the manifest was loaded. It also reads the WAL again, which shows whether a
    // fault in the first read was a race with the writer or is corruption.
    await this.refresh();
  }

  async change(): Promise<never> {
    throw new MillraceError(
      'ERR_MILLRACE_READ_ONLY',
      'the store was opened with readOnly: reopen it without that option to write',
    );
  }

  create(): Promise<never> {
    return this.change();
  }

  correctClock(): Promise<void> {
    return this.change();
  }

  read<Answer>(query: Query<Answer>): Promise<Answer> {
    return this.#withState(() => this.#gate.read(() => this.#ask(query)));
  }

  scan<Answer>(query: Query<Sliced<Answer>>): Promise<Answer> {
    return this.#withState(() => this.#gate.scan(() => this.#ask(query)));
  }

  /**
   * Runs a query. If the last load has failed and left no state, it loads again first, as the cause may have passed.
   */
  async #withState<Answer>(ask: () => Promise<Answer>): Promise<Answer> {
    this.#refuseClosed();
    try {
      return await ask();
    } catch (error) {
      if (error !== this.#loadFailure) throw error;
      await this.refresh();
      return ask();
    }
  }

  #ask<Answer>(query: Query<Answer>): Answer {
    if (this.#loaded === undefined) throw this.#loadFailure;
    const { state } = this.#loaded;
    return query(state, Math.max(state.now, Math.floor(this.#clock.now())));
  }

  async refresh(): Promise<void> {
    this.#refuseClosed();
    this.#waiting ??= this.#refreshes.take(async () => {
      this.#waiting = undefined;
      if (this.#replaced !== undefined) throw this.#replaced;
      try {
        for (let pass = 0; pass < PASSES_MAX && !this.#closed; pass += 1) if (!(await this.#follow())) break;
        this.#log?.checkFiles();
      } catch (error) {
        if (isReplacement(error)) this.#replaced = error;
        throw error;
      }
    });
    await this.#waiting;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#refreshes.settled();
    this.#place.held?.close();
    await this.#log?.close();
    await this.#loaded?.logHandle.close();
    this.#loaded = undefined;
  }

  /** Makes one pass, and resolves with whether another should follow at once. */
  async #follow(): Promise<boolean> {
    const current = await readCurrent(this.#place).finally(this.#place.held?.check);
    this.#checkContinuity(current?.fileNumber ?? Infinity);
    const log = this.#log;
    if (this.#loaded === undefined || current?.fileNumber !== this.#loaded.fileNumber) {
      await this.#reload();
      return log !== undefined;
    }
    if (log !== undefined) return this.#followWith(log, this.#loaded);
    const limit = (await this.#durable?.limit(this.#loaded)) ?? Infinity;
    await advance(this.#loaded, limit, this.#gate);
    return false;
  }

  /** This is a separate method so that `#follow`, while it awaits a reload, holds no reference to the old state. */
  #checkContinuity(fileNumber: number): void {
    if (this.#loaded !== undefined) checkContinuity(this.#place, this.#loaded, fileNumber);
  }

  async #followWith(log: LogFollower, loaded: FollowedManifest): Promise<boolean> {
    const { state, replay, logHandle } = loaded;
    // The manifest is measured before the WAL is read, so that no trim is seen without the appends that preceded it.
    const limit = logHandle.sizeSync();
    await log.read(state.lanes);
    this.#place.held?.check();
    if (limit === replay.end.position) return log.show(state, false);
    replay.applied = log.applied;
    let mayHaveMore: boolean;
    await this.#shut();
    try {
      await advance(loaded, limit);
    } finally {
      mayHaveMore = await log.show(state, false).finally(() => this.#gate.open());
    }
    return mayHaveMore;
  }

  /**
   * Makes new queries wait. A caller combines a query's answer with what the WAL's copy shows, so callers that have
   * just got an answer are given one turn of the event loop to do that before the state or the copy changes.
   */
  async #shut(): Promise<void> {
    await this.#gate.shut();
    if (this.#log !== undefined) await new Promise<void>((resolve) => setImmediate(resolve));
  }

  /** Reads and shows the WAL for a state that was just loaded, before any query sees that state. */
  async #showLog(): Promise<void> {
    if (this.#loaded === undefined) return;
    await this.#log?.read(this.#loaded.state.lanes);
    await this.#log?.show(this.#loaded.state, true);
  }

  /**
   * `#reload` reads the handle through this method, because a suspended async function keeps its temporary values
   * alive. If it touched the old state itself, that could not be garbage collected while the new one loads.
   */
  #logHandle(): FollowedManifest['logHandle'] | undefined {
    return this.#loaded?.logHandle;
  }

  async #reload(): Promise<void> {
    const logHandle = this.#logHandle();
    try {
      if (!(await this.#loadBeside())) await this.#loadInstead();
    } finally {
      if (this.#logHandle() !== logHandle) await logHandle?.close();
    }
  }

  /**
   * Loads the new manifest while reads go on with the old state. Returns false if there is no old state, or the heap
   * cannot hold both.
   */
  async #loadBeside(): Promise<boolean> {
    if (this.#loaded === undefined) return false;
    const { heapBytes } = this.#loaded.state;
    let isTight = !fitsTwice(this.#loaded.state);
    const whileLoading = (): void => (isTight ? checkSpareHeap(heapBytes) : undefined);
    try {
      const loaded = await load({ ...this.#place, whileLoading }, this.#durable);
      // The new state calls `whileLoading` whenever it grows, even after the load. Turn off the check for spare heap,
      // which is meant only for the load of a second state.
      isTight = false;
      if (this.#log !== undefined) await this.#shut();
      this.#loaded = loaded;
      if (this.#log !== undefined) await this.#showLog().finally(() => this.#gate.open());
      return true;
    } catch (error) {
      if (!isTight || !isMillraceError(error, 'ERR_MILLRACE_TOO_MANY_STREAMS')) throw error;
      const message = `reads wait while millrace reloads its manifest, because ${error.message}`;
      if (!this.#hasWarned) warn('MILLRACE_HEAP_LOW', message);
      this.#hasWarned = true;
      return false;
    }
  }

  /** Drops the old state before it loads the new manifest. Queries wait meanwhile. */
  async #loadInstead(): Promise<void> {
    await this.#shut();
    this.#loaded = undefined;
    try {
      this.#loaded = await load(this.#place, this.#durable);
      await this.#showLog();
    } catch (error) {
      this.#loadFailure = error;
      throw error;
    } finally {
      await this.#gate.open();
    }
  }

  #refuseClosed(): void {
    if (this.#closed) throw new MillraceError('ERR_MILLRACE_CLOSED', 'the coordinator is closed');
  }
}

async function load(place: ManifestPlace, durable: DurableLog | undefined): Promise<FollowedManifest> {
  const current = identifyCurrent(place);
  const loaded = await (durable?.load(place) ?? loadManifest(place, 'read'));
  try {
    place.held?.check();
    return { ...loaded, current };
  } catch (error) {
    await loaded.logHandle.close();
    throw error;
  }
}

async function advance({ replay }: FollowedManifest, limit: number, gate?: StateGate): Promise<void> {
  try {
    await replay.advance(limit, gate);
  } catch (error) {
    if (!isMillraceError(error, 'ERR_MILLRACE_MANIFEST_CORRUPT')) throw error;
    // A block that was read while half written looks corrupt if the writer has since added the next block. By now its
    // write has finished, so a second failure means real corruption.
    await replay.advance(limit, gate);
  }
}
