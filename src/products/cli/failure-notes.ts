/** A store waits out failures and tries again, which would otherwise look like a command that hangs or succeeds. */
import type { EventEmitter } from 'node:events';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { messageOf } from '../../base/any-error.ts';
import type { ErrorMessage } from '../../base/channels.ts';
import type { StoreEvents } from '../../index.ts';
import { isRetryable } from '../../internal.ts';
import { isMillraceError, type MillraceError } from '../../errors/millrace-error.ts';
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

/** Every command that writes also deletes obsolete objects, beside its work: a failure of that is a note. */
export function noteRemaining(what: string, error: unknown, json: boolean): void {
  note(`${what} remain: ${forShell(messageOf(error))}`, json);
}

function isNotOwner(error: unknown): boolean {
  return isMillraceError(error, 'ERR_MILLRACE_NOT_OWNER');
}

/**
 * For a command that is there to delete: a refusal fails it, and a failure that may pass is left to its next run. That
 * the store is not the owner has been noted.
 */
export function judgeDeletion(what: string, error: MillraceError | undefined, json: boolean): void {
  if (error === undefined || isNotOwner(error)) return;
  if (!error.retryable) throw error;
  noteRemaining(what, error, json);
}

/**
 * Notes that the store is not the owner and, unless the command `judges` it itself, the first failure during `work`:
 * each round of housekeeping would repeat them. Other background failures are noted once a minute.
 */
export async function notingDeletions<T>(json: boolean, work: () => Promise<T>, judges: boolean = false): Promise<T> {
  const noted = { ownership: false, failure: judges };
  const noteTask = taskNotes(json, judges);
  const listen = (message: unknown): void => {
    const { where, error } = message as ErrorMessage;
    if (where !== 'deletion') noteTask(message as ErrorMessage);
    const kind = isNotOwner(error) ? 'ownership' : 'failure';
    if (where !== 'deletion' || noted[kind]) return;
    noted[kind] = true;
    if (kind === 'ownership') note(forShell(messageOf(error)), json);
    else noteRemaining('obsolete objects', error, json);
  };
  subscribe('millrace:error', listen);
  try {
    return await work();
  } finally {
    unsubscribe('millrace:error', listen);
  }
}
