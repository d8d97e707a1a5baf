/**
 * Decides when the WAL is flushed and erased for deletion deadlines. Flushed records stay in a slot's WAL file until
 * the slot is reused, so *erasure* overwrites them with zeros. Streams share the WAL, so the shortest deadline applies
 * to all of it. A record's flush is requested within a quarter of that deadline, and its erasure starts within another
 * quarter after the flush. Each of these two limits is at least a second.
 */
import { type FlushInterval, flushIntervalFor } from '../../append/seal-rule.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import type { Timers } from '../../base/timers.ts';
import { Turns } from '../../base/turns.ts';
import type { FlushedSlot } from '../../coordinator/coordinator.ts';
import type { MillraceError } from '../../errors/millrace-error.ts';
import type { RingGeometry } from '../../ring/geometry.ts';
import type { LaneStart, SealedSlot } from '../../ring/producer.ts';
import { NOTHING_FLUSHED } from '../../wal/lanes.ts';
import type { LaneErasure } from '../../wal/eraser.ts';

const DEADLINE_SHARE = 0.25;
const WAIT_MIN = 1_000;
/**
 * The longest wait from a flush to its erasure, however long the deadline is. Under steady ingest most slots are reused
 * within this time, and so need no erasure.
 */
const ERASURE_WAIT_MAX = 30_000;
/** How long `catchUp` waits for a flush, which an outage or a busy producer may hold up. */
export const FLUSH_PATIENCE = 5_000;

/** What the store found as it opened. */
export interface ErasureStart {
  /** The shortest deadline of any stream. */
  readonly deadline: number | undefined;
  /**
   * Whether the WAL must be erased even if no stream has a deadline now, because it may still hold records of a deleted
   * stream that had one.
   */
  readonly isOwed: boolean;
  /** Whether the previous writer closed every lane cleanly, which proves that no sync of the WAL failed. */
  readonly wasClean: boolean;
  readonly flushed: readonly FlushedSlot[];
}

/** What erasure needs of the writer. */
export interface ErasureHost {
  readonly wal: { erase?(lanes: readonly LaneErasure[]): Promise<void> };
  readonly timers: Timers;
  readonly storeId: Uint8Array;
  readonly flushInterval: FlushInterval;
  /** All lanes that have files. */
  lanes(): readonly { readonly lane: number; readonly geometry: RingGeometry }[];
  failure(): MillraceError | undefined;
  /** Reports that an erasure in the background has failed. It will be repeated. */
  failed(error: unknown): void;
  /** Asks all lanes to seal their open slots, and does not wait for the flushes. */
  seal(): void;
  flushAll(): Promise<void>;
  /** Resolves when all slots that are already sealed have been flushed. */
  drain(): Promise<void>;
}

export class WalErasure {
  readonly #host: ErasureHost;
  readonly #flushed: Map<number, LaneStart>;
  readonly #turns = new Turns();
  /**
   * The longest wait for a flush or an erasure, in milliseconds. It never gets longer, because a deadline still applies
   * to records that were removed before their stream was deleted or reconfigured.
   */
  #wait = Infinity;
  #isDue = false;
  /**
   * Set if the store opened with a deadline or with `ErasureStart.isOwed`, until the records recovered from the WAL are
   * flushed. They are then erased even if no stream has a deadline.
   */
  #isOwed = false;
  #stopped = false;
  /**
   * Whether erasure also overwrites bytes that already read as zeros. After a crash, the first erasure must: a failed
   * sync may have left those zeros only in the page cache.
   */
  #rewrites: boolean;
  #cancelErasure: (() => void) | undefined;
  #cancelSealing: (() => void) | undefined;

  constructor(host: ErasureHost, { deadline, isOwed, wasClean, flushed }: ErasureStart) {
    this.#rewrites = !wasClean;
    this.#host = host;
    this.#flushed = new Map(flushed.map((slot) => [slot.lane, slot]));
    this.noteDeadline(deadline);
    if (isOwed || deadline !== undefined) this.#eraseRecovered();
  }

  /** Whether the WAL may hold flushed records that are waiting to be erased. */
  get isDue(): boolean {
    return this.#isDue;
  }

