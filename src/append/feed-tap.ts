/**
 * Adds a lane's records to the indexes of the store's feeds. Only the store's own lane in a store with a WAL has feeds.
 * A feed's *index* is a hidden stream. An *entry* in it points at consecutive records of one stream, and a *page* is a
 * frame of the index that holds entries.
 *
 * The tap notes an entry for each frame of a stream that is in a feed, and ends each block with the pages for that
 * block's records. So a crash keeps both the records and their entries or neither, and a feed's positions follow the
 * order of the log. The exception is a new feed, whose pages are written later while its older records are being
 * indexed (`isDeferred`).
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

/** The most bytes that a frame adds to its block for each feed of its stream: an entry, and a new page to hold it. */
const FEED_ROOM: number = PAGE_FRAMING_BYTES + ENTRY_BYTES_MAX;

/** The part of a stream's state that `FeedTap` uses. */
export interface TappedStream {
  readonly streamId: number;
  readonly name?: string;
  nextOffset: number;
  readonly epoch: number;
  userBytes: number;
  /** The feeds that the stream is in, which `FeedTap` caches here. */
  membership?: Membership | undefined;
}

export interface TappedFeed extends FeedDescription {
  index: TappedStream;
  /** The entries that have not been written to a page yet. */
  entries: FeedEntries;
  /**
   * Set while a new feed's older records are being indexed. Entries for new records then stay in `entries`, and get no
   * pages when their block closes.
   */
  isDeferred: boolean;
}

/** A set of feeds. All streams that are in exactly these feeds share one such object. */
export interface Membership {
  readonly feeds: readonly TappedFeed[];
  /** Whether a feed has been added or removed since `feeds` was computed. */
  isStale: boolean;
}

/** The state of a feed before `closing` wrote its pages, which `retract` restores. */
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
  /** The store's feeds, sorted by the length of their prefixes, shortest first. */
  #feeds: readonly TappedFeed[] = NO_FEEDS;
  /**
   * Each membership, by its feed with the longest prefix. Its other feeds follow from that one: they are those whose
   * prefixes are a start of that prefix.
   */
  readonly #memberships = new Map<TappedFeed | undefined, Membership>();
  /** The feeds that the open frame's stream is in. */
  #entered: readonly TappedFeed[] = NO_FEEDS;
  /** The feeds that need pages at the end of the open block. */
  readonly #due: TappedFeed[] = [];
  /** What is needed to undo the last call of `closing`. */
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

  /**
   * Called when a stream has been opened. If it is a feed's index, `opened` replaces the state object that the tap has
   * used for the index so far, and takes over its `nextOffset`.
   */
  adopt(opened: TappedStream): void {
    const feed = this.#feeds.find(({ index }) => index.streamId === opened.streamId);
    if (feed === undefined) return;
    opened.nextOffset = feed.index.nextOffset;
    feed.index = opened;
  }

  feedsNaming(streamName: string): TappedFeed[] {
    return this.#feeds.filter(({ prefix }) => isInFeed(streamName, prefix));
  }

  /**
   * The most bytes that feed entries add to a block for consecutive records of the stream, however many frames the
   * records take.
   */
  roomFor(stream: TappedStream): number {
    return this.isIdle ? 0 : FEED_ROOM * this.#feedsOf(stream).length;
  }

  /** Whether one block can take `bytes` of the stream's frames together with their entries. */
  keepsWhole(stream: TappedStream, bytes: number): boolean {
    return bytes + this.roomFor(stream) <= blockPayloadMax(this.#producer.geometry, BLOCK_HEADER_BYTES);
  }

  /**
   * Returns the room to reserve for `bytes` of frames and their entries, but at most the largest block. If the entries
   * make a group exceed that, the group is divided between blocks.
   */
  blockFor(stream: TappedStream, bytes: number): number {
    return Math.min(bytes + this.roomFor(stream), blockPayloadMax(this.#producer.geometry, BLOCK_HEADER_BYTES));
  }

  /** Like `RingProducer.reserve`, for the stream's next frame. It also sets aside room for the frame's entries. */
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

  /** Notes the entries for the frame that `reserve` last made room for, which is now complete. */
  finished(streamId: number, firstOffset: number, count: number, epoch: number): void {
    for (const feed of this.#entered) {
      if (feed.entries.length === 0 && !feed.isDeferred) this.#due.push(feed);
      feed.entries.add(streamId, firstOffset, count, epoch);
    }
  }

  /**
   * Writes the pages of the open block, which is about to be closed or parked. The producer has just given back the
   * room that `reserve` set aside for them.
   */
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

  /**
   * Undoes the last `closing`, so that a parked block can take more records. The pages that it wrote must still be the
   * end of the open block.
   */
  retract(): void {
    for (let last = this.#unpaged.pop(); last !== undefined; last = this.#unpaged.pop()) {
      this.#memtable.retract(last.index.streamId);
      last.index.nextOffset = last.nextOffset;
      last.index.userBytes = last.userBytes;
      last.feed.entries.length = last.entries;
      this.#due.push(last.feed);
    }
  }

  /**
   * Writes one page to the feed's index. No frame may be open. Returns false, with nothing written, if the ring is
   * full.
   */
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
    // The block is closed first, because its open frame would otherwise take more records for the old set of feeds.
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

/** Returns the most bytes that the stream's next frame adds to the pages of the open block. */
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
