/**
 * Keeps the calls that change a stream in the order in which they were made. Most take effect before they return. One
 * that cannot, such as a truncation, holds its stream, and later calls on that stream wait here.
 */
import { onAbort } from '../base/abort-listeners.ts';
import { Signal } from '../base/signal.ts';
import { aborted } from '../errors/aborted.ts';
import type { RecordInput } from '../record/record-input.ts';
import { snapshotBytes } from '../record/record-snapshot.ts';

/** About what the promises and closures of a waiting call take. */
const CALL_BYTES = 512;

/** What a waiting call keeps, and what withdraws it. */
export interface Postponed {
  readonly records?: readonly RecordInput[];
  readonly signal?: AbortSignal | undefined;
}

export class CallOrder {
  /** By stream: resolves when the last call that holds it, or waits for it, is through. */
  readonly #last = new Map<object, Promise<void>>();
  /** The holds that the call takes which is being resumed. */
  #resumed: Promise<void>[] | undefined;
  #bytes = 0;

  /** Of the calls that wait. */
  get bytes(): number {
    return this.#bytes;
  }

  get isIdle(): boolean {
    return this.#last.size === 0;
  }

  /** Whether the running code belongs to a call that has waited: it was made before whatever came meanwhile. */
  get isResuming(): boolean {
    return this.#resumed !== undefined;
  }

  /** Whether a call on the stream has to be postponed. */
  isHeld(stream: object): boolean {
    return this.#last.size > 0 && this.#resumed === undefined && this.#last.has(stream);
  }

  /** Later calls on the stream wait until the returned function is called. The stream must not be held. */
  hold(stream: object): () => void {
    const released = new Signal();
    if (this.#resumed === undefined) this.#follow([stream], released.wait());
    else this.#resumed.push(released.wait());
    return () => released.notify();
  }

  /** Makes the call at once, or after the earlier ones if one of its streams is held. It must run no user code. */
  run<T>(streams: readonly object[], call: () => Promise<T>, { records = [], signal }: Postponed = {}): Promise<T> {
    if (!streams.some((stream) => this.isHeld(stream))) return call();
    const bytes = records.reduce<number>((sum, record) => sum + snapshotBytes(record), CALL_BYTES);
    return this.#postpone(streams, call, bytes, signal);
  }

  /** Holds the stream until `ready` resolves, and then makes the call. */
  async after<Ready, T>(stream: object, ready: Ready | Promise<Ready>, call: (value: Ready) => Promise<T>): Promise<T> {
    const release = this.hold(stream);
    try {
      // Not awaited: the call has taken effect when it returns.
      return call(await ready);
    } finally {
      release();
    }
  }

  /** Resolves when the calls made so far have taken effect. */
  async settled(): Promise<void> {
    await Promise.all(this.#last.values());
  }

  #postpone<T>(
    streams: readonly object[],
    call: (() => Promise<T>) | undefined,
    bytes: number,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    this.#bytes += bytes;
    return new Promise<T>((resolve, reject) => {
      const take = (): typeof call => {
        const taken = call;
        call = undefined;
        if (taken !== undefined) this.#bytes -= bytes;
        return taken;
      };
      const forget = signal && onAbort(signal, () => take() && reject(aborted(signal)));
      const resume = async (): Promise<void> => {
        forget?.();
        const holds: Promise<void>[] = (this.#resumed = []);
        try {
          take()?.().then(resolve, reject);
        } catch (error) {
          reject(error);
        } finally {
          this.#resumed = undefined;
        }
        await Promise.all(holds);
      };
      this.#follow(streams, Promise.all(streams.flatMap((stream) => this.#last.get(stream) ?? [])).then(resume));
    });
  }

  #follow(streams: readonly object[], turn: Promise<void>): void {
    for (const stream of streams) this.#last.set(stream, turn);
    void turn.then(() => {
      for (const stream of streams) if (this.#last.get(stream) === turn) this.#last.delete(stream);
    });
  }
}
