/** The rules for when a running consumer saves its progress. They are pure, and `Saver` applies them. */
import { MIB } from '../../limits/limits.ts';

/** Milliseconds from a change to its save. */
export const SAVE_INTERVAL = 50;
const UNSAVED_LETTER_BYTES: number = 8 * MIB;

export type SaveReason = 'change' | 'slow' | 'start' | 'stall' | 'attempts' | 'letters' | 'culprit' | 'room' | 'stop';

/**
 * When the question is asked: as a `timer` fires, before more `work` is taken on, before an `attempt` calls the
 * handler, after a suspect has run `alone`, when a key is `heldUp` by the full read-ahead, and once a `stop` has ended
 * all handlers. Except for the timer, what follows waits for the save.
 */
export type Moment = 'timer' | 'work' | 'attempt' | 'alone' | 'heldUp' | 'stop';

/** What has happened since the last save. */
export interface SaveFacts {
  readonly hasChanged: boolean;
  /** Milliseconds until `copyReason` calls another record slow, or `Infinity`. */
  readonly untilSlow: number;
  /** Whether the start has yet to be saved. One without work writes nothing. */
  readonly isStartUnsaved: boolean;
  /** Of the event loop, in a shared store. */
  readonly stalls: number;
  readonly attempts: number;
  /** See `Caution`. At 0, each attempt is saved before it begins. */
  readonly attemptsMax: number;
  readonly letterBytes: number;
  /** Whether the record of the attempt has been running at several crashes. */
  readonly isSuspect: boolean;
}

export function saveReason(moment: Moment, facts: SaveFacts): SaveReason | undefined {
  switch (moment) {
    case 'timer':
      if (facts.hasChanged) return 'change';
      return facts.untilSlow <= 0 ? 'slow' : undefined;
    case 'work':
      // Otherwise a crash in the first attempt would not show.
      if (facts.isStartUnsaved) return 'start';
      // Another process may have taken over meanwhile, which the save finds out.
      if (facts.stalls > 0) return 'stall';
      // These two bound what a crash repeats, and what an outage keeps in memory.
      if (facts.attemptsMax > 0 && facts.attempts >= facts.attemptsMax) return 'attempts';
      return facts.letterBytes >= UNSAVED_LETTER_BYTES ? 'letters' : undefined;
    case 'attempt':
      // If it ends the process, the state must show that it was running.
      return facts.attemptsMax === 0 || facts.isSuspect ? 'culprit' : undefined;
    case 'alone':
      // Otherwise it would get the blame for the next crash.
      return 'culprit';
    case 'heldUp':
      return 'room';
    default:
      return 'stop';
  }
}
