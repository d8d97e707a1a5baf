/** A ledger of a private copy of the state. Nothing of it is written anywhere, and its time stands still. */
import { inSlices, type Sliced } from '../base/slices.ts';
import { Turns } from '../base/turns.ts';
import { createStream } from './commands/create-streams.ts';
import { judging, type SlicedCommand } from './commands/decision.ts';
import type { Ledger } from './ledger.ts';
import { applySliced } from './state/apply.ts';
import type { State } from './state/state.ts';

export function scratchLedger(state: State): Ledger {
  const nothing = (): Promise<void> => Promise.resolve();
  const turns = new Turns();
  function* change<Answer>(command: SlicedCommand<Answer>): Sliced<Answer> {
    const { events, answer } = yield* judging(state, command);
    for (const event of events) yield* applySliced(state, event);
    return answer;
  }
  return {
    change: (_, command) => turns.take(() => inSlices(change(command))),
    create: (name, config) => turns.take(() => inSlices(change((state) => createStream(state, name, config)))),
    read: (query) => turns.take(async () => query(state, state.now)),
    scan: (query) => turns.take(() => inSlices(query(state, state.now))),
    refresh: nothing,
    correctClock: nothing,
    close: nothing,
  };
}
