import { termsOf } from '../../errors/feed-names.ts';
import { MillraceError } from '../../errors/millrace-error.ts';

export interface OffsetGuard {
  /** Of the guarded stream. */
  readonly name: string;
  /** Whether a handler runs for that record. */
  isHandling(offset: number): boolean;
}

/**
 * The offsets that only a running consumer of `millrace/consume` may store. After a crash, one that its handler has
 * stored would look like an operator's move, which drops waiting records.
 */
export class OffsetGuards {
  readonly #guards = new Map<string, OffsetGuard>();

  /** Guards one offset or all, until the result is called. */
  add(streamId: number, reference: string, only: number | undefined, guard: OffsetGuard): () => void {
    const key = keyOf(streamId, reference, only);
    this.#guards.set(key, guard);
    return () => {
      if (this.#guards.get(key) === guard) this.#guards.delete(key);
    };
  }

  /** True for a record that is being handled, whose progress the consumer stores itself. Throws for a move. */
  ignores(streamId: number, reference: string, offset: number): boolean {
    if (this.#guards.size === 0) return false;
    const refusal = this.refusal(streamId, reference, offset);
    if (refusal !== undefined) throw refusal;
    return this.#find(streamId, reference, offset).length > 0;
  }

  /** What `ignores` would throw. */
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
