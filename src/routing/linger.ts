/**
 * Decides how long gathered calls wait for further ones. A fast disk ends a write before more than two or three calls
 * have come, and their streams would then get a frame for every few lines. So gathered calls *linger* while calls keep
 * coming, for a few milliseconds at most. A call that overlaps no other never gathers, and so never lingers.
 */
import type { Timers } from '../base/timers.ts';

/** Lingering ends after a step of so many milliseconds in which no call came, or after `STEPS_MAX` steps. */
const STEP = 2;
const STEPS_MAX = 4;
/**
 * With fewer calls than this, a few callers probably all wait for their answers, and lingering only slows them. Some
 * gatherings then do not linger: twice as many after each such result in a row, up to `PAUSE_MAX`.
 */
const CALLS_MIN = 8;
const PAUSE_MAX = 256;

export interface Gathering {
  /** How many calls have joined. */
  readonly calls: number;
  readonly isPlaced: boolean;
}

export class Linger {
  readonly #timers: Timers;
  #nextPause = 0;
  #paused = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Resolves when a gathering that has just begun need not wait for further calls. */
  async over(gathering: Gathering): Promise<void> {
    if (this.#paused > 0) {
      this.#paused -= 1;
      return;
    }
    const release = this.#timers.hold();
    for (let step = 0, calls = 0; step < STEPS_MAX && gathering.calls > calls && !gathering.isPlaced; step += 1) {
      calls = gathering.calls;
      await new Promise<void>((resolve) => this.#timers.after(STEP, resolve));
    }
    release();
    if (gathering.calls >= CALLS_MIN) this.#nextPause = 0;
    else if (!gathering.isPlaced) {
      this.#paused = this.#nextPause;
      this.#nextPause = Math.min(2 * this.#nextPause || 1, PAUSE_MAX);
    }
  }
}
