/** What keeps the state and its manifest together: one that writes, and one that follows another process's writing. */
import type { Sliced } from '../base/slices.ts';
import type { StreamConfig } from '../record/stream-config.ts';
import type { Created } from './commands/create-streams.ts';
import type { SlicedCommand } from './commands/decision.ts';
import type { State } from './state/state.ts';

/** A question to the state at a moment; it changes nothing. */
export type Query<Answer> = (state: State, now: number) => Answer;

/** What a command declares about itself. */
export interface Change<Answer = never> {
  /**
   * What becomes of it on a full disk:
   * - `adds`: it could be repeated without end, so it is refused.
   * - `job`: the same, unless a compaction job is running on a loan from the reserve.
   * - `small`: it borrows from the reserve, and once a part of that is used up, only if it `endsRun`.
   * - `frees`: it frees room, or finishes what is under way, so it always borrows.
   */
  readonly cost: 'adds' | 'job' | 'small' | 'frees';
  /** The most that it writes to the log, where that can be much. */
  readonly bytes?: number;
  /** The answer in place of a refusal, if the change can wait for room. */
  readonly postponed?: Answer;
  readonly endsRun?: Query<boolean>;
  /** The segment that it commits. */
  readonly segment?: { readonly bytes: number; readonly runs: number };
  /** More objects may be due for deletion after it. */
  readonly makesGarbage?: boolean;
  /** See `ChangeGate`. */
  readonly isEdit?: boolean;
}

export interface Ledger {
  /** Judges a command, and resolves with its answer once its events are durable. */
  change<Answer>(change: Change<Answer>, command: SlicedCommand<Answer>): Promise<Answer>;
  /** As a `small` change with the command `createStream`. */
  create(name: string, config: StreamConfig): Promise<Created>;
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
