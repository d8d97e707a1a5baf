/** Runs retention, compaction and garbage collection in their order: on timers, on request, and at close. */
import { finishesWithin } from '../../base/bounded-wait.ts';
import type { Clock } from '../../base/clock.ts';
import type { Timers } from '../../base/timers.ts';
import type { CompactionAgent, CompactRequest, CompactSummary } from '../../compaction/agent.ts';
import type { Room } from '../../compaction/plan/plan-share.ts';
import type { MillraceError } from '../../errors/millrace-error.ts';
import { isDiskFull } from '../../errors/write-failure.ts';
import { MIB } from '../../limits/limits.ts';
import { Expiry } from './expiry.ts';
import type { Janitor } from './janitor.ts';
import type { JournalMoves } from './journal-moves.ts';
import type { RecordSource } from './retained.ts';
import type { Trimming } from './trimming.ts';

const EXPIRY_INTERVAL = 10_000;
/** How long closing works on what is due, and how long it then waits for the jobs to give up. */
const CATCH_UP_TIME = 5_000;
const GIVE_UP_TIME = 1_000;
/** What closing adds to the reserve on a roomy disk, where all processes may be too short for a round. */
const RESERVE_STEP_BYTES: number = 4 * MIB;

export interface UpkeepParts extends RecordSource {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly trimming: Trimming;
  readonly janitor: Janitor;
  readonly room: Room;
  readonly compaction: CompactionAgent;
  readonly journals?: JournalMoves | undefined;
}

export class Upkeep {
  readonly #parts: UpkeepParts;
  readonly #expiry: Expiry;
  #stopTimer: (() => void) | undefined;
  #isBusy = false;

  constructor(parts: UpkeepParts) {
    this.#parts = parts;
    this.#expiry = new Expiry(parts, parts.trimming, parts.clock);
  }

  start(compactInBackground: boolean): void {
    const { janitor, compaction, timers, room } = this.#parts;
    janitor.start(timers);
    this.#parts.journals?.start();
    this.#stopTimer = timers.every(EXPIRY_INTERVAL, () => {
      if (this.#isBusy) return;
      this.#isBusy = true;
      // A round that fails is tried again at the next tick.
      void this.#expiry
        .round(false)
        .then(() => compaction.reclaim(room))
        .then(() => this.#stopTimer && room.adjustReserve())
        .catch(() => undefined)
        .finally(() => {
          this.#isBusy = false;
        });
    });
    if (compactInBackground) compaction.start();
  }

  /** Does all that is due. */
  async compact(request: CompactRequest): Promise<CompactSummary> {
    const { janitor, compaction, room } = this.#parts;
    await janitor.round();
    await this.#expiry.round(true);
    const reclaimed = await compaction.reclaim(room, undefined, request);
    // Compaction goes on if this fails, and is the one to refuse an invalid request.
    const [moved] = await Promise.allSettled([
      this.#parts.journals?.moveAll((request as CompactRequest | null)?.signal),
    ]);
    const summary = await compaction.compact(request, reclaimed);
    await janitor.round();
    await room.adjustReserve();
    if (moved.status === 'rejected') throw moved.reason;
    return summary;
  }

  /**
   * Ends compaction with a bounded share of what is due: where all processes are too short for a background
   * round, nothing would ever be erased or merged. `writerEnd` is why the writer stopped.
   */
  async stopCompaction(writerEnd: MillraceError | undefined): Promise<void> {
    await this.#lastJobs(writerEnd);
    await this.#parts.room.adjustReserve(RESERVE_STEP_BYTES).catch(() => undefined);
  }

  async #lastJobs(writerEnd: MillraceError | undefined): Promise<void> {
    const { compaction, timers, room } = this.#parts;
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    await compaction.stop();
    const isClosed = writerEnd?.code === 'ERR_MILLRACE_CLOSED';
    const isFull = (isClosed || isDiskFull(writerEnd)) && room.isFull();
    if (!isFull && !(isClosed && compaction.isEnabled)) return;
    const late = new AbortController();
    const work = async (): Promise<void> => {
      if (isFull) await compaction.reclaim(room, late.signal);
      if (isClosed && compaction.isEnabled) await this.#catchUp(late.signal);
    };
    // What fails here is for the next process, and no reason to fail closing.
    const ended = work().catch(() => undefined);
    await finishesWithin(ended, CATCH_UP_TIME, timers, { keepAlive: true });
    late.abort();
    await finishesWithin(ended, GIVE_UP_TIME, timers, { keepAlive: true });
  }

  async #catchUp(signal: AbortSignal): Promise<void> {
    await this.#parts.trimming.enforce();
    await this.#expiry.round(false);
    await this.#parts.compaction.catchUp(signal);
  }
}
