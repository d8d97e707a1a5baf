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
  /** Absent once it is finished, or if it was removed from the source. */
  record: SourceRecord | undefined;
  /** Once it is a waiting record. */
  stored: { readonly offset: number; readonly entry: Entry } | undefined;
  /** If it failed before that. */
  letters?: readonly DeadLetter[] | undefined;
}
