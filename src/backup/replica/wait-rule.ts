/**
 * The rule for edits that wait for a replica's target. It is pure, and `Admission` applies it.
 * `docs/guides/backup.md#the-first-change` describes its effects.
 */

/** Milliseconds that an edit waits for a target that does not answer: for the term, and after a quiet interval. */
const PATIENCE = 5_000;

export interface WaitState {
  /** Whether any edit waits. */
  readonly isAsked: boolean;
  /** Whether the store has taken edits before. They then wait only for a check that nobody has replaced it. */
  readonly hasOpened: boolean;
  /** Whether the store has come in the place of another writer, which may be alive. */
  readonly isNewcomer: boolean;
  /** Whether that writer has closed its store, and no other standby is open. */
  readonly isSuccessor: boolean;
  /** As the option. */
  readonly claimTimeout: number | undefined;
  /** Whether the last attempt has failed. */
  readonly isDown: boolean;
  /** Whether an answer has counted since the last `closing` event. */
  readonly isAnswering: boolean;
}

export type WaitEvent =
  /** The first edit has begun to wait. */
  | 'asked'
  /** The target has answered one request. */
  | 'answer'
  /** An attempt has failed, and another may succeed. */
  | 'failure'
  /** An attempt has failed in a way that needs an operator, as when the target denies access. */
  | 'denial'
  /** The time of the last step has passed. */
  | 'timeout'
  /** `close()` has waited for another 10 s. */
  | 'closing';

/**
 * A number starts the wait anew, for so many milliseconds. `goOn` lets the edits pass without the target's word, and
 * `refuse` stops the store. `nothing` leaves the wait as it is.
 */
export type WaitStep = number | 'goOn' | 'refuse' | 'nothing';

/** What an event means for the waiting edits. */
export function waitStep(state: WaitState, event: WaitEvent): WaitStep {
  if (!state.isAsked) return 'nothing';
  const patience = patienceOf(state);
  switch (event) {
    case 'asked':
      return patience;
    case 'answer':
      // A target that answers reads and refuses writes would otherwise hold the edits for ever.
      if (state.hasOpened || state.isDown) return 'nothing';
      // A slow target may yet say that this directory is behind.
      return patience;
    case 'failure':
    case 'denial':
      if (patience === 0) return 'goOn';
      // An endless wait is pointless if no attempt can succeed.
      return event === 'denial' && patience === Infinity ? 'refuse' : 'nothing';
    case 'timeout':
      // A successor may have seen another instance since its wait began.
      return patience === Infinity ? 'nothing' : 'goOn';
    case 'closing':
      if (state.hasOpened) return 'goOn';
      // A short wait ends by itself, and a target that is answering may still grant the term.
      return patience > PATIENCE && (state.isDown || !state.isAnswering) ? 'refuse' : 'nothing';
  }
}

/** How long the edits wait if no answer comes. */
function patienceOf({ hasOpened, isNewcomer, isSuccessor, claimTimeout, isDown }: WaitState): number {
  if (hasOpened) return isDown ? 0 : PATIENCE;
  if (isNewcomer && !isSuccessor) return Infinity;
  return claimTimeout ?? (isDown ? 0 : PATIENCE);
}
