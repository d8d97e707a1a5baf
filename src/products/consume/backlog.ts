/**
 * The unfinished records of a consumer, in one queue for each key. The stored offset passes a record only together with
 * its dead letter, or with the entry that makes it a waiting record. One that is handled before then costs nothing.
 */
import { assert, required } from '../../base/assert.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { MIB } from '../../limits/limits.ts';
import type { Consumer } from './consumer.ts';
import { type DeadLetter, reasonOf } from './dead-letters.ts';
import { bytesOf, decodeCopy, encodeCopy, type Entry, placeOf, queueIdOf } from './format.ts';
import type { QueueState, SourceRecord } from './format.ts';
import type { Journal } from './journal.ts';
import { Loader } from './loading.ts';
import { pushEntry, splitTree } from './trees.ts';

/** How far a consumer reads ahead to find a free key. */
const BYTES_IN_MEMORY: number = 32 * MIB;
/** Milliseconds that a full read-ahead may wait before it makes room for other keys. */
const LONG_WAIT = 1_000;
/** A failure may pass. So many records behind it are copied at once, and the others after so many milliseconds. */
const FIRST_COPIES = 1_000;
const BRIEF_FAILURE = 5_000;

export class Queue implements QueueState {
  readonly id: string;
  trees: number[] = [];
  attempts = 0;
  due: number | false = 0;
  isRunning = false;
  crashes = 0;
  /** Its first record has been failing for a while. */
  isStuck = false;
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
  readonly bytes: number;
  /** The monotonic time at which it was read. */
  readonly since: number;
  /** Absent once it is finished, or if it was removed from the source. */
  record: SourceRecord | undefined;
  /** Once it is a waiting record. */
  stored?: { readonly offset: number; readonly entry: Entry };
  /** If it failed before that. */
  letters?: readonly DeadLetter[] | undefined;
}

interface FailedAttempt {
  readonly record: SourceRecord;
  readonly attempt: number;
  readonly error: unknown;
  readonly time: number;
}

export class Backlog {
  readonly queues: Map<string, Queue>;
  /** The place behind the last record that was added. */
  next = 0;
  /** The last one, until it is saved. */
  failure: FailedAttempt | undefined;
  readonly #loader: Loader;
  readonly #consumer: Consumer;
  readonly #journal: Journal;
  /** The records after the stored offset, finished or not. */
  readonly #recent: Item[] = [];
  /** Of the waiting records in memory, by offset. */
  readonly #entries = new Map<number, Entry>();
  /** Their waiting records leave memory at the next save. */
  #stalled = new Set<Queue>();
  /** The next save takes the offset here. Records that were only read ahead need no entry. */
  #reached = -1;
  /** The unfinished records in memory, oldest first. */
  readonly #held = new Set<Item>();
  #bytes = 0;

  constructor(consumer: Consumer, journal: Journal, queues: Map<string, Queue>) {
    this.#consumer = consumer;
    this.#journal = journal;
    this.#loader = new Loader(consumer);
    this.queues = queues;
  }

  get isFull(): boolean {
    return this.#held.size >= this.#consumer.settings.readAhead || this.#bytes >= BYTES_IN_MEMORY;
  }

  /** Whether a save would free memory. */
  get hasStalled(): boolean {
    return this.#stalled.size > 0 || isCopiedAtOnce(this.#recent[0], 0);
  }

  /** Whether any record lies beyond the stored offset. */
  get hasRecent(): boolean {
    return this.#recent.length > 0;
  }

  /** Whether the records in memory finish slowly. A few large ones get less time. */
  isSlow(now: number): boolean {
    const [oldest] = this.#held;
    return now - (oldest?.since ?? now) >= (LONG_WAIT * this.#held.size) / this.#consumer.settings.readAhead;
  }

  /** Has all records copied whose key keeps failing, so that they outlast retention. */
  findStuck(now: number): void {
    for (const item of this.#recent) {
      item.queue.isStuck ||= item.queue.attempts > 0 && now - item.since >= BRIEF_FAILURE;
      if (item.queue.isStuck) this.#stall(item);
    }
  }

  #stall({ queue, place }: Item): void {
    this.#reached = Math.max(this.#reached, place);
    this.#stalled.add(queue);
  }

