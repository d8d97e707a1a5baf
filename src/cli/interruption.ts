/** Ctrl-C and SIGTERM end every command: at once, or after a limited time in which it finishes in order. */
import { constants } from 'node:os';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** What shells report for a process that a signal ended. */
const SIGNAL_EXIT_BASE = 128;
/** Milliseconds to finish in. An object store, a server or a reader of the output may never answer. */
const GRACE_DEFAULT = 30_000;

/** Calls of `interruptible` that are running. */
let listening = 0;

/**
 * The first process of a container is not ended by signals that it does not handle. Others are left to the system,
 * which also ends them in the middle of a blocking call. Call once, before any command.
 */
export function endOnSignals(): void {
  if (process.pid !== 1) return;
  for (const name of SIGNALS) {
    process.on(name, () => {
      if (listening === 0) endBy(name);
    });
  }
}

/**
 * Runs `work` with a signal that is aborted, with the name of the signal as its reason, when the user asks to stop. The
 * process is ended by a second signal, or if it is still there after `grace` milliseconds.
 */
export async function interruptible<T>(
  work: (signal: AbortSignal) => Promise<T>,
  grace: number = GRACE_DEFAULT,
): Promise<T> {
  const controller = new AbortController();
  const interrupt = (name: NodeJS.Signals): void => {
    if (controller.signal.aborted) endBy(name);
    setTimeout(endBy, grace, name).unref();
    controller.abort(name);
  };
  for (const name of SIGNALS) process.on(name, interrupt);
  listening += 1;
  try {
    return await work(controller.signal);
  } finally {
    listening -= 1;
    for (const name of SIGNALS) process.off(name, interrupt);
  }
}

function endBy(name: NodeJS.Signals): never {
  process.exit(SIGNAL_EXIT_BASE + constants.signals[name]);
}
