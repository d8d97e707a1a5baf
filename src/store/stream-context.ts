/** What the streams of a store see of it. */
import { required } from '../base/assert.ts';
import { LoopShare } from '../base/loop-share.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
import { Outages } from '../read/outages.ts';
import type { Removals } from '../read/removals.ts';
import type { SegmentAccess } from '../read/segment-access.ts';
import { CallOrder } from '../stream/call-order.ts';
import type { StreamContext } from '../stream/context.ts';
import { Truncations } from '../read/truncations.ts';
import { Watcher } from '../read/watcher.ts';
import type { ExitFlush } from '../tracking/exit-flush.ts';
import type { StoreParts } from './parts.ts';
import { trimUnflushed } from './wal-trims.ts';
import type { StoreWriter, UnflushedMemory } from './writer/store-writer.ts';
import type { Trimming } from './maintenance/trimming.ts';

/** What a store refuses, each by a coded error. */
export interface StoreGuards {
  /** Throws when the store answers no more. */
  check(): void;
  readonly closing: AbortSignal;
  /** Throws in a read-only store. */
  writer(): StoreWriter;
  /** As `writer`. */
  trimming(): Trimming;
}

type Parts = Pick<
  StoreParts,
  'coordinator' | 'writer' | 'followers' | 'compression' | 'recovered' | 'clock' | 'timers' | 'announcer' | 'shared'
>;

export function streamContext(
  parts: Parts,
  segments: SegmentAccess,
  removals: Removals,
  exitFlush: ExitFlush,
  guards: StoreGuards,
): StreamContext {
  const { coordinator, writer, followers, compression } = parts;
  const assignsOffsets = writer?.assignsOffsets ?? false;
  const memory = (streamId: number): UnflushedMemory | undefined =>
    assignsOffsets ? writer?.memoryOf(streamId) : undefined;
  const truncations = truncationsIn(parts.recovered);
  const order = new CallOrder();
  return {
    order,
    coordinator,
    segments,
    removals,
    ...followingOf(parts, segments, removals),
    clock: parts.clock,
    timers: parts.timers,
    announcer: parts.announcer,
    closing: guards.closing,
    shared: parts.shared,
    trackers: writer?.trackers,
    loopShare: new LoopShare(),
    assignsOffsets,
    unflushed: unflushedOf(memory, truncations),
    check: () => {
      if (!order.isResuming) guards.check();
    },
    writer: () => guards.writer().lane,
    laneFor: (streamId) => guards.writer().laneFor(streamId),
    judge: (appends, offsets) => guards.writer().trackers.judge(appends, offsets),
    look: (streamId) => {
      memory(streamId);
    },
    durableNextOffset: (streamId, stored) => {
      const held = memory(streamId);
      const inMemory = held?.memtable.durableNextOffset(streamId, held.durableEnd);
      const end = inMemory ?? Math.min(stored.nextOffset, truncations.voidFrom(streamId, stored.epoch));
      return Math.max(end, stored.firstOffset);
    },
    truncated: (streamId, end) => {
      truncations.add(streamId, end);
      followers.wake(streamId);
    },
    deleted: (streamId) => {
      truncations.drop(streamId);
      removals.happened();
      followers.wake(streamId);
    },
    released: (streamId) => truncations.drop(streamId),
    unflushedTotals: (streamId, stored) => {
      const held = memory(streamId);
      const totals = held?.memtable.totals(streamId, stored, held.durableEnd) ?? { records: 0, userBytes: 0 };
      return { ...totals, voidFrom: truncations.voidFrom(streamId, stored.epoch) };
    },
    ...removalOf(parts, guards),
    offsetStored: (streamId, reference, offset) => exitFlush.stored(streamId, reference, offset),
    configured: ({ streamId, config }) => {
      writer?.erasure?.noteDeadline(config.deletionDeadline);
      if (config.compression === 'lz4') compression.delete(streamId);
      else compression.set(streamId, config.compression);
    },
  };
}

function followingOf(
  { coordinator, writer, followers, shared, timers, announcer }: Parts,
  segments: SegmentAccess,
  removals: Removals,
): Pick<StreamContext, 'outages' | 'watcher' | 'follow'> {
  const outages = new Outages(timers, announcer);
  const othersWrite = writer === undefined || shared;
  return {
    outages,
    watcher: othersWrite ? new Watcher({ coordinator, segments, followers, removals, outages }) : undefined,
    follow: (streamId, follower) => {
      followers.add(streamId, follower);
      const held = writer?.memoryOf(streamId);
      held?.memtable.follow(streamId, held.durableEnd);
      return () => {
        followers.remove(streamId, follower);
      };
    },
  };
}

function removalOf(
  { coordinator, writer }: Parts,
  guards: StoreGuards,
): Pick<StreamContext, 'trim' | 'startDeadline' | 'whileUntrimmed'> {
  return {
    trim: (stream, beforeOffset, check) =>
      guards.trimming().trim(stream.streamId, () => {
        if (writer?.assignsOffsets !== true) return coordinator.trim(stream.streamId, beforeOffset);
        check();
        return trimUnflushed(coordinator, writer, stream, beforeOffset);
      }),
    startDeadline: async (stream) => {
      // A trim of nothing stays pending, with its time, until the truncation is committed.
      const trim = trimUnflushed(coordinator, required(writer, 'a truncated stream has a writer'), stream, 0);
      await unlessGone(trim, undefined);
    },
    whileUntrimmed: (work) => guards.trimming().exclusively(work),
  };
}

function unflushedOf(
  memory: (streamId: number) => UnflushedMemory | undefined,
  truncations: Truncations,
): StreamContext['unflushed'] {
  return {
    firstOffset: (streamId) => memory(streamId)?.memtable.firstOffset(streamId),
    voidFrom: (streamId, storedEpoch) => truncations.voidFrom(streamId, storedEpoch),
    truncations: (streamId, since) => truncations.since(streamId, since),
    read: (streamId, offset, maxBytes) => {
      const held = memory(streamId);
      return held?.memtable.read(streamId, offset, held.durableEnd, maxBytes);
    },
    readBefore: (streamId, end, maxBytes) => {
      const held = memory(streamId);
      return held?.memtable.readBefore(streamId, end, held.durableEnd, maxBytes);
    },
  };
}

function truncationsIn(recovered: Parts['recovered']): Truncations {
  const truncations = new Truncations();
  for (const [streamId, { truncated }] of recovered) {
    for (const end of truncated) truncations.add(streamId, end);
  }
  return truncations;
}
