/** Lanes of producers whose records find no room in segments. They stay in the WAL, and are read from their rings. */
import { type Sliced, visit } from '../../base/slices.ts';
import type { MillraceError } from '../../errors/millrace-error.ts';
import type { Memtable } from '../../memtable/memtable.ts';
import type { OpenedLog } from './open-log.ts';
import { recoveredMemtable } from './recovered-memtable.ts';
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
export function* strand(log: OpenedLog, failure: MillraceError, others: Stranded | undefined): Sliced<Stranded> {
  const { frames, start } = log.recovered;
  const { memtable, positions } = yield* recoveredMemtable(log);
  const durableEnd = positions.of(start.slotSequence, 0);
  const streams = new Map<number, StrandedStream>();
  yield* visit(others?.streams ?? [], 0.5, ([streamId, stream]) => streams.set(streamId, stream));
  yield* visit(yield* recoveredStreams(log.ring, frames), 1, ([streamId, recovered]) =>
    streams.set(streamId, { recovered, memtable, durableEnd }),
  );
  return { failure, streams };
}
