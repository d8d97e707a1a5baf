import { termsOf } from '../../errors/feed-names.ts';
import { MillraceError } from '../../errors/millrace-error.ts';

export interface OffsetGuard {
  /** The name of the guarded stream. */
  readonly name: string;
  /** Whether the consumer's handler is processing the record at this offset right now. */
  isHandling(offset: number): boolean;
}

/**
 * Keeps other code from storing an offset under the name of a consumer of `millrace/consume` that is running in this
 * process. That includes the consumer's own handler: after a crash, an offset that the handler stored would look like a
 * move by an operator, and a consumer that is moved forward drops its waiting records.
 */
export class OffsetGuards {
  readonly #guards = new Map<string, OffsetGuard>();

  /**
   * Keeps other code from storing the offset `only` under the consumer's name, or any offset if `only` is undefined.
   * `only` is for a handler that has timed out, and may store its record's offset after the consumer has stopped.
   * Returns a function that removes the guard.
   */
  add(streamId: number, reference: string, only: number | undefined, guard: OffsetGuard): () => void {
    const key = keyOf(streamId, reference, only);
    this.#guards.set(key, guard);
    return () => {
      if (this.#guards.get(key) === guard) this.#guards.delete(key);
    };
  }

  /**
   * Returns true if `storeOffset` should do nothing, because the handler is processing that record and only the
   * consumer may store its progress. Throws for any other guarded offset, and returns false for an unguarded one.
   */
  ignores(streamId: number, reference: string, offset: number): boolean {
    if (this.#guards.size === 0) return false;
    const refusal = this.refusal(streamId, reference, offset);
    if (refusal !== undefined) throw refusal;
    return this.#find(streamId, reference, offset).length > 0;
  }

  /** Returns the error that `ignores` would throw, if any. */
  refusal(streamId: number, reference: string, offset: number): MillraceError | undefined {
    const guards = this.#find(streamId, reference, offset);
    if (guards[0] === undefined || guards.some((guard) => guard.isHandling(offset))) return undefined;
    return runningConsumer(guards[0].name, reference, offset);
  }

  #find(streamId: number, reference: string, offset: number): OffsetGuard[] {
    return [undefined, offset].flatMap((only) => this.#guards.get(keyOf(streamId, reference, only)) ?? []);
  }
}

export function runningConsumer(stream: string, reference: string, offset: number): MillraceError {
  const { subject, place } = termsOf(stream);
  const cause = `consumer ${JSON.stringify(reference)} of ${subject} is running and stores its own ${place}`;
  const message = `${cause}, so ${offset} was not stored: stop it first`;
  return new MillraceError('ERR_MILLRACE_CONFLICT', message, { details: { reference } });
}

function keyOf(streamId: number, reference: string, offset: number = -1): string {
  return `${streamId} ${offset} ${reference}`;
}
