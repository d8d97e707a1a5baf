/**
 * Finds the record that ends the process, without a write before every attempt. After each crash, fewer attempts may
 * begin between two saves, until each is saved before it begins. A record that keeps running at crashes then runs
 * alone, and only a crash at that time counts as its failure.
 */
import { backoff } from '../../base/backoff.ts';
import type { QueueState, Summary } from './format.ts';
import { TIMER_MAX } from './options.ts';

/** By level. A level lasts for as many first attempts as the one before it may have left unsaved. */
const UNSAVED_ATTEMPTS: readonly number[] = [4_096, 256, 16, 0];
const TOP_LEVEL: number = UNSAVED_ATTEMPTS.length - 1;
const CRASHES_OF_A_SUSPECT = 2;

export function isSuspect({ crashes }: QueueState): boolean {
  return crashes >= CRASHES_OF_A_SUSPECT;
}

export function crashError(): Error {
  return new Error('the process ended while this record was handled');
}

export function levelAfterCrash(level: number): number {
  return Math.min(TOP_LEVEL, level + 1);
}

/** Milliseconds that a suspect waits for the other handlers to end, and that the other keys then wait for it. */
export function timeAlone({ crashes }: QueueState): number {
  return backoff(2 * (crashes - CRASHES_OF_A_SUSPECT), 10_000, TIMER_MAX);
}

/** For a record that was running at a crash at that level, but not as the only suspect. */
export function suspected({ crashes }: QueueState, level: number): Partial<QueueState> {
  return { crashes: Math.max(crashes + 1, level === TOP_LEVEL ? CRASHES_OF_A_SUSPECT : 0) };
}

export class Caution {
  readonly #summary: Summary;
  #begun = 0;

  constructor(summary: Summary) {
    this.#summary = summary;
  }

  /** How many attempts may begin between two saves. At 0, each is saved before it begins. */
  get attemptsMax(): number {
    return UNSAVED_ATTEMPTS[this.#summary.caution] ?? 0;
  }

  countAttempt(queue: QueueState): void {
    const level = this.#summary.caution;
    if (queue.crashes + queue.attempts === 0 && (this.#begun += 1) > (UNSAVED_ATTEMPTS[level - 1] ?? Infinity)) {
      this.#summary.caution -= 1;
      this.#begun = 0;
    }
  }
}
