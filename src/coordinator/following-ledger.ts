/** Follows the manifest of another process, without writing or truncating anything. */
import type { Clock } from '../base/clock.ts';
import { Turns } from '../base/turns.ts';
import type { Sliced } from '../base/slices.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { warn } from '../errors/warnings.ts';
import type { Ledger, Query } from './ledger.ts';
import { loadManifest, readCurrent, type LoadedManifest } from './manifest/manifest.ts';
import type { ManifestPlace } from './manifest/place.ts';
import { StateGate } from './state-gate.ts';
import { checkSpareHeap, fitsTwice } from './state/stream-limit.ts';

export class FollowingLedger implements Ledger {
  readonly #place: ManifestPlace;
  readonly #clock: Clock;
  /** Absent while it makes room for its successor, and after that has failed to load. */
  #loaded: LoadedManifest | undefined;
  #loadFailure: unknown;
  readonly #gate: StateGate = new StateGate();
  #closed = false;
  #hasWarned = false;
  readonly #refreshes = new Turns();
  /** The refresh that has not started yet, shared by the callers that came too late for the one under way. */
  #waiting: Promise<void> | undefined;

  private constructor(place: ManifestPlace, clock: Clock, loaded: LoadedManifest) {
    this.#place = place;
    this.#clock = clock;
    this.#loaded = loaded;
  }

  static async open(place: ManifestPlace, clock: Clock): Promise<FollowingLedger> {
    return new FollowingLedger(place, clock, await loadManifest(place, 'read'));
  }

  async change(): Promise<never> {
    throw new MillraceError(
      'ERR_MILLRACE_READ_ONLY',
      'the store was opened with readOnly: reopen it without that option to write',
    );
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

  /** A load may fail for a reason that passes, so a question that finds no state tries another. */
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
      if (!this.#closed) await this.#follow();
    });
    await this.#waiting;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#refreshes.settled();
    await this.#loaded?.logHandle.close();
  }

  async #follow(): Promise<void> {
    const current = await readCurrent(this.#place);
    if (this.#loaded === undefined || current?.fileNumber !== this.#loaded.fileNumber) return this.#reload();
    const { replay } = this.#loaded;
    try {
      await replay.advance(Infinity, this.#gate);
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_MANIFEST_CORRUPT')) throw error;
      // A block caught half written looks damaged once its successor is there; by now it is whole, or it is damaged.
      await replay.advance(Infinity, this.#gate);
    }
  }

  /** A waiting function keeps its temporary values alive, so `#reload` must not touch the old state itself. */
  #logHandle(): LoadedManifest['logHandle'] | undefined {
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

  /** Reads go on with the old state meanwhile. False when the two would exhaust the heap. */
  async #loadBeside(): Promise<boolean> {
    if (this.#loaded === undefined) return false;
    const { heapBytes } = this.#loaded.state;
    let isTight = !fitsTwice(this.#loaded.state);
    const whileLoading = (): void => (isTight ? checkSpareHeap(heapBytes) : undefined);
    try {
      this.#loaded = await loadManifest({ ...this.#place, whileLoading }, 'read');
      // The state goes on calling as it grows.
      isTight = false;
      return true;
    } catch (error) {
      if (!isTight || !isMillraceError(error, 'ERR_MILLRACE_TOO_MANY_STREAMS')) throw error;
      const message = `reads wait while millrace reloads its manifest, because ${error.message}`;
      if (!this.#hasWarned) warn('MILLRACE_HEAP_LOW', message);
      this.#hasWarned = true;
      return false;
    }
  }

  async #loadInstead(): Promise<void> {
    await this.#gate.shut();
    this.#loaded = undefined;
    try {
      this.#loaded = await loadManifest(this.#place, 'read');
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
