import { setTimeout as sleepFor } from 'node:timers/promises';
import { MessageChannel } from 'node:worker_threads';
import { beforeExit } from './before-exit.ts';
import { detached } from './detached.ts';
import { clearInterval, clearTimeout, setInterval, setTimeout } from './event-loop.ts';

/** Waiting as an interface, so that simulations drive it. Times are in milliseconds. */
export interface Timers {
  /** Calls `action` once, later; the result cancels that. Keeps no process alive. */
  after(milliseconds: number, action: () => void): () => void;
  /** Calls `action` again and again; the result ends that. Keeps no process alive. */
  every(milliseconds: number, action: () => void): () => void;
  /** A wait that can be aborted ends early then, and keeps no process alive. Never rejects. */
  sleep(milliseconds: number, signal?: AbortSignal): Promise<void>;
  /** Keeps the process alive until the result is called. */
  hold(): () => void;
  /** Calls `action` when the process is about to end by itself, once or each time; the result cancels that. */
  beforeExit?(action: () => void, isRepeated?: boolean): () => void;
}

/** An action runs outside the asynchronous context that set its timer. */
export const systemTimers: Timers = {
  after: (milliseconds, action) => {
    const timer = detached(() => setTimeout(action, milliseconds));
    timer.unref();
    return () => {
      clearTimeout(timer);
    };
  },
  every: (milliseconds, action) => {
    const timer = detached(() => setInterval(action, milliseconds));
    timer.unref();
    return () => {
      clearInterval(timer);
    };
  },
  sleep: async (milliseconds, signal) => {
    const options = signal === undefined ? {} : { ref: false, signal };
    await sleepFor(milliseconds, undefined, options).catch(() => undefined);
  },
  beforeExit,
  hold: () => {
    // Not a timer, which a test may have faked.
    const { port1 } = new MessageChannel();
    port1.ref();
    return () => {
      port1.close();
    };
  },
};
