/** Indexes the frames that recovery found in a ring, before anything can read, flush or append to it. */
import type { LaneIndex } from '../../append/lane-options.ts';
import { type Sliced, visit } from '../../base/slices.ts';
import { type Followed, Memtable } from '../../memtable/memtable.ts';
import { FRAME_KIND } from '../../record/frame-format.ts';
import { slotBase } from '../../ring/geometry.ts';
import { LogPositions } from '../../ring/log-positions.ts';
import type { OpenedLog } from './open-log.ts';

export function* recoveredMemtable(
  { ring, geometry, recovered }: Pick<OpenedLog, 'ring' | 'geometry' | 'recovered'>,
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
