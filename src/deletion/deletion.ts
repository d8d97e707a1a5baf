/** Runs retention, compaction and garbage collection in their order: on timers, on request, and at close. */
import type { Task } from '../base/background.ts';
import type { ChangeGate } from '../base/change-gate.ts';
import type { CompactionAgent, CompactRequest, CompactSummary } from '../compaction/agent.ts';
import type { Room } from '../compaction/plan/plan-share.ts';
import type { MillraceError } from '../errors/millrace-error.ts';
import { isDiskFull } from '../errors/write-failure.ts';
import { MIB } from '../limits/limits.ts';
import type { Occasion, RepairHost } from '../offsets/consume/consumer-states.ts';
import { Retention, type RetentionParts } from './retention/retention.ts';
import { Janitor, type JanitorParts } from './janitor.ts';
import type { JournalMoves } from '../feeds/index/journal-moves.ts';

const INTERVAL = 10_000;
/** How long opening and closing work on what is due, and how long closing then waits for the jobs to give up. */
const CATCH_UP_TIME = 5_000;
const GIVE_UP_TIME = 1_000;
/** What closing adds to the reserve on a roomy disk, where all processes may be too short for a round. */
const RESERVE_STEP_BYTES: number = 4 * MIB;

export interface UpkeepParts extends Omit<RetentionParts, 'trimming'>, Omit<JanitorParts, 'coordinator' | 'retention'> {
  readonly writer?: { readonly flush: { readonly grown: Set<number> }; onCommitted: () => void } | undefined;
  readonly consumers: { readonly areKnown: boolean; repair(occasion: Occasion, host: RepairHost): Promise<void> };
  readonly replica?: { readonly isStandby: boolean; readonly gate: ChangeGate } | undefined;
  readonly room: Room;
  readonly compaction: CompactionAgent;
  readonly journals?: JournalMoves | undefined;
}

export class Upkeep {
  readonly janitor: Janitor;
  readonly #parts: UpkeepParts;
  readonly #retention: Retention;
  /** Frees space on a full disk, and keeps the reserve at its size. */
  readonly #space: Task;

  constructor(parts: UpkeepParts) {
    this.#parts = parts;
    this.#retention = new Retention(parts, parts.compaction.overfull);
    this.janitor = new Janitor({ ...parts, retention: this.#retention });
    this.#space = parts.background.task('space');
  }

  start(compactInBackground: boolean): void {
    const { background, compaction, journals, room, shared, writer } = this.#parts;
    let requested: Promise<void> | undefined;
    // Looking after all streams at each commit of each process is too much: in a shared store the janitors do.
    if (writer !== undefined && !shared) {
      writer.onCommitted = () => {
        const trims = this.#retention.trimRuns();
        // What fails now is tried again by the janitor.
        if (trims !== requested) trims.catch(background.task('housekeeping').failed);
        requested = trims;
      };
    }
    this.janitor.start();
    journals?.start();
    this.#retention.task.every(INTERVAL, (signal) => this.#expire(false, signal));
    this.#space.every(INTERVAL, async (signal) => {
      await compaction.reclaim(room).catch(this.#space.failed);
      if (!signal.aborted) await room.adjustReserve();
    });
    if (compactInBackground) compaction.start();
  }

  /** For the opening: a short process sees no round, and closing can no longer read or trim a consumer's copies. */
  async repairConsumers(): Promise<void> {
    const { background, consumers } = this.#parts;
    if (consumers.areKnown)
      await background.finish(() => this.#repair('opening').catch(this.#retention.task.failed), CATCH_UP_TIME);
  }

  #repair(occasion: Occasion): Promise<void> {
    const { consumers, replica } = this.#parts;
    return consumers.repair(occasion, {
      failed: this.#retention.task.failed,
      edit: async (change) => {
        // A standby would take a term in the replica's target for it.
        if (replica?.isStandby !== true) await change();
        else void new Promise<void>((resolve) => replica.gate.whenOpened(resolve)).then(change);
      },
    });
  }

  #expire(all: boolean, signal?: AbortSignal, isLast = false): Promise<unknown> {
    const grown = this.#parts.writer?.flush.grown;
    // A short process must not read the compacted streams that others have filled.
    const onlyCompacted = isLast ? new Set(grown) : undefined;
    grown?.clear();
    return this.#retention.pass(all, onlyCompacted, signal).finally(() => this.#repair(all ? 'request' : 'round'));
  }

  /** Does all that is due. */
  async compact(request: CompactRequest): Promise<CompactSummary> {
    const { compaction, room } = this.#parts;
    await this.janitor.round();
    await this.#retention.task.run(() => this.#expire(true));
    const reclaimed = await compaction.reclaim(room, undefined, request);
    // Compaction goes on if this fails, and is the one to refuse an invalid request.
    const [moved] = await Promise.allSettled([
      this.#parts.journals?.moveAll((request as CompactRequest | null)?.signal),
    ]);
    const summary = await compaction.compact(request, reclaimed);
    await this.janitor.round();
    await room.adjustReserve();
    if (moved.status === 'rejected') throw moved.reason;
    return summary;
  }

  /**
   * Ends compaction with a bounded share of what is due: where all processes are too short for a background
   * round, nothing would ever be erased or merged. `writerEnd` is why the writer stopped.
   */
  async stopCompaction(writerEnd: MillraceError | undefined): Promise<void> {
    const { background, compaction, room } = this.#parts;
    this.#retention.task.stop();
    this.#space.stop();
    await compaction.stop();
    const isClosed = writerEnd?.code === 'ERR_MILLRACE_CLOSED';
    const lastPasses = async (late: AbortSignal): Promise<void> => {
      if (isClosed || isDiskFull(writerEnd)) await compaction.reclaim(room, late).catch(this.#space.failed);
      if (!isClosed || !compaction.isEnabled) return;
      await this.#retention.task.attempt(() => this.#retention.trimRuns().then(() => this.#expire(false, late, true)));
      await compaction.catchUp(late);
    };
    await background.finish(lastPasses, CATCH_UP_TIME, GIVE_UP_TIME);
    await room.adjustReserve(RESERVE_STEP_BYTES).catch(this.#space.failed);
  }
}
