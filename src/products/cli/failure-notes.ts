/** A store waits out failures and tries again, which would otherwise look like a command that hangs or succeeds. */
import type { EventEmitter } from 'node:events';
import { messageOf } from '../../base/any-error.ts';
import type { ErrorMessage } from '../../base/channels.ts';
import type { StoreEvents } from '../../index.ts';
import { isRetryable } from '../../internal.ts';
import { note } from './output.ts';
import { forShell } from './shell-words.ts';

/** Milliseconds between two notes of one kind. */
const INTERVAL = 60_000;

const CONSEQUENCES = [
  ['flushFailed', 'appends are waiting'],
  ['followFailed', 'followers are waiting'],
] as const;

export function noteFailures(store: EventEmitter<StoreEvents>, json: boolean): void {
  for (const [event, consequence] of CONSEQUENCES) {
    const listen = (): void => {
      store.once(event, (error: unknown) => {
        note(`${consequence}: ${forShell(messageOf(error))}`, json);
        setTimeout(listen, INTERVAL).unref();
      });
    };
    listen();
  }
}

/** These only read. What keeps them from it also fails the command's own reads. */
const READING_TASKS: readonly string[] = ['refresh', 'settings', 'statistics'];

/** Returns what notes the failures of background tasks. A command that `compacts` ends with a lasting one of a job. */
export function taskNotes(json: boolean, compacts: boolean): (message: ErrorMessage) => void {
  const quiet = new Set(READING_TASKS);
  return ({ where, task, error }) => {
    if (task === undefined || quiet.has(task) || (compacts && where === 'compaction' && !isRetryable(error))) return;
    note(`${task} failed, and will be tried again: ${forShell(messageOf(error))}`, json);
    quiet.add(task);
    setTimeout(() => quiet.delete(task), INTERVAL).unref();
  };
}
