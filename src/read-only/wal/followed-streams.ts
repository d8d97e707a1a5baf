/**
 * What a read-only store knows of its streams beyond the manifest: their lanes, ends and truncations.
 *
 * A read in progress (a *cursor*) learns of a truncation from the truncation's frame in the WAL. If the frame was
 * flushed before the reader indexed it, the truncation is *missed*: only the stream's epoch in the manifest shows it.
 * For streams that are being read, `findMissedTruncation` then searches the segments for the offset at which the stream
 * was cut.
 */
import { finishesWithin } from '../../base/bounded-wait.ts';
import { type Sliced, Slicer, visit } from '../../base/slices.ts';
import type { Timers } from '../../base/timers.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import { findRunsBefore } from '../../coordinator/queries/stream-queries.ts';
import { logStartOf } from '../../coordinator/state/pending-trims.ts';
import type { StreamRow } from '../../coordinator/state/rows.ts';
import type { State } from '../../coordinator/state/state.ts';
import type { Followers } from '../../read/followers.ts';
import { Removals } from '../../read/removals.ts';
import type { SegmentAccess } from '../../read/segment-access.ts';
import type { StoredEnd } from '../../read/stream-info.ts';
import { Truncations } from '../../read/truncations.ts';
import { FRAME_KIND } from '../../record/frame-format.ts';
import type { FrameHeader } from '../../record/frame-reader.ts';
import type { StreamState, StreamTail } from '../../stream/tail.ts';
import type { FollowedLane } from './followed-lane.ts';
import { tailInMemory } from '../../stream/tail-in-memory.ts';

/** Milliseconds that the search for a missed truncation may take. The store's reads wait for it. */
const SEARCH_TIME = 5_000;
/**
 * The rough cost in microseconds of checking one flushed stream. Such costs are added up to decide when a slice ends.
 */
const FLUSHED_STREAM_WORK = 0.5;

/** A stream with unflushed frames, which all lie in one lane. */
interface Held {
  readonly lane: FollowedLane;
  /** The slot generation of the stream's last frame. */
  slotGeneration: number;
  nextOffset: number;
}

export class FollowedStreams {
  readonly followers: Followers;
  readonly removals: Removals = new Removals();
  readonly truncations: Truncations = new Truncations();
  readonly #sources: MissedTruncationSources;
  readonly #held = new Map<number, Held>();
  /** The epoch of each stream that was ever truncated. */
  readonly #epochs = new Map<number, number>();
  /**
   * The streams that may have a cursor. Their truncations are kept even after the flush, because the cursor needs them.
   */
  readonly #inUse = new Set<number>();

  constructor(followers: Followers, sources: MissedTruncationSources) {
    this.followers = followers;
    this.#sources = sources;
  }

  /** The streams with unflushed frames. */
  get heldIds(): number[] {
    return [...this.#held.keys()];
  }

  laneOf(streamId: number): FollowedLane | undefined {
    return this.#held.get(streamId)?.lane;
  }

  epochOf(streamId: number): number {
    return this.#epochs.get(streamId) ?? 0;
  }

  use(streamId: number): void {
    this.#inUse.add(streamId);
  }

  release(streamId: number): void {
    this.#inUse.delete(streamId);
    this.#forgetTruncations(streamId);
  }

  /**
   * Called when a flushed slot generation with frames of these streams was released. Forgets the streams that have no
   * later frames in memory.
   */
  flushed(streamIds: Iterable<number>, state: State): Sliced<void> {
    return visit(streamIds, FLUSHED_STREAM_WORK, (streamId) => {
      const held = this.#held.get(streamId);
      if (held === undefined || held.slotGeneration > held.lane.blocks.flushed.slotSequence) return;
      const { nextOffset = Infinity, epoch = 0 } = state.streams.get(streamId) ?? {};
      // If the flushed stream ends before the records that were shown here, the writer's recovery has lost them. Their
      // offsets will be used again, so cursors are told that the stream was truncated there.
      if (nextOffset < held.nextOffset && epoch === this.epochOf(streamId))
        this.#truncate(streamId, { nextOffset, epoch });
      this.#held.delete(streamId);
      this.#forgetTruncations(streamId);
    });
  }

  /** Applies the manifest's deletions, trims and truncations to the `changed` streams, or to all if that is absent. */
  async takeOver(state: State, changed: Iterable<number> | undefined): Promise<void> {
    const slicer = new Slicer();
    for (const streamId of changed ?? this.#all(state)) {
      const row = state.streams.get(streamId);
      if (row === undefined) this.#delete(streamId);
      else this.laneOf(streamId)?.memtable.trim(streamId, logStartOf(row));
      if (row !== undefined && row.epoch > this.epochOf(streamId)) await this.#missedTruncation(state, row);
      this.removals.happened(streamId);
      this.followers.wake(streamId);
      const pause = slicer.spend(1);
      if (pause !== undefined) await pause;
    }
    if (changed !== undefined) return;
    this.removals.suspected();
    this.followers.wakeAll();
  }

  /**
   * Shows the lane's new blocks. Throws at a frame that does not fit `state`, which usually means only that the frame
   * is newer than the state.
   */
  *index(lane: FollowedLane, state: State): Sliced<void> {
    try {
      yield* lane.index((header, slotGeneration) => this.#admit(lane, state, header, slotGeneration));
    } finally {
      this.followers.wakeDurable(lane.memtable, lane.durableEnd);
    }
  }

  #admit(lane: FollowedLane, state: State, header: FrameHeader, slotGeneration: number): number | undefined {
    const { streamId, firstOffset, epoch } = header;
    if (streamId >= state.nextStreamId) throw new Error(`the manifest has no stream ${streamId}`);
    const row = state.streams.get(streamId);
    if (row === undefined) return undefined;
    const held = this.#held.get(streamId) ?? { lane, slotGeneration, nextOffset: row.nextOffset };
    const isTruncation = header.kind === FRAME_KIND.truncation;
    const continues = firstOffset === held.nextOffset && epoch <= this.epochOf(streamId);
    if (held.lane !== lane || !(isTruncation ? firstOffset <= held.nextOffset : continues)) {
      throw new Error(`stream ${streamId} continues at offset ${firstOffset}, expected ${held.nextOffset}`);
    }
    held.slotGeneration = slotGeneration;
    held.nextOffset = firstOffset + header.offsetSpan;
    this.#held.set(streamId, held);
    if (isTruncation) this.#truncate(streamId, { nextOffset: firstOffset, epoch });
    return logStartOf(row);
  }

  /** Handles a truncation that was flushed before this process had indexed its frame. */
  async #missedTruncation(state: State, row: StreamRow): Promise<void> {
    const { streamId, epoch } = row;
    if (this.#inUse.has(streamId)) {
      const nextOffset = await findMissedTruncation(this.#sources, state, row, this.epochOf(streamId));
      this.#truncate(streamId, { nextOffset, epoch });
    } else {
      this.#epochs.set(streamId, epoch);
      this.removals.truncations.note(streamId);
    }
  }

  #truncate(streamId: number, end: StoredEnd): void {
    this.#epochs.set(streamId, end.epoch);
    this.truncations.add(streamId, end);
    this.removals.truncations.note(streamId);
    this.followers.wake(streamId);
  }

