/** How a writer leaves its replica, at `close()` or as its program ends: with a last point, and a closed term. */
import type { Background, Task } from '../../base/background.ts';
import { detached } from '../../base/detached.ts';
import { noteProgress } from '../../base/stall-watch.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { isRetryable, retryIf } from '../../object/retry.ts';
import type { Progress } from './progress.ts';
import { editsOf, type ReplicaSource } from './source.ts';
import type { Target } from './target.ts';
import type { Tenure } from './tenure.ts';

/** Closing gives up on the last point once nothing has arrived for so long. */
const CLOSE_PATIENCE = 10_000;
/** A target may answer reads and refuse writes for ever, so attempts are counted too. */
const ATTEMPTS_MAX = 11;
const RETRY_PAUSE = 1_000;
/** For the note that a term is closed, and for a thread that hangs in a mount, which cannot be ended. */
export const LEAVE_PATIENCE = 2_000;

export interface DepartureParts {
  readonly source: ReplicaSource;
  readonly target: Target;
  readonly tenure: Tenure;
  readonly progress: Progress;
  readonly background: Background;
  readonly task: Task;
  /** A shared word that changes whenever an upload gets on. */
  readonly steps: Int32Array;
  /** Sends a point if one is due. */
  readonly pass: () => Promise<void>;
  /** Ends the wait of the edits at the gate, unless the target is answering. */
  readonly giveUp: () => void;
  /** Ends all uploads, timers and waits for the replica. */
  readonly end: () => void;
}

export class Departure {
  /** The store was closed with edits that the target lacks. */
  wasLeftBehind: boolean = false;
  readonly #parts: DepartureParts;
  #hasSentLast = false;
  /** As the process was last about to end. */
  #editsAtExit: string | undefined;
  #cancelHurry: (() => void) | undefined;

  constructor(parts: DepartureParts) {
    this.#parts = parts;
  }

  /** As closing begins: edits that wait for the term must not hold it up for all of an outage. */
  hurry(): void {
    this.#cancelHurry = this.#parts.background.timers.every(CLOSE_PATIENCE, this.#parts.giveUp);
  }

  /** After the writer has closed, and before upkeep, during which a supervisor may lose its patience. */
  async sendLast(): Promise<void> {
    await this.#settleEdits();
    this.#parts.task.stop();
    this.#hasSentLast = await this.#lastPass();
    if (!this.#hasSentLast) this.#parts.end();
  }

  /** Before the manifest closes. Calls that were under way at `close()` may have made edits since the last point. */
  async sendRest(): Promise<void> {
    const { source, progress, end } = this.#parts;
    await this.#settleEdits();
    this.#cancelHurry?.();
    source.gate.refuse(new MillraceError('ERR_MILLRACE_CLOSED', 'the store was closed'));
    await source.ledger.drained();
    if (this.#hasSentLast && progress.hasUnsentEdits) await this.#lastPass();
    end();
    this.wasLeftBehind = this.#isBehind('was closed');
  }

  /** After the manifest has closed. */
  async close(): Promise<void> {
    const { background, target } = this.#parts;
    await this.#leave();
    await background.finish(() => target.close(), LEAVE_PATIENCE);
  }

  /** The program may go on after all, so this ends nothing. It has work only once for the same edits. */
  async exit(): Promise<void> {
    const edits = editsOf(this.#parts.source);
    if (edits === this.#editsAtExit || this.#parts.task.signal.aborted) return;
    this.#editsAtExit = edits;
    // After a pass that has worked, later edits get another.
    if (!(await this.#lastPass())) this.#isBehind('is left at exit');
    await this.#leave();
  }

  async #settleEdits(): Promise<void> {
    const { ledger, gate } = this.#parts.source;
    await ledger.drained();
    if (gate.isAsked) await gate.ask().then(() => this.#settleEdits());
  }

  /** Returns whether it has succeeded before it stalled. */
  async #lastPass(): Promise<boolean> {
    const { steps, background } = this.#parts;
    let hasWorked = false;
    const last = Promise.allSettled([detached(() => this.#passPatiently()).then(() => (hasWorked = true))]);
    for (let seen = NaN; seen !== Atomics.load(steps, 0);) {
      seen = Atomics.load(steps, 0);
      // This wait has its own limit, so a command that was told to stop allows for it.
      noteProgress();
      await background.finish(() => last, CLOSE_PATIENCE);
    }
    return hasWorked;
  }

  #passPatiently(): Promise<void> {
    const { task, pass, progress, background, steps } = this.#parts;
    let seen = Atomics.load(steps, 0);
    const pause = (): Promise<void> => {
      // A slow target takes long to refuse a request, too.
      if (seen !== Atomics.load(steps, 0)) seen = Atomics.add(steps, 0, 1) + 1;
      return background.timers.sleep(RETRY_PAUSE);
    };
    const mayPass = (error: unknown): boolean => progress.hasUnsentEdits && isRetryable(error);
    return retryIf(mayPass, ATTEMPTS_MAX, () => task.run(pass), pause);
  }

  /** Warns if the target lacks edits. What it lacks of upkeep, the next writer does again. */
  #isBehind(how: string): boolean {
    const { progress, source } = this.#parts;
    if (!progress.hasUnsentEdits) return false;
    warn('MILLRACE_REPLICA_BEHIND', `${source.paths.root} ${how} with changes that its replica lacks`);
    return true;
  }

  async #leave(): Promise<void> {
    const { task, progress, tenure, target, background } = this.#parts;
    await progress.record();
    const leave = async (): Promise<unknown> => progress.hasUnsentEdits || tenure.leave(target);
    if (tenure.isPresent) await background.finish(() => task.turns.take(leave), LEAVE_PATIENCE);
  }
}
