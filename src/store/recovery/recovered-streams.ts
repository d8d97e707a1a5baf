/** What the WAL says of each stream behind its segments, gathered once at open. */
import type { LaneIndex } from '../../append/lane-options.ts';
import { type Sliced, visit } from '../../base/slices.ts';
import { type Followed, Memtable } from '../../memtable/memtable.ts';
import { FRAME_KIND } from '../../record/frame-format.ts';
import { trackingIn } from '../../record/tracking-frames.ts';
import type { TrackingEntry } from '../../record/tracking-format.ts';
import type { StoredEnd } from '../../read/stream-info.ts';
import { type RingGeometry, slotBase } from '../../ring/geometry.ts';
import { LogPositions } from '../../ring/log-positions.ts';
import type { RecoveredFrame } from '../../wal/recovered-frames.ts';
import type { RecoveredLane } from '../../wal/recovery.ts';

export interface RecoveredStream {
  nextOffset: number;
  epoch: number;
  /** Where truncations let it go on, and the epochs from then on. In log order, like the tracking. */
  truncated: readonly StoredEnd[];
  tracking: readonly TrackingEntry[];
}

/** Shared by the streams without truncations or tracking, which are nearly all. */
const NONE: readonly never[] = [];

function adding<Item>(list: readonly Item[], item: Item): readonly Item[] {
  if (list === NONE) return [item];
  (list as Item[]).push(item);
  return list;
}

export function* recoveredStreams(
  ring: SharedArrayBuffer,
  frames: Iterable<RecoveredFrame>,
): Sliced<Map<number, RecoveredStream>> {
  const view = new DataView(ring);
  const streams = new Map<number, RecoveredStream>();
  yield* visit(frames, 1, ({ header, at }) => {
    const { kind, streamId, firstOffset, offsetSpan, epoch } = header;
    const stream = streams.get(streamId) ?? { nextOffset: 0, epoch: 0, truncated: NONE, tracking: NONE };
    streams.set(streamId, stream);
    stream.nextOffset = firstOffset + offsetSpan;
    stream.epoch = Math.max(stream.epoch, epoch);
    if (kind === FRAME_KIND.truncation) stream.truncated = adding(stream.truncated, { nextOffset: firstOffset, epoch });
    for (const entry of trackingIn(view, at, header)) stream.tracking = adding(stream.tracking, entry);
  });
  return streams;
}

/** Indexes the frames that recovery found in a ring, before anything can read, flush or append to it. */
export function* recoveredMemtable(
  { ring, geometry, recovered }: { ring: SharedArrayBuffer; geometry: RingGeometry; recovered: RecoveredLane },
  followed?: Followed,
): Sliced<LaneIndex> {
  const positions = new LogPositions(geometry, recovered.start.slotSequence);
  const memtable = new Memtable(ring, positions, followed);
  yield* visit(recovered.frames, 1, ({ header, slotSequence, at }) => {
    const { kind, streamId, firstOffset } = header;
    const position = positions.of(slotSequence, at - slotBase(geometry, slotSequence));
    if (kind === FRAME_KIND.truncation) memtable.truncate(streamId, firstOffset, position);
    else if (header.offsetSpan > 0) memtable.add(streamId, firstOffset, position);
  });
  return { memtable, positions };
}
