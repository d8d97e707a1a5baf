/** What keeps the state and its manifest together: one that writes, and one that follows another process's writing. */
import type { Sliced } from '../base/slices.ts';
import type { SlicedCommand } from './commands/decision.ts';
import type { State } from './state/state.ts';

/** A question to the state at a moment; it changes nothing. */
export type Query<Answer> = (state: State, now: number) => Answer;

export interface Ledger {
  /** Judges a command, and resolves with its answer once its events are durable. `isEdit`: see `ChangeGate`. */
  change<Answer>(command: SlicedCommand<Answer>, isEdit?: boolean): Promise<Answer>;
  /** Answers from durable state only. */
  read<Answer>(query: Query<Answer>): Promise<Answer>;
  /** As `read`, for a question whose work grows with the store. Changes wait until it is answered. */
  scan<Answer>(query: Query<Sliced<Answer>>): Promise<Answer>;
  /** Catches up with what others wrote before the call. */
  refresh(): Promise<void>;
  /** As the coordinator's. */
  correctClock(): Promise<void>;
  close(): Promise<void>;
}
