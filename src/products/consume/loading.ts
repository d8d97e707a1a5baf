/** Reads a waiting record back when its turn has come. */
import { onAbort } from '../../base/abort-listeners.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { rangeOf, unlessGone } from '../../internal.ts';
import { type Consumer, readerOf, type Records } from './consumer.ts';
import { type Copy, decodeCopy, type Entry, type SourceRecord } from './format.ts';
import { type Found, Ranges } from './ranges.ts';

/** Milliseconds for which an answer is used again. */
const KEPT_FOR = 10_000;
/** The root of a tree is read before the entries in front of it. */
const EARLIER_ENTRIES = 32;

interface Answers extends Readonly<Record<'entries' | 'copies', Ranges<Buffer<ArrayBuffer> | 'replaced'>>> {
  readonly originals: Ranges<SourceRecord>;
  /** Of a feed's streams, by id. `undefined` if it was deleted. */
  readonly epochs: Map<number, number | undefined>;
}

/** As after a salvage. */
export function incomplete({ settings }: Consumer): MillraceError {
  const message = `${settings.subject} has lost a part of its state: delete its offset to consume from the start`;
  return new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', message);
}

/** `isAlone`: after a delay, a record is read anew, and without its neighbours. */
export class Loader {
  readonly #consumer: Consumer;
  #recent: Answers | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(consumer: Consumer) {
    this.#consumer = consumer;
    onAbort(consumer.ended, () => this.#cancelTimer?.());
  }

  /** These two need no read and no promise, or else return `undefined`. */
  keptEntry(offset: number): Entry | undefined {
    const found = this.#recent?.entries.kept(offset);
    return found && this.#entryOf(found);
  }

  keptRecord({ pieces }: Entry): SourceRecord | undefined {
    const found = pieces.length === 1 ? this.#recent?.copies.kept(pieces[0] as number) : undefined;
    const copy = typeof found === 'object' ? decodeCopy(found) : undefined;
    return copy !== undefined && this.#isKnownCurrent(copy) ? copy.record : undefined;
  }

  async entry(offset: number, isAlone: boolean): Promise<Entry> {
    return this.#entryOf(await this.#consumer.patiently(() => this.#answers.entries.get(offset, isAlone)));
  }

  #entryOf(found: Found<Buffer>): Entry {
    if (typeof found === 'string') throw incomplete(this.#consumer);
    return JSON.parse(found.toString()) as Entry;
  }

  /** `undefined` if it was removed, which is reported. */
  async record(entry: Entry, isAlone: boolean): Promise<SourceRecord | undefined> {
    const found = await this.#consumer.patiently(() => this.#find(entry, isAlone));
    if (found === 'missed') this.#consumer.missed(entry.place, entry.place + 1);
    return typeof found === 'string' ? undefined : found;
  }

  get #answers(): Answers {
    if (this.#recent !== undefined) return this.#recent;
    const { source, state, copies, read } = this.#consumer;
    this.#cancelTimer = source.timers.after(KEPT_FOR, this.#forget);
    const take = (records: Records, index: number): Buffer<ArrayBuffer> | 'replaced' =>
      records.value(index) ?? 'replaced';
    return (this.#recent = {
      entries: new Ranges(readerOf(state), { take, earlier: EARLIER_ENTRIES }),
      copies: new Ranges(readerOf(copies), { take }),
      originals: new Ranges(read, { take: (records, index) => records.record(index) }),
      epochs: new Map(),
    });
  }

  /** Not during a read, or a slow one would be repeated for every record. */
  readonly #forget = (): void => {
    const isReading = (['entries', 'copies', 'originals'] as const).some((part) => this.#recent?.[part].isReading);
    if (isReading) this.#cancelTimer = this.#consumer.source.timers.after(KEPT_FOR, this.#forget);
    else this.#recent = undefined;
  };

  /** A copy outlasts retention and key compaction, unless its stream was truncated or deleted. */
  async #find({ place, pieces }: Entry, isAlone: boolean): Promise<Found<SourceRecord>> {
    const values: Buffer[] = [];
    for (const offset of pieces) {
      const piece = await this.#answers.copies.get(offset, isAlone);
      if (typeof piece !== 'string') values.push(piece);
    }
    const copy = values.length > 0 && values.length === pieces.length ? decodeCopy(Buffer.concat(values)) : undefined;
    const { feed } = this.#consumer;
    if (copy !== undefined && (feed === undefined ? this.#isKnownCurrent(copy) : await this.#isCurrent(copy, isAlone)))
      return copy.record;
    const original = await this.#answers.originals.get(place, isAlone);
    if (copy === undefined || feed !== undefined) return original;
    // A start drops what a truncation has removed. After a move, one of a release up to 0.8.0 has not.
    return typeof original !== 'string' && original.epoch > copy.record.epoch ? 'replaced' : copy.record;
  }

  #isKnownCurrent({ streamId, record }: Copy): boolean {
    const { feed, source } = this.#consumer;
    if (feed === undefined) return record.epoch === this.#consumer.epoch;
    const epoch = source.isShared ? this.#recent?.epochs.get(streamId) : source.epochOf(record.stream ?? '', streamId);
    return epoch === record.epoch;
  }

  async #isCurrent({ streamId, record }: Copy, isAlone: boolean): Promise<boolean> {
    const { epochs } = this.#answers;
    const isKept = epochs.has(streamId) && this.#consumer.source.isShared && !isAlone;
    if (!isKept || (epochs.get(streamId) ?? Infinity) < record.epoch) {
      const stream = await unlessGone(this.#consumer.source.store.findStream(record.stream ?? ''), undefined);
      const range = stream?.streamId === streamId ? await unlessGone(rangeOf(stream), undefined) : undefined;
      epochs.set(streamId, range?.epoch);
    }
    return epochs.get(streamId) === record.epoch;
  }
}
