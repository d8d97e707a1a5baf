/** What the streams of a store see of it. */
import { unpackedForm } from '../record/chunk-form.ts';
import { LoopShare } from '../base/loop-share.ts';
import { Outages } from '../read/outages.ts';
import type { Removals } from '../read/removals.ts';
import { CallOrder } from '../stream/call-order.ts';
import type { ConsumerTies, StreamContext } from '../stream/context.ts';
import type { StreamTail } from '../stream/tail.ts';
import { Watcher } from '../read/watcher.ts';
import type { ExitFlush } from '../offsets/exit-flush.ts';
import { Offsets } from '../offsets/offsets.ts';
import type { StoreParts } from './parts.ts';
import { committedTail } from './tail/committed-tail.ts';
import { followedTail } from '../read-only/wal/followed-streams.ts';
import { WalTail } from './tail/wal-tail.ts';
import type { WritingSide } from './writing-side.ts';
import type { Trimming } from '../deletion/retention/trimming.ts';

/** What a store refuses, each by a coded error. */
export interface StoreGuards {
  /** Throws when the store answers no more. */
  check(): void;
  readonly closing: AbortSignal;
  /** Throws in a read-only store. */
  writing(): WritingSide;
}

export function streamContext(
  parts: StoreParts,
  removals: Removals,
  exitFlush: ExitFlush,
  consumers: ConsumerTies,
  guards: StoreGuards & Pick<StreamContext, 'findStream' | 'changeStream'>,
): StreamContext {
  const { coordinator, segments, writing, followers, compression } = parts;
  const tail = tailOf(parts, removals, () => guards.writing().trimming);
  const order = new CallOrder();
  const context: StreamContext = {
    order,
    offsets: new Offsets(() => context),
    consumers,
    coordinator,
    segments,
    removals,
    ...followingOf(parts, removals),
    clock: parts.clock,
    timers: parts.timers,
    announcer: parts.announcer,
    closing: guards.closing,
    shared: parts.shared,
    trackers: writing?.writer.trackers,
    compactedRecords: () => writing?.compaction.recordsDropped ?? 0,
    findStream: (name) => guards.findStream(name),
    changeStream: (stream, edit) => guards.changeStream(stream, edit),
    objectSize: (key) => parts.objects.size(key),
    loopShare: new LoopShare(),
    tail,
    check: () => {
      if (!order.isResuming) guards.check();
    },
    writer: () => guards.writing().writer.lane,
    laneFor: (streamId) => guards.writing().writer.laneFor(streamId),
    judge: (appends, offsets) => guards.writing().writer.trackers.judge(appends, offsets),
    deleted: (stream) => {
      tail.deleted(stream);
      removals.happened(stream.streamId);
      followers.wake(stream.streamId);
    },
    whileUntrimmed: (work) => guards.writing().trimming.exclusively(work),
    offsetStored: (streamId, reference, offset) => exitFlush.stored(streamId, reference, offset),
    configured: ({ streamId, name, config }) => {
      writing?.wal?.erasure.noteDeadline(config.deletionDeadline);
      writing?.wal?.producers.configured(streamId, config.retention.maxAge);
      const form = unpackedForm({ name, config });
      if (form === 'lz4') compression.delete(streamId);
      else compression.set(streamId, form);
    },
  };
  return context;
}

/** The one place where a store's streams are given their mode. */
function tailOf(parts: StoreParts, { truncations }: Removals, trimming: () => Trimming): StreamTail {
  const { coordinator, followers, recovered } = parts;
  const { writer, wal, gate } = parts.writing ?? {};
  if (wal !== undefined) return new WalTail(wal, { followers, recovered, truncations, trimming });
  const committed = committedTail({ coordinator, writer, trimming, gate });
  return parts.followed === undefined ? committed : followedTail(committed, parts.followed.streams);
}

function followingOf(
  { coordinator, segments, writing, followed, followers, shared, timers, announcer }: StoreParts,
  removals: Removals,
): Pick<StreamContext, 'outages' | 'watcher' | 'follow'> {
  const outages = new Outages(timers, announcer);
  const othersWrite = writing === undefined || shared;
  const hasUnflushed = (streamId: number): boolean => followed?.streams.laneOf(streamId) !== undefined;
  return {
    outages,
    watcher: othersWrite
      ? new Watcher({ coordinator, segments, followers, removals, outages, hasUnflushed })
      : undefined,
    follow: (streamId, follower) => {
      followers.add(streamId, follower);
      const held = writing?.writer.memoryOf(streamId) ?? followed?.streams.laneOf(streamId);
      held?.memtable.follow(streamId, held.durableEnd);
      return () => {
        followers.remove(streamId, follower);
      };
    },
  };
}
