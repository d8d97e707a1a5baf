/** Ctrl-C and SIGTERM end every command: at once, or in order for as long as it makes progress. */
import { constants } from 'node:os';
import { systemClock } from '../../base/clock.ts';
import { LOOK_INTERVAL, noteProgress, StallWatch } from '../../base/stall-watch.ts';
import { isOutcomeAwaited } from '../command/awaited-outcomes.ts';
import { unwrittenBytes } from './output.ts';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** What shells report for a process that a signal ended. */
const SIGNAL_EXIT_BASE = 128;
/** `npx` forwards a Ctrl-C that the terminal has sent to this process too, within so many milliseconds. */
const ECHO_TIME = 250;

/** Calls of `interruptible` that are running. */
let listening = 0;
const anyInterruption = new AbortController();
/** Fires with the first signal of any such call. */
export const interrupted: AbortSignal = anyInterruption.signal;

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
 * process is ended by a second signal, or when it stalls after the first.
 */
export async function interruptible<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const controller = new AbortController();
  let echoesUntil = -Infinity;
  const interrupt = (name: NodeJS.Signals): void => {
    if (name === 'SIGINT' && systemClock.monotonic() < echoesUntil) return;
    if (controller.signal.aborted) endBy(name);
    if (name === 'SIGINT' && 'npm_command' in process.env) echoesUntil = systemClock.monotonic() + ECHO_TIME;
    endWhenStalled(name);
    controller.abort(name);
    anyInterruption.abort(name);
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

/** Calls `cleanup` when `work` ends, or the process does. A signal or a closed terminal ends that at once. */
export async function withCleanup<T>(cleanup: () => void, work: () => Promise<T>): Promise<T> {
  const names = [...SIGNALS, 'SIGHUP'] as const;
  process.on('exit', cleanup);
  for (const name of names) process.on(name, endBy);
  try {
    return await work();
  } finally {
    cleanup();
    for (const name of names) process.off(name, endBy);
    process.off('exit', cleanup);
  }
}

/** An object store, a server or a reader of the output may never answer. This lasts until the process ends. */
function endWhenStalled(name: NodeJS.Signals): void {
  const watch = new StallWatch();
  let unwritten = unwrittenBytes();
  setInterval(() => {
    if (isOutcomeAwaited() || unwrittenBytes() !== unwritten) noteProgress();
    unwritten = unwrittenBytes();
    watch.look();
    if (watch.isStalled) endBy(name);
  }, LOOK_INTERVAL).unref();
}

function endBy(name: NodeJS.Signals): never {
  process.exit(SIGNAL_EXIT_BASE + constants.signals[name]);
}
