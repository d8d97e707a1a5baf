/**
 * Indexes the frames of a lane for the store's feeds. Each block ends with the pages for its own records, so a crash
 * keeps both or neither, and positions follow the order of the log.
 */
import { assert } from '../base/assert.ts';
import type { Clock } from '../base/clock.ts';
import type { Memtable } from '../memtable/memtable.ts';
import { type FeedDescription, isInFeed } from '../record/feed-definition.ts';
import { FeedEntries } from '../record/feed-entries.ts';
import { ENTRY_BYTES_MAX, type EntryRange, PAGE_ENTRIES_MAX, PAGE_FRAMING_BYTES } from '../record/feed-page.ts';
import { pageAt, positionsIn, writePageFrame } from '../record/feed-page.ts';
import { FrameMemory } from '../record/frame-writer.ts';
import { BLOCK_HEADER_BYTES } from '../ring/block-format.ts';
import { blockPayloadMax } from '../ring/geometry.ts';
import type { RingProducer } from '../ring/producer.ts';

/** The most that a frame adds to its block for each feed of its stream. */
const FEED_ROOM: number = PAGE_FRAMING_BYTES + ENTRY_BYTES_MAX;

/** A stream as the tap sees it. */
export interface TappedStream {
  readonly streamId: number;
  readonly name?: string;
  nextOffset: number;
  readonly epoch: number;
  userBytes: number;
  /** Kept by the tap. */
  membership?: Membership | undefined;
}

export interface TappedFeed extends FeedDescription {
  index: TappedStream;
  /** Those that are in no page yet. */
  entries: FeedEntries;
  /** While older records are being indexed, the entries of new ones only gather. */
  isDeferred: boolean;
}

/** Shared by all streams that are in the same feeds. */
export interface Membership {
  readonly feeds: readonly TappedFeed[];
  /** A feed was added or removed since. */
  isStale: boolean;
}

/** A feed as it was before its entries went into pages. */
interface Unpaged {
  readonly feed: TappedFeed;
  readonly index: TappedStream;
  readonly entries: number;
  readonly nextOffset: number;
  readonly userBytes: number;
}

const NO_FEEDS: readonly TappedFeed[] = [];

export class FeedTap {
  readonly #producer: RingProducer;
  readonly #memory: FrameMemory;
  readonly #memtable: Memtable;
  readonly #clock: Clock;
  /** By ascending length of their prefixes. */
  #feeds: readonly TappedFeed[] = NO_FEEDS;
  /** By the last of their feeds, whose prefix implies the others. */
  readonly #memberships = new Map<TappedFeed | undefined, Membership>();
  /** Those of the open frame. */
  #entered: readonly TappedFeed[] = NO_FEEDS;
  /** Those with entries for the open block. */
  readonly #due: TappedFeed[] = [];
  /** Of the last `closing`. */
  readonly #unpaged: Unpaged[] = [];

  constructor(ring: SharedArrayBuffer, producer: RingProducer, memtable: Memtable, clock: Clock) {
    this.#producer = producer;
    this.#memory = new FrameMemory(ring);
    this.#memtable = memtable;
    this.#clock = clock;
  }

  get isIdle(): boolean {
    return this.#feeds.length === 0;
  }

  add({ name, prefix }: FeedDescription, index: TappedStream, isDeferred: boolean): TappedFeed {
    const feed = { name, prefix, index, entries: new FeedEntries(), isDeferred };
    this.#change([...this.#feeds, feed].sort((left, right) => left.prefix.length - right.prefix.length));
    return feed;
  }

  remove(indexId: number): void {
    this.#change(this.#feeds.filter(({ index }) => index.streamId !== indexId));
  }

  /** The index of a feed was opened as a stream. That state takes over, wherever the index ends by now. */
  adopt(opened: TappedStream): void {
    const feed = this.#feeds.find(({ index }) => index.streamId === opened.streamId);
    if (feed === undefined) return;
    opened.nextOffset = feed.index.nextOffset;
    feed.index = opened;
  }

  feedsNaming(streamName: string): TappedFeed[] {
    return this.#feeds.filter(({ prefix }) => isInFeed(streamName, prefix));
  }

  /** What consecutive records of the stream add to their block at most, however many frames they take. */
  roomFor(stream: TappedStream): number {
    return this.isIdle ? 0 : FEED_ROOM * this.#feedsOf(stream).length;
  }