  #delete(streamId: number): void {
    this.laneOf(streamId)?.memtable.dropStream(streamId);
    this.#held.delete(streamId);
    this.#epochs.delete(streamId);
    this.release(streamId);
  }

  #forgetTruncations(streamId: number): void {
    if (this.#inUse.has(streamId) || this.#held.has(streamId)) return;
    // A read of a feed does not put its streams in `#inUse`. It may hold runs that it looked up before these
    // truncations were flushed, and once they are dropped, it cannot tell which offsets of those runs were cut off.
    // Noting the stream as truncated again makes it reload its records.
    if (this.truncations.since(streamId, Infinity).count > 0) this.removals.truncations.note(streamId);
    this.truncations.drop(streamId);
  }

  *#all(state: State): Generator<number> {
    for (const known of [this.#held, this.#epochs, this.#inUse]) yield* known.keys();
    for (const { streamId } of state.streams.values()) yield streamId;
  }
}

/**
 * Builds the `StreamTail` of a read-only store with a WAL, which tells each stream where it ends and reads its
 * unflushed records. It adds what `streams` has read from the WAL to `committed`, the tail that knows only the
 * manifest. All methods that concern writing stay those of `committed`.
 */
export function followedTail(committed: StreamTail, streams: FollowedStreams): StreamTail {
  const inMemory = tailInMemory((streamId) => streams.laneOf(streamId), streams.truncations);
  return {
    ...committed,
    ...inMemory,
    unflushed: {
      ...inMemory.unflushed,
      truncations: (streamId, since) => {
        streams.use(streamId);
        return streams.truncations.since(streamId, since);
      },
    },
    unflushedTracking: (streamId) => streams.laneOf(streamId)?.tracking(streamId) ?? [],
    assignedEnd: ({ streamId }: StreamState) => ({
      nextOffset: -1,
      get epoch() {
        return streams.epochOf(streamId);
      },
    }),
    released: (streamId) => streams.release(streamId),
  };
}

interface MissedTruncationSources {
  readonly segments: SegmentAccess;
  readonly timers: Timers;
}

/**
 * Finds the offset at which a stream was truncated: the first offset whose record has a later epoch than `epoch`, or
 * else the stream's end. The manifest keeps only the highest epoch of each run, so this bisects the run in its segment.
 *
 * If records are compacted away or cannot be read in time, the result may be lower than the true offset. A read may
 * then fail needlessly with `ERR_MILLRACE_STREAM_TRUNCATED`, but it never continues over replaced records.
 */
async function findMissedTruncation(
  { segments, timers }: MissedTruncationSources,
  state: State,
  row: StreamRow,
  epoch: number,
): Promise<number> {
  const run = firstRunAfter(state, row, epoch);
  if (run === undefined) return row.nextOffset;
  let low = Math.max(run.firstOffset, logStartOf(row));
  const search = async (): Promise<void> => {
    for (let high = run.endOffset; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const record = await segments.find(run, middle).catch(() => undefined);
      if (record !== undefined && record.epoch <= epoch) low = middle + 1;
      else high = middle;
    }
  };
  await finishesWithin(search(), SEARCH_TIME, timers, { keepAlive: true });
  return low;
}

function firstRunAfter(state: State, row: StreamRow, epoch: number): FoundRun | undefined {
  for (let first: FoundRun | undefined; ;) {
    const [run] = findRunsBefore(state, row, first?.firstOffset ?? row.nextOffset, 1).runs;
    if (run === undefined || run.epoch <= epoch) return first;
    first = run;
  }
}
