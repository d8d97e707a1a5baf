/**
 * Appends to a stream that retention may delete while the input is quiet. A pipe cannot be read again, so the batches
 * that were refused go to a new stream. They are sent in rounds, so that no later one overtakes them.
 */
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { GroupSplit } from '../../internal.ts';
import type { AppendTarget, Records } from '../lines/bounded-appender.ts';

interface Batch {
  readonly records: Records;
  readonly splits: GroupSplit[] | undefined;
  resolve(firstOffset: number): void;
  reject(error: unknown): void;
}

export class RenewingTarget implements AppendTarget {
  #target: AppendTarget;
  readonly #renew: () => Promise<AppendTarget>;
  readonly #queue: Batch[] = [];
  #failure: { readonly error: unknown } | undefined;

  constructor(target: AppendTarget, renew: () => Promise<AppendTarget>) {
    this.#target = target;
    this.#renew = renew;
  }

  appendOrThrow(given: Records, splits?: GroupSplit[]): Promise<number> {
    if (this.#failure !== undefined) throw this.#failure.error;
    const records = given.kept();
    return new Promise((resolve, reject) => {
      if (this.#queue.push({ records, splits, resolve, reject }) === 1) void this.#drain();
    });
  }

  async #drain(): Promise<void> {
    let retried: Batch | undefined;
    try {
      while (this.#queue.length > 0) {
        for (const result of await this.#sendAll()) {
          if (result.status === 'fulfilled') {
            this.#queue.shift()?.resolve(result.value);
            continue;
          }
          const error: unknown = result.reason;
          if (retried === this.#queue[0] || !isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) throw error;
          [retried] = this.#queue;
          this.#target = await this.#renew();
          break;
        }
      }
    } catch (error) {
      this.#failure = { error };
      for (const batch of this.#queue.splice(0)) batch.reject(error);
    }
  }

  /** Nothing is sent behind a batch that is refused at once. */
  async #sendAll(): Promise<PromiseSettledResult<number>[]> {
    const sent: Promise<number>[] = [];
    try {
      for (const { records, splits } of this.#queue) {
        splits?.splice(0);
        sent.push(this.#target.appendOrThrow(records, splits));
      }
    } catch (reason) {
      return [...(await Promise.allSettled(sent)), { status: 'rejected', reason }];
    }
    return Promise.allSettled(sent);
  }
}
