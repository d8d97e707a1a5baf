/** The cursors that one connection keeps between its fetches. */
import { onAbort } from '../../../base/abort-listeners.ts';
import type { Stream } from '../../../index.ts';
import type { BrokerContext } from '../api.ts';
import type { Cursor, CursorPlace } from './cursor.ts';

/** Milliseconds without progress after which a cursor is closed, whether it is idle or its read hangs. */
export const CURSOR_LIFETIME = 30_000;

export class KeptCursors {
  readonly #kept = new Map<Stream, { readonly cursor: Cursor; readonly cancel: () => void }>();
  readonly #context: BrokerContext;
  readonly #ending: AbortSignal;

  constructor(context: BrokerContext, ending: AbortSignal) {
    this.#context = context;
    this.#ending = ending;
    onAbort(ending, () => {
      for (const stream of this.#kept.keys()) this.drop(stream);
    });
  }

  /** `undefined` also when the consumer has moved, or the stream was truncated since. */
  take({ stream, offset, range }: CursorPlace): Cursor | undefined {
    const cursor = this.#remove(stream);
    if (cursor?.offset === offset && cursor.epoch === range.epoch) return cursor;
    cursor?.close();
    return undefined;
  }

  keep(stream: Stream, cursor: Cursor): void {
    const { clock, timers } = this.#context;
    const left = Math.ceil(cursor.usedAt + CURSOR_LIFETIME - clock.monotonic());
    this.drop(stream);
    cursor.onLoaded = undefined;
    if (this.#ending.aborted || left <= 0) cursor.close();
    else this.#kept.set(stream, { cursor, cancel: timers.after(left, () => this.drop(stream)) });
  }

  drop(stream: Stream): void {
    this.#remove(stream)?.close();
  }

  #remove(stream: Stream): Cursor | undefined {
    const kept = this.#kept.get(stream);
    this.#kept.delete(stream);
    kept?.cancel();
    return kept?.cursor;
  }
}
