/**
 * The unfinished records of a consumer, in one queue for each key. The stored offset passes a record only together with
 * its dead letter, or with the entry that makes it a waiting record. One that is handled before then costs nothing.
 */
import { assert, required } from '../../base/assert.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { MIB } from '../../limits/limits.ts';
import type { Consumer } from './consumer.ts';
import { Copier, type FailedAttempt } from './copier.ts';
import {
  copyReason,
  leavesMemory,
  looksBehindReadAhead,
  type RecordFacts,
  type Situation,
  SLOW_AFTER,
} from './copy-rule.ts';
import type { DeadLetter } from './dead-letters.ts';
import { encodeSpans, extend, outside, type Span, within } from './finished.ts';
import { bytesOf, DUE, placeOf, queueIdOf, type QueueState, type SourceRecord, type Summary } from './format.ts';
import type { Journal } from './journal.ts';
import { Loader } from './loading.ts';
import { type Item, type ItemState, Queue, type StoredEntry } from './queue.ts';
import { splitTree } from './trees.ts';

/** How far a consumer reads ahead to find a free key. */
const BYTES_IN_MEMORY: number = 32 * MIB;

const FINISHED: ItemState = { name: 'finished' };

type Progress = Pick<Summary, 'offset' | 'finished'>;

/** What a save does. */
interface Plan {
  /** How many of the recent records the offset passes. */
  readonly passed: number;
  /** Their waiting records leave memory. */
  readonly stalled: ReadonlySet<Queue>;
  readonly progress: Progress;
}

export class Backlog {
  readonly queues: Map<string, Queue>;
  /** The place behind the last record that was added, or that the filter has passed over. */
  next = 0;
  /** How many records this run has added. */
  added = 0;
  /** The last one, until it is saved. */
  failure: FailedAttempt | undefined;
  readonly #loader: Loader;
  readonly #copier: Copier;
  readonly #consumer: Consumer;
  readonly #journal: Journal;
  /** The records after the stored offset: `read` and `givenUp` ones, and `finished` ones until they are dropped. */
  #recent: Item[] = [];
  /** Records that have finished since the last ones were dropped. */
  #finished = 0;
  /** So many at their end lie behind the last finished record. */
  #notOvertaken = 0;
  /** What earlier runs have finished, and this one has yet to read past. */
  #inherited: Span[] = [];
  #inheritedRecords = 0;
  /** The work time at which the first record that the last save has left in memory becomes slow. */
  #slowAt = Infinity;
  #holdsUpKey = false;
  /** The `read` and `waiting` records in memory, oldest first. Each is also among the items of its queue. */
  readonly #held = new Set<Item>();
  #bytes = 0;

  constructor(consumer: Consumer, journal: Journal, queues: Map<string, Queue>) {
    this.#consumer = consumer;
    this.#journal = journal;
    this.#loader = new Loader(consumer);
    this.#copier = new Copier(consumer, journal);
    this.queues = queues;
  }

