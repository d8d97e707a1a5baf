/** Bounds the memory of all batches from their decoding until they are durable. Batches enter in order of arrival. */
import { onAbort } from '../../base/abort-listeners.ts';
import { KafkaError } from '../errors.ts';

export class AppendBudget {
  readonly #waiting = new Set<() => void>();
  /** A batch of any size enters while this is positive. */
  #freeBytes: number;

  constructor(bytes: number) {
    this.#freeBytes = bytes;
  }

  /** Takes `bytes` as soon as there is room. `signal` ends a wait, with nothing taken. */
  async enter(bytes: number, signal?: AbortSignal): Promise<void> {
    if (this.#freeBytes > 0) this.#freeBytes -= bytes;
    else if (signal?.aborted === true || !(await this.#wait(bytes, signal))) {
      throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the connection ended while the batch waited for room');
    }
  }

  /** Takes more without waiting, or gives back if `bytes` is negative. */
  adjust(bytes: number): void {
    this.#freeBytes -= bytes;
    for (const admit of this.#waiting) {
      if (this.#freeBytes <= 0) return;
      this.#waiting.delete(admit);
      admit();
    }
  }

  #wait(bytes: number, signal: AbortSignal | undefined): Promise<boolean> {
    return new Promise((resolve) => {
      const admit = (): void => {
        forget?.();
        this.#freeBytes -= bytes;
        resolve(true);
      };
      const leave = (): void => {
        this.#waiting.delete(admit);
        resolve(false);
      };
      const forget = signal && onAbort(signal, leave);
      this.#waiting.add(admit);
    });
  }
}