  /** Returns the record's queue if nothing is ahead of it there. */
  add(record: SourceRecord, since: number): Queue | undefined {
    const id = queueIdOf(record);
    const known = this.queues.get(id);
    const queue = known ?? new Queue(id);
    const item = { queue, place: placeOf(record), bytes: bytesOf(record), since, record };
    this.queues.set(id, queue);
    queue.items.push(item);
    this.#recent.push(item);
    this.#held.add(item);
    this.#bytes += item.bytes;
    this.next = item.place + 1;
    if (queue.isStuck) this.#stall(item);
    return known === undefined ? queue : undefined;
  }

  /** At the next save, the records in memory go to disk, to make room for those of other keys. */
  spill(): void {
    for (const item of this.#held) this.#stall(item);
  }

  /** The record whose turn it is. */
  first(queue: Queue): Item | Promise<Item> {
    if (queue.trees.length > 0) return this.#firstWaiting(queue);
    const item = required(queue.items[0], 'a queue has a record');
    this.#reached = Math.max(this.#reached, item.place);
    return item;
  }

  async #firstWaiting(queue: Queue): Promise<Item> {
    const stored = await this.#isolate(queue, () => 0);
    if (queue.onDisk === 0) return required(queue.items[0], 'a queue has a record');
    return {
      queue,
      place: stored.entry.place,
      bytes: 0,
      since: 0,
      stored,
      record: await this.#loader.record(stored.entry, queue.due !== 0),
    };
  }

  update(queue: Queue, change: Partial<QueueState>): void {
    if (queue.trees.length > 0) this.#begin(queue);
    Object.assign(queue, change);
    if (change.attempts !== undefined) this.#stalled.add(queue);
  }

  /** Takes what `first` has returned out of its queue. Returns whether more records follow there. */
  finish(item: Item, letters?: readonly DeadLetter[]): boolean {
    const { queue, stored } = item;
    if (stored === undefined) item.letters = letters;
    else {
      this.#begin(queue, letters);
      assert(queue.trees.splice(0, 2)[0] === stored.offset, 'the first record of a queue finishes first');
      this.#journal.removeEntry(stored.offset, stored.entry);
    }
    if (queue.onDisk > 0) queue.onDisk -= 1;
    else this.#release(required(queue.items.shift(), 'a queue has a record'));
    item.record = undefined;
    queue.attempts = queue.due = queue.crashes = 0;
    queue.isRunning = queue.isStuck = false;
    return queue.onDisk + queue.items.length > 0 || !this.queues.delete(queue.id);
  }