  /** Whether one block can take `bytes` of the stream's frames together with their entries. */
  keepsWhole(stream: TappedStream, bytes: number): boolean {
    return bytes + this.roomFor(stream) <= blockPayloadMax(this.#producer.geometry, BLOCK_HEADER_BYTES);
  }

  /** The room to reserve for a group. Its entries count like its framing: if they overfill a slot, it is divided. */
  blockFor(stream: TappedStream, bytes: number): number {
    return Math.min(bytes + this.roomFor(stream), blockPayloadMax(this.#producer.geometry, BLOCK_HEADER_BYTES));
  }

  /** As the producer's `reserve` for the stream's next frame. It also sets aside the room for the frame's entries. */
  reserve(stream: TappedStream, bytes: number): number {
    const producer = this.#producer;
    const feeds = this.#feedsOf(stream);
    const fits = producer.fits(bytes + growthBy(stream, feeds));
    const start = producer.reserve(fits ? bytes : bytes + FEED_ROOM * feeds.length);
    if (start < 0) return start;
    producer.withhold(growthBy(stream, feeds));
    this.#entered = feeds;
    return start;
  }

  /** The frame of the last `reserve` is complete. */
  finished(streamId: number, firstOffset: number, count: number, epoch: number): void {
    for (const feed of this.#entered) {
      if (feed.entries.length === 0 && !feed.isDeferred) this.#due.push(feed);
      feed.entries.add(streamId, firstOffset, count, epoch);
    }
  }

  /** The open block is about to be closed or parked, and has its withheld room back. */
  closing(): void {
    if (this.#unpaged.length > 0) this.#unpaged.length = 0;
    for (let feed = this.#due.pop(); feed !== undefined; feed = this.#due.pop()) {
      const { entries, index } = feed;
      const { nextOffset, userBytes } = index;
      this.#unpaged.push({ feed, index, entries: entries.length, nextOffset, userBytes });
      for (let from = 0; from < entries.length; from += PAGE_ENTRIES_MAX) {
        const page = pageAt(entries, from);
        assert(this.#producer.fits(roomOf(page)) && this.writePage(feed, page), 'a block has room for its pages');
      }
      entries.length = 0;
    }
  }

  get canRetract(): boolean {
    return this.#memtable.retractable >= this.#unpaged.length && this.#unpaged.every(isRetractable);
  }

  /** Undoes the last `closing`, whose pages are still the end of the open block. */
  retract(): void {
    for (let last = this.#unpaged.pop(); last !== undefined; last = this.#unpaged.pop()) {
      this.#memtable.retract(last.index.streamId);
      last.index.nextOffset = last.nextOffset;
      last.index.userBytes = last.userBytes;
      last.feed.entries.length = last.entries;
      this.#due.push(last.feed);
    }
  }

  /** No frame may be open. Returns false, with nothing written, when the ring is full. */
  writePage({ index }: TappedFeed, page: EntryRange): boolean {
    const producer = this.#producer;
    const start = producer.reserve(roomOf(page));
    if (start < 0) return false;
    const end = writePageFrame(this.#memory, start, index, page, this.#clock.now());
    producer.advance(end);
    this.#memtable.add(index.streamId, index.nextOffset, producer.logPositionOf(start));
    index.nextOffset += positionsIn(page);
    index.userBytes += end - start;
    return true;
  }

  #change(feeds: readonly TappedFeed[]): void {
    // An open frame would take further records under the old membership.
    this.#producer.closeBlock();
    this.#feeds = feeds;
    this.#entered = NO_FEEDS;
    for (const membership of this.#memberships.values()) membership.isStale = true;
    this.#memberships.clear();
  }

  #feedsOf(stream: TappedStream): readonly TappedFeed[] {
    const known = stream.membership;
    if (known !== undefined && !known.isStale) return known.feeds;
    assert(stream.name !== undefined, "the streams of a store's own lane have names");
    const feeds = this.feedsNaming(stream.name);
    stream.membership = this.#memberships.get(feeds.at(-1)) ?? { feeds, isStale: false };
    this.#memberships.set(feeds.at(-1), stream.membership);
    return feeds;
  }
}

function isRetractable({ feed, index, entries }: Unpaged): boolean {
  return feed.index === index && entries <= PAGE_ENTRIES_MAX;
}

/** By how much the stream's next frame may lengthen the pages of the open block. */
function growthBy({ streamId, nextOffset, epoch }: TappedStream, feeds: readonly TappedFeed[]): number {
  let bytes = 0;
  for (const { entries, isDeferred } of feeds) {
    if (isDeferred || entries.endsAt(streamId, nextOffset, epoch)) continue;
    bytes += entries.length % PAGE_ENTRIES_MAX === 0 ? FEED_ROOM : ENTRY_BYTES_MAX;
  }
  return bytes;
}

function roomOf({ from, to }: EntryRange): number {
  return PAGE_FRAMING_BYTES + (to - from) * ENTRY_BYTES_MAX;
}
