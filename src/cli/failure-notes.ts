/** A shared store waits out failures of its services, which would otherwise look like a command that hangs. */
import type { EventEmitter } from 'node:events';
import { messageOf } from '../base/any-error.ts';
import type { StoreEvents } from '../store/store-events.ts';
import { note } from './output.ts';
import { forShell } from './shell-words.ts';

/** Milliseconds between two notes of one kind. */
const INTERVAL = 60_000;

const CONSEQUENCES = [
  ['flushFailed', 'appends are waiting'],
  ['followFailed', 'followers are waiting'],
  ['compactionFailed', 'compaction failed, and will be tried again'],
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
