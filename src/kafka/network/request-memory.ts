/** Bounds the bytes of the requests that all connections hold. Requests get room in the order in which they ask. */
import { Signal } from '../../base/signal.ts';

export class RequestMemory {
  readonly #maxBytes: number;
  readonly #waiting = new Map<Signal, number>();
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Resolves with false if `signal` aborts first. A request larger than the bound runs alone. */
  async take(bytes: number, signal: AbortSignal): Promise<boolean> {
    if (signal.aborted) return false;
    const turn = new Signal();
    const woken = turn.wait();
    this.#waiting.set(turn, bytes);
    this.#admit();
    if (!this.#waiting.has(turn)) return true;
    const wake = (): void => turn.notify();
    signal.addEventListener('abort', wake);
    await woken;
    signal.removeEventListener('abort', wake);
    if (!this.#waiting.delete(turn)) return true;
    this.#admit();
    return false;
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
    this.#admit();
  }

  #admit(): void {
    for (const [turn, bytes] of this.#waiting) {
      if (this.#bytes > 0 && this.#bytes + bytes > this.#maxBytes) return;
      this.#bytes += bytes;
      this.#waiting.delete(turn);
      turn.notify();
    }
  }
}
