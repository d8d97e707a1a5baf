/** Takes the offset in the journal past records, together with their dead letters, or their copies and entries. */
import { sideBySide } from '../../base/side-by-side.ts';
import type { Consumer } from './consumer.ts';
import { allowsContent } from './copy-rule.ts';
import { reasonOf } from './dead-letters.ts';
import { decodeCopy, encodeCopy, type Entry, placeOf, type SourceRecord } from './format.ts';
import type { Journal } from './journal.ts';
import type { Item, Queue } from './queue.ts';
import { pushEntry } from './trees.ts';

export interface FailedAttempt {
  readonly record: SourceRecord;
  readonly attempt: number;
  readonly error: unknown;
  readonly time: number;
  /** The attempts that have failed since the last save, with this one. */
  readonly count: number;
}

/** The ids of the streams whose records may be copied, by `record.stream`. */
type StreamIds = ReadonlyMap<string | undefined, number>;

interface Encoded {
  readonly item: Item;
  readonly bytes: Buffer<ArrayBuffer>;
  readonly streamId: number | undefined;
}

export class Copier {
  /** Of the waiting records in memory, by offset. */
  readonly entries: Map<number, Entry> = new Map();
  readonly #consumer: Consumer;
  readonly #journal: Journal;
  /** The records of one batch. They are written key by key, so that a key can read back its own alone. */
  readonly #group = new Map<Queue, Encoded[]>();
  #groupBytes = 0;
  #groupEnd = -1;
  /** The dead letters of earlier runs. Each has failed at least once, so a summary without a count starts from them. */
  readonly #earlierLetters: number;

  constructor(consumer: Consumer, journal: Journal) {
    this.#consumer = consumer;
    this.#journal = journal;
    this.#earlierLetters = journal.summary.deadLetters;
  }

  async streamsToCopy(items: readonly Item[], failure: FailedAttempt | undefined): Promise<StreamIds> {
    const { store, name: sourceName } = this.#consumer.source;
    const names = new Set<string | undefined>();
    for (const { state } of items) if (state.name === 'read') names.add(state.record.stream);
    if (failure !== undefined) names.add(failure.record.stream);
    const ids = new Map<string | undefined, number>();
    const lookUp = async (name: string | undefined): Promise<void> => {
      const found = await this.#consumer.patiently(() => store.catalogue.describe(name ?? sourceName));
      if (found !== undefined && allowsContent(found.config)) ids.set(name, found.streamId);
    };
    await sideBySide([...names], lookUp, 256);
    return ids;
  }

  storeFailure({ record, attempt, error, time, count }: FailedAttempt, ids: StreamIds): void {
    const [journal, streamId] = [this.#journal, ids.get(record.stream)];
    const text = streamId === undefined ? undefined : journal.addErrorText(reasonOf(this.#consumer, error), streamId);
    journal.summary.lastError = { offset: placeOf(record), attempt, time, text };
    journal.summary.failures = (journal.summary.failures ?? this.#earlierLetters) + count;
  }

  /** `items` ascend, and all records between them are handled. */
  pass(items: readonly Item[], ids: StreamIds): void {
    for (const item of items) {
      const { state } = item;
      if (state.name === 'read') this.#gather(item, state.record, ids.get(state.record.stream));
      else if (state.name === 'givenUp') {
        this.#writeGroup();
        this.#journal.begin(state.letters);
        this.#journal.summary.offset = item.place;
      }
    }
    this.#writeGroup();
  }

  #gather(item: Item, record: SourceRecord, streamId: number | undefined): void {
    const { queue } = item;
    const group = this.#group;
    const bytes = encodeCopy({ streamId: streamId ?? 0, record });
    const cost = (): number => this.#journal.waitingBytes(bytes.length, queue, group.has(queue));
    if (this.#groupBytes + cost() > this.#journal.stepBytes) this.#writeGroup();
    this.#groupBytes += cost();
    this.#groupEnd = item.place;
    group.getOrInsert(queue, []).push({ item, bytes, streamId });
  }

  /** Only a group of one record can exceed a batch. */
  #writeGroup(): void {
    if (this.#group.size === 0) return;
    const journal = this.#journal;
    journal.makeRoom(this.#groupBytes);
    for (const [queue, records] of this.#group) {
      for (const { item, bytes, streamId } of records) {
        const pieces = streamId === undefined ? [] : journal.addCopy(bytes, streamId);
        journal.begin();
        journal.setQueue(queue.id, queue);
        const offset = journal.end;
        const entry = { place: item.place, pieces, subtrees: pushEntry(queue.trees, offset) };
        journal.addEntry(entry);
        this.entries.set(offset, entry);
        // The record that was read would keep its whole batch in memory.
        item.state = { name: 'waiting', record: decodeCopy(bytes).record, stored: { offset, entry } };
      }
    }
    journal.summary.offset = this.#groupEnd;
    this.#group.clear();
    this.#groupBytes = 0;
  }
}