  /** Drops the waiting records after `place`. Only before any record is added. */
  async dropAfter(place: number): Promise<void> {
    await sideBySide([...this.queues.values()], async (queue) => {
      for (; queue.onDisk > 0; queue.onDisk -= 1) {
        const { offset, entry } = await this.#isolate(queue, () => queue.trees.length - 2);
        if (entry.place <= place) return;
        this.#begin(queue);
        queue.trees.length -= 2;
        this.#journal.removeEntry(offset, entry);
        if (this.#journal.isBehind) await this.#journal.flush();
      }
      this.queues.delete(queue.id);
    });
  }

  /** Makes all that has happened so far durable. One call at a time. */
  async save(): Promise<void> {
    const [consumer, journal] = [this.#consumer, this.#journal];
    const begun = this.#recent.findLastIndex(({ place }) => place <= this.#reached) + 1;
    let behind = 0;
    while (isCopiedAtOnce(this.#recent[begun + behind], behind)) behind += 1;
    const [passed, stalled, { failure }] = [this.#recent.splice(0, begun + behind), this.#stalled, this];
    [this.#stalled, this.failure] = [new Set(), undefined];
    const copied = await this.#streamsToCopy(failure === undefined ? passed : [...passed, failure]);
    if (failure !== undefined) this.#storeFailure(failure, copied.get(failure.record.stream));
    for (const item of passed) {
      if (item.record !== undefined) this.#store(item, item.record, copied.get(item.record.stream));
      else if (item.letters !== undefined) journal.begin(item.letters);
      journal.summary.offset = item.place;
      if (item.queue.attempts > 0) stalled.add(item.queue);
    }
    await journal.flushAndTrim();
    for (const queue of stalled) {
      const leaving = queue.items.filter(({ stored }) => stored !== undefined);
      for (const item of leaving) this.#release(item);
      queue.onDisk += leaving.length;
      queue.items = queue.items.slice(leaving.length);
      // Without the spare room of an array that has grown.
      queue.trees = queue.trees.slice();
    }
    if (copied.size > 0)
      await consumer.patiently(() => consumer.source.eraseLateCopies(consumer.copies, [...copied.values()]));
  }

  #storeFailure({ record, attempt, error, time }: FailedAttempt, streamId: number | undefined): void {
    const journal = this.#journal;
    const text = streamId === undefined ? undefined : journal.addErrorText(reasonOf(this.#consumer, error), streamId);
    journal.summary.lastError = { offset: placeOf(record), attempt, time, text };
  }

  /** Ids by `record.stream`. No copy may outlive a deletion deadline, so a stream that has one gets none. */
  async #streamsToCopy(items: readonly Pick<Item, 'record'>[]): Promise<Map<string | undefined, number>> {
    const { store, name: sourceName } = this.#consumer.source;
    const names = new Set(items.filter(({ record }) => record !== undefined).map(({ record }) => record?.stream));
    const ids = new Map<string | undefined, number>();
    const lookUp = async (name: string | undefined): Promise<void> => {
      const found = await this.#consumer.patiently(() => store.catalogue.describe(name ?? sourceName));
      if (found !== undefined && found.config.deletionDeadline === undefined) ids.set(name, found.streamId);
    };
    await sideBySide([...names], lookUp, 256);
    return ids;
  }

  #store(item: Item, record: SourceRecord, streamId: number | undefined): void {
    const bytes = encodeCopy({ streamId: streamId ?? 0, record });
    // The record that was read keeps its whole batch in memory.
    item.record = decodeCopy(bytes).record;
    const pieces = streamId === undefined ? [] : this.#journal.addCopy(bytes, streamId);
    this.#begin(item.queue);
    const offset = this.#journal.end;
    const entry = { place: item.place, pieces, subtrees: pushEntry(item.queue.trees, offset) };
    this.#journal.addEntry(entry);
    this.#entries.set(offset, entry);
    item.stored = { offset, entry };
  }

  /** Splits the first or the last tree until it is a single entry. */
  async #isolate(queue: Queue, indexOf: () => number): Promise<NonNullable<Item['stored']>> {
    for (;;) {
      const [offset, size] = queue.trees.slice(indexOf()) as [number, number];
      const entry = this.#entries.get(offset) ?? (await this.#loader.entry(offset, queue.due !== 0 && size === 1));
      if (size === 1) return { offset, entry };
      this.#begin(queue);
      splitTree(queue.trees, indexOf(), required(entry.subtrees, 'a root names its subtrees'));
    }
  }

  #begin(queue: Queue, letters?: readonly DeadLetter[]): void {
    this.#journal.begin(letters);
    this.#journal.setQueue(queue.id, queue);
  }

  #release(item: Item): void {
    const { bytes, stored } = item;
    this.#held.delete(item);
    this.#bytes -= bytes;
    if (stored !== undefined) this.#entries.delete(stored.offset);
  }
}

/** Whether the offset passes a record that has not begun, after so many others. */
function isCopiedAtOnce(item: Item | undefined, others: number): boolean {
  return item !== undefined && item.queue.attempts > 0 && item.queue.onDisk + others < FIRST_COPIES;
}
