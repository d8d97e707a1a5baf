/**
 * Decides when the WAL is flushed and erased for deletion deadlines. Streams share the WAL, so the shortest deadline
 * applies to all of it: a record waits at most a quarter of it for its flush, and another quarter for its erasure.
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
/** Under steady ingest most slots are reused within this time, and so need no erasure. */
const ERASURE_WAIT_MAX = 30_000;
/** How long `catchUp` waits for a flush, which an outage or a busy producer may hold up. */
export const FLUSH_PATIENCE = 5_000;

/** What opening found. */
export interface ErasureStart {
  /** The shortest deadline of any stream. */
  readonly deadline: number | undefined;
  /** The WAL may hold records of a deadline that no stream has any more. */
  readonly isOwed: boolean;
  /** Every lane had a shutdown marker, so no sync has failed. */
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
  /** An erasure in the background has failed, and will be repeated. */
  failed(error: unknown): void;
  /** Makes the slot generations of all lanes due, without waiting. */
  seal(): void;
  flushAll(): Promise<void>;
  /** Resolves when the slot generations that have ended are flushed. */
  drain(): Promise<void>;
}

export class WalErasure {
  readonly #host: ErasureHost;
  readonly #flushed: Map<number, LaneStart>;
  readonly #turns = new Turns();
  /** Never grows: a deadline still holds for what was removed before its stream was deleted or reconfigured. */
  #wait = Infinity;
  #isDue = false;
  /** Recovered slot generations await their flush, and are then erased even without a deadline. */
  #isOwed = false;
  #stopped = false;
  /** Until the first erasure is complete. */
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

  /** Whether flushed blocks await their erasure. */
  get isDue(): boolean {
    return this.#isDue;
  }

  /** A stream has this deadline. */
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

  /** The flush of a slot generation is committed. */
  committed(lane: number, { slotSequence, lastBlock }: SealedSlot): void {
    this.#flushed.set(lane, { slotSequence, blockSequence: lastBlock });
    if (this.#wait === Infinity && !this.#isOwed) return;
    this.#isDue = true;
    this.#eraseLater();
  }

  /** In a store with a deadline, flushes and erases everything acknowledged so far. */
  async catchUp(): Promise<void> {
    if ((this.#wait < Infinity || this.#isOwed) && this.#host.failure() === undefined) {
      // A failed flush stops the writer, which reports it.
      const flushed = this.#host.flushAll().catch(() => undefined);
      await finishesWithin(flushed, FLUSH_PATIENCE, this.#host.timers);
    }
    await this.#erase();
  }

  /** The last erasure, before the WAL worker stops. */
  async close(): Promise<void> {
    const erased = this.#erase();
    this.#stopped = true;
    this.#cancelErasure?.();
    this.#cancelSealing?.();
    await erased;
  }

  /** Records of an earlier opening may be overdue: erases now, and again when the recovered ones are flushed. */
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
      // A failed write has stopped the writer, which reports it. Only a shortage of descriptors passes.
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

/** A writer may stop for reasons that leave the slot files writable. A disk that has failed is left alone. */
function isDiskSound(failure: MillraceError | undefined): boolean {
  const code = failure?.code;
  return code === undefined || code === 'ERR_MILLRACE_DISK_FULL' || code === 'ERR_MILLRACE_UNAVAILABLE';
}