  /** Goes on after the stored offset, beyond which these places are finished. */
  resume(finished: Span[]): void {
    this.next = this.#journal.summary.offset + 1;
    this.#inherited = finished;
    this.#inheritedRecords = this.#journal.summary.finished?.records ?? 0;
    Object.assign(this.#journal.summary, this.#progressAfter(0));
    // After a trim, finished records may be the first ones. The offset has then passed them.
    this.next = this.#journal.summary.offset + 1;
  }

  /** For the gaps that the reader finds. */
  readonly skipped = (from: number, to: number): void => {
    for (const gap of this.unfinishedIn(from, to)) this.#consumer.skipped(...gap);
  };

  /** Of places that this run has yet to read. */
  unfinishedIn(from: number, to: number): Span[] {
    return outside(this.#inherited, from, to);
  }

  /** Whether records that an earlier run has left overtaken have yet to be read. */
  get hasUnreadOvertaken(): boolean {
    return this.next < (this.#inherited.at(-1)?.[0] ?? 0);
  }

  get isFull(): boolean {
    return this.#held.size >= this.#consumer.settings.readAhead || this.#bytes >= BYTES_IN_MEMORY;
  }

  /** Whether the records in memory finish slowly, and would stay there. */
  get isSlow(): boolean {
    const [oldest] = this.#held;
    if (oldest === undefined || leavesMemory(copyReason(factsOf(oldest, false), this.#situation(0)))) return false;
    const { source, settings } = this.#consumer;
    return looksBehindReadAhead(source.clock.monotonic() - oldest.since, this.#held.size / settings.readAhead);
  }

  /** Milliseconds of work time after which a save would copy more than the last one, even if nothing happens. */
  get untilSlow(): number {
    return this.#slowAt - this.#consumer.workTime.now();
  }

  #situation(spareSummaryBytes: number): Situation {
    const { workTime, suspected } = this.#consumer;
    const seeksCulprit = this.#journal.summary.caution > 0 || suspected.size > 0;
    return { now: workTime.now(), holdsUpKey: this.#holdsUpKey, spareSummaryBytes, seeksCulprit };
  }

  /** Returns the record's queue if nothing is ahead of it there. */
  add(record: SourceRecord, since: number): Queue | undefined {
    const place = placeOf(record);
    const index = this.added++;
    this.next = place + 1;
    while ((this.#inherited[0]?.[1] ?? Infinity) <= place) this.#inherited.shift();
    if ((this.#inherited[0]?.[0] ?? Infinity) <= place) return void (this.#inheritedRecords -= 1);
    const id = queueIdOf(record);
    const known = this.queues.get(id);
    const queue = known ?? new Queue(id);
    const state: ItemState = { name: 'read', record };
    const item = { queue, place, index, bytes: bytesOf(record), since, overtakenAt: Infinity, state };
    if (this.#inherited.length > 0) item.overtakenAt = this.#consumer.workTime.now();
    else this.#notOvertaken += 1;
    this.queues.set(id, queue);
    queue.items.push(item);
    this.#recent.push(item);
    this.#held.add(item);
    this.#bytes += item.bytes;
    return known === undefined ? queue : undefined;
  }

  /** At the next save, the records in memory go to disk, to make room for those of other keys. */
  spill(): void {
    this.#holdsUpKey = true;
  }

  /** The record whose turn it is. */
  first(queue: Queue): Item | Promise<Item> {
    return queue.trees.length > 0 ? this.#firstWaiting(queue) : required(queue.items[0], 'a queue has a record');
  }

  async #firstWaiting(queue: Queue): Promise<Item> {
    const stored = await this.#isolate(queue, () => 0);
    if (queue.onDisk === 0) return required(queue.items[0], 'a queue has a record');
    const { entry } = stored;
    const isAlone = queue.due !== DUE.now;
    const record =
      (isAlone ? undefined : this.#loader.keptRecord(entry)) ?? (await this.#loader.record(entry, isAlone));
    const state: ItemState = record === undefined ? { name: 'missing', stored } : { name: 'waiting', record, stored };
    return { queue, place: entry.place, index: 0, bytes: 0, since: 0, overtakenAt: Infinity, state };
  }

  update(queue: Queue, change: Partial<QueueState>): void {
    if (queue.trees.length > 0) this.#begin(queue);
    Object.assign(queue, change);
  }

  /** Takes what `first` has returned out of its queue. Returns whether more records follow there. */
  finish(item: Item, letters?: readonly DeadLetter[]): boolean {
    const { queue, state } = item;
    this.#overtake(item.place);
    if (state.name === 'waiting' || state.name === 'missing') {
      const { stored } = state;
      this.#begin(queue, letters);
      assert(queue.trees.splice(0, 2)[0] === stored.offset, 'the first record of a queue finishes first');
      this.#journal.removeEntry(stored.offset, stored.entry);
    }
    if (queue.onDisk > 0) queue.onDisk -= 1;
    else this.#release(required(queue.items.shift(), 'a queue has a record'));
    item.state = state.name === 'read' && letters !== undefined ? { name: 'givenUp', letters } : FINISHED;
    queue.attempts = queue.crashes = 0;
    queue.due = DUE.now;
    queue.isRunning = false;
    queue.busySince = Infinity;
    // Kept until the next save, they would reach V8's old generation, and so cause full collections.
    if ((this.#finished += 1) > this.#recent.length / 2) this.#dropFinished();
    return queue.onDisk + queue.items.length > 0 || !this.queues.delete(queue.id);
  }

  #dropFinished(): void {
    this.#recent = this.#recent.filter(({ state }) => state.name !== 'finished');
    this.#finished = 0;
  }

  /** The record at `place` has finished. */
  #overtake(place: number): void {
    let now: number | undefined;
    for (; this.#notOvertaken > 0; this.#notOvertaken -= 1) {
      const item = this.#recent[this.#recent.length - this.#notOvertaken] as Item;
      if (item.place > place) return;
      if (item.place < place) item.overtakenAt = now ??= this.#consumer.workTime.now();
    }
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
    const consumer = this.#consumer;
    const journal = this.#journal;
    this.#dropFinished();
    const plan = this.#plan();
    const passed = this.#recent.splice(0, plan.passed);
    const { failure } = this;
    this.#notOvertaken = Math.min(this.#notOvertaken, this.#recent.length);
    this.#holdsUpKey = false;
    this.failure = undefined;
    const copied = await this.#copier.streamsToCopy(passed, failure);
    if (failure !== undefined) this.#copier.storeFailure(failure, copied);
    // The batches before the last keep the old spans, whose count does not fit their offsets.
    journal.summary.finished &&= { ...journal.summary.finished, records: 0 };
    this.#copier.pass(passed, copied);
    Object.assign(journal.summary, plan.progress);
    await journal.flushAndTrim();
    for (const queue of plan.stalled) {
      const leaving = queue.items.filter(({ state }) => state.name === 'waiting');
      for (const item of leaving) this.#release(item);
      queue.onDisk += leaving.length;
      queue.items = queue.items.slice(leaving.length);
      // Without the spare room of an array that has grown.
      queue.trees = queue.trees.slice();
    }
    if (copied.size > 0)
      await consumer.patiently(() => consumer.source.eraseLateCopies(consumer.copies, [...copied.values()]));
  }

  /** The offset goes to the last record that has a reason for a copy or is a dead letter. */
  #plan(): Plan {
    const withoutCopies = this.#progressAfter(0);
    const situation = this.#situation(this.#journal.spareBytes(withoutCopies.finished));
    const stalled = new Set<Queue>();
    let reached = this.#recent.findLast(({ state }) => state.name === 'givenUp')?.place ?? -1;
    this.#slowAt = Infinity;
    for (const item of [...this.#held].reverse()) {
      const facts = factsOf(item, item.place < reached);
      const reason = copyReason(facts, situation);
      if (reason !== undefined) reached = Math.max(reached, item.place);
      if (leavesMemory(reason)) stalled.add(item.queue);
      else this.#slowAt = Math.min(this.#slowAt, facts.heldUpSince + SLOW_AFTER);
    }
    const passed = this.#recent.findLastIndex(({ place }) => place <= reached) + 1;
    return { passed, stalled, progress: passed === 0 ? withoutCopies : this.#progressAfter(passed) };
  }

  /** The offset waits at the first of the other recent records, which are all unfinished. */
  #progressAfter(passed: number): Progress {
    const [unfinished, spans] = [this.#recent.slice(passed), [] as Span[]];
    let from = -1;
    for (const { place } of unfinished) {
      extend(spans, from, place);
      from = place + 1;
    }
    extend(spans, from, this.next);
    for (const span of within(this.#inherited, this.next, Infinity)) extend(spans, ...span);
    const [, first] = required(spans.shift(), 'the first span begins before all records');
    if (spans.length + unfinished.length === 0) return { offset: first - 1, finished: undefined };
    // They are counted, because some places have no record.
    const handled = this.added - (unfinished[0]?.index ?? this.added) - unfinished.length;
    const unread = within(spans, this.next, Infinity).reduce((sum, [start, end]) => sum + end - start, 0);
    const records = handled + Math.max(0, Math.min(unread, this.#inheritedRecords));
    const { epoch } = this.#consumer;
    return {
      offset: first - 1,
      finished: {
        spans: encodeSpans(spans),
        records,
        end: spans.at(-1)?.[1] ?? 0,
        unfinished: unfinished.length,
        epoch,
      },
    };
  }

  /** Splits the first or the last tree until it is a single entry. */
  async #isolate(queue: Queue, indexOf: () => number): Promise<StoredEntry> {
    for (;;) {
      const [offset, size] = queue.trees.slice(indexOf()) as [number, number];
      const entry =
        this.#copier.entries.get(offset) ??
        this.#loader.keptEntry(offset) ??
        (await this.#loader.entry(offset, queue.due !== DUE.now && size === 1));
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
    const { bytes, state } = item;
    this.#held.delete(item);
    this.#bytes -= bytes;
    if (state.name === 'waiting') this.#copier.entries.delete(state.stored.offset);
  }
}

function factsOf(item: Item, precedesWrite: boolean): RecordFacts {
  const { queue } = item;
  return {
    attempts: queue.attempts,
    heldUpSince: Math.min(queue.busySince, item.overtakenAt),
    isRunning: queue.isRunning && queue.onDisk === 0 && queue.items[0] === item,
    precedesWrite,
  };
}
