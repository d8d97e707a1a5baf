/** Lanes of producers whose records find no room in segments. They stay in the WAL, and are read from their rings. */
import type { MillraceError } from '../../errors/millrace-error.ts';
import { Memtable } from '../../memtable/memtable.ts';
import { slotBase } from '../../ring/geometry.ts';
import { LogPositions } from '../../ring/log-positions.ts';
import type { OpenedLog } from './open-log.ts';
import { type RecoveredStream, recoveredStreams } from './recovered-streams.ts';

export interface StrandedStream {
  readonly recovered: RecoveredStream;
  readonly memtable: Memtable;
  readonly durableEnd: number;
}

/** While a store has these it takes no appends, and its WAL files must stay as they are. */
export interface Stranded {
  readonly failure: MillraceError;
  readonly streams: ReadonlyMap<number, StrandedStream>;
}

/** Adds the streams of a lane to those of others. */
export function strand(log: OpenedLog, failure: MillraceError, others: Stranded | undefined): Stranded {
  const { ring, geometry } = log;
  const { frames, start } = log.recovered;
  const positions = new LogPositions(geometry, start.slotSequence);
  const memtable = new Memtable(ring, positions);
  for (const { header, slotSequence, at } of frames) {
    const position = positions.of(slotSequence, at - slotBase(geometry, slotSequence));
    if (header.offsetSpan > 0) memtable.add(header.streamId, header.firstOffset, position);
  }
  const durableEnd = positions.of(start.slotSequence, 0);
  const streams = new Map(others?.streams);
  for (const [streamId, recovered] of recoveredStreams(ring, frames)) {
    streams.set(streamId, { recovered, memtable, durableEnd });
  }
  return { failure, streams };
}
