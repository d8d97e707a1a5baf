/** A ledger of a private copy of the state. Nothing of it is written anywhere, and its time stands still. */
import type { Command } from './commands/decision.ts';
import type { Ledger, Query } from './ledger.ts';
import { apply } from './state/apply.ts';
import type { State } from './state/state.ts';

export function scratchLedger(state: State): Ledger {
  const nothing = (): Promise<void> => Promise.resolve();
  return {
    change: async <Answer>(command: Command<Answer>): Promise<Answer> => {
      const { events, answer } = command(state);
      for (const event of events) apply(state, event);
      return answer;
    },
    read: async <Answer>(query: Query<Answer>): Promise<Answer> => query(state, state.now),
    refresh: nothing,
    correctClock: nothing,
    close: nothing,
  };
}
