/** The unfinished records of one key. */
import type { DeadLetter } from './dead-letters.ts';
import { DUE, type Entry, type QueueState, type SourceRecord } from './format.ts';

export class Queue implements QueueState {
  readonly id: string;
  trees: number[] = [];
  attempts = 0;
  due: number | false = DUE.now;
  isRunning = false;
  crashes = 0;
  /** The work time since which a handler has held it, or `Infinity`. */
  busySince: number = Infinity;
  /** So many of its first records are not in memory. */
  onDisk = 0;
  /** The records behind those. */
  items: Item[] = [];
  /** Its place in the `Schedule`. */
  turn = 0;

  constructor(id: string) {
    this.id = id;
  }
}

export interface Item {
  readonly queue: Queue;
  readonly place: number;
  /** How many records this run had read before it. */
  readonly index: number;
  readonly bytes: number;
  /** The monotonic time at which it was read. */
  readonly since: number;
  /** The work time since which a later record has been finished, or `Infinity`. */
  overtakenAt: number;
  state: ItemState;
}

/** An entry of the journal, which holds a waiting record's place in its queue. */
export interface StoredEntry {
  readonly offset: number;
  readonly entry: Entry;
}

/**
 * A record begins as `read`, or as `waiting` or `missing` if it is loaded from the journal.
 *
 * | From | To | When |
 * |---|---|---|
 * | `read` | `waiting` | A save takes the stored offset past it. |
 * | `read` | `givenUp` | Its last attempt has failed. The next save writes its dead letters. |
 * | `read` | `finished` | It is handled. |
 * | `waiting`, `missing` | `finished` | Its entry is removed, in one batch with any dead letters. |
 */
export type ItemState =
  | { readonly name: 'read'; readonly record: SourceRecord }
  | { readonly name: 'waiting'; readonly record: SourceRecord; readonly stored: StoredEntry }
  /** A waiting record without a copy, which the source no longer has. */
  | { readonly name: 'missing'; readonly stored: StoredEntry }
  | { readonly name: 'givenUp'; readonly letters: readonly DeadLetter[] }
  | { readonly name: 'finished' };
