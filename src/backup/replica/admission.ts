/**
 * Works the gate of a store with a replica. It is shut until the store has a term, and again after a quiet
 * interval, in which another writer may have taken this one for gone. The store stops when one has.
 */
import { nameOf } from '../target/catalogue.ts';
import { messageOf } from '../../base/any-error.ts';
import { noteProgress } from '../../base/stall-watch.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { rescueAdvice } from './own-changes.ts';
import type { Progress } from './progress.ts';
import { editsOf, NO_EDITS, type ReplicaSource } from './source.ts';
import type { Standby } from './standby.ts';
import type { Target } from './target.ts';
import type { Tenure } from './tenure.ts';
import { type WaitEvent, type WaitStep, waitStep } from './wait-rule.ts';

export interface AdmissionParts {
  readonly source: ReplicaSource;
  readonly target: Target;
  readonly tenure: Tenure;
  readonly progress: Progress;
  /** It has come in the place of another writer, which may be alive, so its edits wait for the term. */
  readonly isNewcomer: boolean;
  readonly standby: Pick<Standby, 'isSuccessor'>;
  /** As the option. */
  readonly claimTimeout: number | undefined;
  /** Starts an attempt, which opens the gate or calls `failed`. */
  readonly takeTerm: () => void;
  readonly report: (error: unknown) => void;
}

export class Admission {
  /** Why the store has stopped. */
  cause: unknown;
  /** Whether the last attempt has failed. */
  isDown: boolean = false;
  readonly #parts: AdmissionParts;
  #checking: Promise<void> | undefined;
  /** Edits wait for this, whatever their patience. */
  #verdict: Promise<unknown> = Promise.resolve();
  #cancelPatience: (() => void) | undefined;
  /** Since the last call of `giveUp`. */
  #isAnswering = false;

  constructor(parts: AdmissionParts) {
    this.#parts = parts;
    parts.source.gate.onAsked = () => void this.#admit();
    parts.tenure.onRival = (verdict) => {
      parts.source.gate.shut();
      // Also if the target fails meanwhile: its last word was that of the rival.
      this.#verdict = verdict.catch((error: unknown) => this.#replaced(error));
    };
  }

  /** The target has answered a request. */
  answered(): void {
    const step = this.#decide('answer');
    if (step === 'nothing') return;
    this.#isAnswering = true;
    noteProgress();
    this.#take(step);
  }

  /**
   * Once the term has begun: stops the store if it has lost its term. Any other failure is for the next point to meet.
   */
  check(): Promise<void> {
    const { source, tenure, target, report } = this.#parts;
    const look = async (): Promise<void> => {
      if (source.gate.refusal === undefined) await tenure.check(target.unobserved);
    };
    return (this.#checking ??= look()
      .catch((error: unknown) => {
        if (!isMillraceError(error, 'ERR_MILLRACE_NOT_OWNER')) return;
        this.#replaced(error);
        report(error);
      })
      .finally(() => (this.#checking = undefined)));
  }

  /** An attempt has failed. */
  failed(error: unknown): void {
    this.isDown = true;
    const { hasUnsentEdits, point } = this.#parts.progress;
    const isForeign = isMillraceError(error, 'ERR_MILLRACE_FOREIGN_FILE');
    // Another new store was first.
    const isOvertaken = isForeign && !hasUnsentEdits && point === undefined;
    if (isOvertaken || isMillraceError(error, 'ERR_MILLRACE_NOT_OWNER')) this.#replaced(error);
    else if (isForeign && !this.#parts.source.gate.hasOpened) this.#refuse(error);
    else this.#take(this.#decide(isMillraceError(error) && error.retryable ? 'failure' : 'denial'), error);
  }

  /** While the store closes: refuses the edits that would wait long for a target that is not answering. */
  giveUp(cause: unknown): void {
    this.#take(this.#decide('closing'), cause);
    this.#isAnswering = false;
  }

  async #admit(): Promise<void> {
    const { gate, environment } = this.#parts.source;
    const release = environment.timers.hold();
    // The target may be back since the last attempt.
    this.isDown &&= gate.hasOpened;
    this.#take(this.#decide('asked'));
    if (gate.hasOpened) void this.check().then(() => this.#verdict.then(() => gate.open()));
    else this.#parts.takeTerm();
    await gate.ask();
    this.#cancelPatience?.();
    release();
  }

  #decide(event: WaitEvent): WaitStep {
    const { source, isNewcomer, standby, claimTimeout } = this.#parts;
    const state = {
      isAsked: source.gate.isAsked,
      hasOpened: source.gate.hasOpened,
      isNewcomer,
      isSuccessor: standby.isSuccessor,
      claimTimeout,
      isDown: this.isDown,
      isAnswering: this.#isAnswering,
    };
    return waitStep(state, event);
  }

  #take(step: WaitStep, cause: unknown = 'no attempt has succeeded in time'): void {
    if (step === 'goOn') this.#goOn(messageOf(cause));
    else if (step === 'refuse') this.#refuse(cause);
    else if (typeof step === 'number') this.#waitFor(step);
  }

  #waitFor(patience: number): void {
    const { timers } = this.#parts.source.environment;
    const timedOut = (): void => void this.#verdict.then(() => this.#take(this.#decide('timeout')));
    this.#cancelPatience?.();
    if (patience < Infinity) this.#cancelPatience = timers.after(patience, timedOut);
  }

  /** Lets the waiting edits pass without the target's word. */
  #goOn(why: string): void {
    const [{ gate, paths }, { descriptor }] = [this.#parts.source, this.#parts.target];
    if (!gate.hasOpened)
      warn(
        'MILLRACE_REPLICA_UNCLAIMED',
        `${paths.root} takes changes although ${nameOf(descriptor)} could not be claimed (${why}). If another writer ` +
          'has gone on there, they stay on this disk. replica.claimTimeout (--replica-claim-timeout) sets the wait',
      );
    gate.open();
  }

  #refuse(cause: unknown): void {
    const what = `${nameOf(this.#parts.target.descriptor)} could not be claimed (${messageOf(cause)})`;
    this.#stop(`${what}: writing has stopped; close the store and open it again`, 'unclaimed', cause);
  }

  #replaced(cause: unknown): void {
    const { source, target, progress } = this.#parts;
    const what = `another writer has taken over ${nameOf(target.descriptor)}: writing has stopped.`;
    // Producer threads acknowledge records until they hear of the stop.
    const mayHaveUnsent = progress.hasUnsentEdits || source.wal?.producers.isEmpty === false;
    const isOutdated = !progress.hasUnsentEdits && editsOf(source) === NO_EDITS;
    const advice =
      mayHaveUnsent && !isOutdated
        ? `The last changes here may never have got there: ${rescueAdvice(source.paths.root)}`
        : 'Nothing is lost: close the store and open it again to catch up';
    if (source.gate.refusal === undefined) progress.fellBehind();
    this.#stop(`${what} ${advice}`, isOutdated ? 'outdated' : 'replaced', cause);
  }

  #stop(message: string, replica: 'replaced' | 'outdated' | 'unclaimed', cause: unknown): void {
    const { gate, paths, writer } = this.#parts.source;
    if (gate.refusal !== undefined) return;
    const details = { reason: 'fenced', directory: paths.root, replica };
    const error = new MillraceError('ERR_MILLRACE_WRITE_FAILED', message, { details, cause });
    this.cause = cause;
    this.#parts.tenure.onRival = undefined;
    gate.refuse(error);
    writer.fail(error);
  }
}
