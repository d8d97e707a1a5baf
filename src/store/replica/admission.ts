/** What becomes of the edits of a store with `restoreIfMissing`, as its claim succeeds, fails or is lost. */
import { nameOf } from '../../backup/catalogue.ts';
import { messageOf } from '../../base/any-error.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import { rescueAdvice } from './own-changes.ts';
import type { ReplicaSource } from './source.ts';

/** How long the first edit of an existing store waits for a target that does not answer. */
const CLAIM_PATIENCE = 5_000;

export class Admission {
  /** Why the store has stopped. */
  cause: unknown;
  readonly #source: ReplicaSource;
  readonly #target: ObjectStoreDescriptor;
  /** It has come in the place of another writer, which may be alive, so it takes no edit without the claim. */
  readonly #isNewcomer: boolean;
  #hasFailed: boolean;

  constructor(
    source: ReplicaSource,
    target: ObjectStoreDescriptor,
    { isNewcomer, hasFailed }: { readonly isNewcomer: boolean; readonly hasFailed: boolean },
    claim: () => void,
  ) {
    this.#source = source;
    this.#target = target;
    this.#isNewcomer = isNewcomer;
    this.#hasFailed = hasFailed;
    const { gate, environment } = source;
    gate.onAsked = () => {
      const ends = [environment.timers.hold()];
      if (!isNewcomer) ends.push(environment.timers.after(this.#hasFailed ? 0 : CLAIM_PATIENCE, () => gate.open()));
      void gate.ask().then(() => ends.map((end) => end()));
      claim();
    };
  }

  /** The target has answered. */
  succeeded(): void {
    this.#hasFailed = false;
  }

  /** An attempt has failed. `hasUnsent`: the directory may hold edits that the target lacks. */
  failed(error: unknown, hasUnsent: boolean): void {
    const { gate } = this.#source;
    this.#hasFailed = true;
    const isOvertaken = this.#isNewcomer && !gate.isOpen && isMillraceError(error, 'ERR_MILLRACE_FOREIGN_FILE');
    if (isOvertaken || isMillraceError(error, 'ERR_MILLRACE_NOT_OWNER')) this.#replaced(error, hasUnsent);
    else if (gate.isAsked && !this.#isNewcomer) gate.open();
    else if (!isMillraceError(error) || !error.retryable) this.giveUp(error);
  }

  /** Refuses the edits that wait for the claim, if there are any. */
  giveUp(cause: unknown): void {
    if (!this.#source.gate.isAsked) return;
    const what = `${nameOf(this.#target)} could not be claimed (${messageOf(cause)})`;
    this.#stop(`${what}: writing has stopped; close the store and open it again`, 'unclaimed', cause);
  }

  #replaced(cause: unknown, hasUnsent: boolean): void {
    const { gate, paths } = this.#source;
    const what = `another writer has taken over ${nameOf(this.#target)}: writing has stopped.`;
    // Through an open gate, an append may be on its way to the disk.
    if (hasUnsent || gate.isOpen)
      this.#stop(
        `${what} The last changes here may never have got there: ${rescueAdvice(paths.root)}`,
        'replaced',
        cause,
      );
    else this.#stop(`${what} Nothing is lost: close the store and open it again to catch up`, 'outdated', cause);
  }

  #stop(message: string, replica: 'replaced' | 'outdated' | 'unclaimed', cause: unknown): void {
    const { gate, paths, writer } = this.#source;
    if (gate.refusal !== undefined) return;
    const details = { reason: 'fenced', directory: paths.root, replica };
    const error = new MillraceError('ERR_MILLRACE_WRITE_FAILED', message, { details, cause });
    this.cause = cause;
    gate.refuse(error);
    writer.fail(error);
  }
}