  /** Takes note of a stream's deletion deadline. If that shortens the wait, an erasure starts at once. */
  noteDeadline(deadline: number | undefined): void {
    const wait = Math.max(WAIT_MIN, Math.floor((deadline ?? Infinity) * DEADLINE_SHARE));
    if (wait >= this.#wait || this.#stopped) return;
    this.#wait = wait;
    const { timers, flushInterval } = this.#host;
    this.#cancelSealing?.();
    const longest = flushIntervalFor(flushInterval, Infinity);
    if (wait < longest) this.#cancelSealing = timers.every(wait, () => this.#host.seal());
    this.#isDue = true;
    this.#eraseInBackground();
  }

  /** Called when the flush of a slot generation is committed. Its records may be erased from then on. */
  committed(lane: number, { slotSequence, lastBlock }: SealedSlot): void {
    this.#flushed.set(lane, { slotSequence, blockSequence: lastBlock });
    if (this.#wait === Infinity && !this.#isOwed) return;
    this.#isDue = true;
    this.#eraseLater();
  }

  /**
   * In a store with a deadline, flushes everything acknowledged so far, waits up to `FLUSH_PATIENCE` for that, and then
   * erases what is flushed.
   */
  async catchUp(): Promise<void> {
    if ((this.#wait < Infinity || this.#isOwed) && this.#host.failure() === undefined) {
      // A failed flush stops the writer, which reports it.
      const flushed = this.#host.flushAll().catch(() => undefined);
      await finishesWithin(flushed, FLUSH_PATIENCE, this.#host.timers);
    }
    await this.#erase();
  }

  /** Runs the last erasure. The writer calls this before it stops the WAL's thread. */
  async close(): Promise<void> {
    const erased = this.#erase();
    this.#stopped = true;
    this.#cancelErasure?.();
    this.#cancelSealing?.();
    await erased;
  }

  /**
   * Erases now, because records that the previous process flushed may be past their deadline. Erases again once the
   * records that were recovered from the WAL at open are flushed.
   */
  #eraseRecovered(): void {
    const ended = (): void => {
      this.#isOwed = false;
      this.#eraseInBackground();
    };
    this.#isOwed = true;
    this.#isDue = true;
    this.#eraseInBackground();
    this.#host.drain().then(ended, ended);
  }

  #eraseLater(): void {
    if (this.#stopped) return;
    this.#cancelErasure ??= this.#host.timers.after(Math.min(this.#wait, ERASURE_WAIT_MAX), () => {
      this.#eraseInBackground();
    });
  }

  #eraseInBackground(): void {
    this.#cancelErasure?.();
    this.#cancelErasure = undefined;
    this.#erase().catch((error: unknown) => {
      // A failed write stops the writer, which reports it. If the writer still runs, the cause was a temporary shortage
      // of file descriptors, so the erasure is tried again.
      if (this.#host.failure() !== undefined) return;
      this.#host.failed(error);
      this.#eraseLater();
    });
  }

  async #erase(): Promise<void> {
    if (this.#stopped) return;
    await this.#turns.take(async () => {
      const { wal, storeId } = this.#host;
      const failure = this.#host.failure();
      if (!this.#isDue || !isDiskSound(failure)) return;
      this.#isDue = false;
      const lanes = this.#host.lanes().map(({ lane, geometry }) => {
        return {
          lane,
          storeId,
          geometry,
          flushed: this.#flushed.get(lane) ?? NOTHING_FLUSHED,
          rewrites: this.#rewrites,
        };
      });
      try {
        await wal.erase?.(lanes);
        this.#rewrites = false;
      } catch (error) {
        this.#isDue = true;
        if (failure === undefined) throw error;
      }
    });
  }
}

/**
 * Whether the WAL's files may still be written. That holds while the writer runs, and after a full disk or an outage
 * has stopped it. After any other failure, erasure leaves the disk alone.
 */
function isDiskSound(failure: MillraceError | undefined): boolean {
  const code = failure?.code;
  return code === undefined || code === 'ERR_MILLRACE_DISK_FULL' || code === 'ERR_MILLRACE_UNAVAILABLE';
}
