/** The streams of a diskless or read-only store: they hold what the coordinator has committed, and nothing else. */
import type { ChangeGate } from '../../base/change-gate.ts';
import { type Coordinator, ONE_RUN, type Trimmed } from '../../coordinator/coordinator.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { outOfRange } from '../../errors/offset-checks.ts';
import type { UnflushedRecords } from '../../read/cursor.ts';
import type { StoredEnd, UnflushedTotals } from '../../read/stream-info.ts';
import { isIndexName } from '../../record/feed-definition.ts';
import type { StreamState, StreamTail } from '../../stream/tail.ts';
import type { Trimming } from '../../deletion/retention/trimming.ts';
import type { StoreWriter } from '../writer/store-writer.ts';

export interface CommittedTailParts {
  readonly coordinator: Coordinator;
  /** Holds the appends that wait for their commit. Absent in a read-only store. */
  readonly writer: Pick<StoreWriter, 'lane' | 'hurry'> | undefined;
  /** Throws in a read-only store. */
  readonly trimming: () => Trimming;
  /** Of a store with a replica. */
  readonly gate?: ChangeGate | undefined;
}

const NOTHING_ASSIGNED: StoredEnd = { nextOffset: -1, epoch: 0 };
const NO_TOTALS: UnflushedTotals = { records: 0, userBytes: 0, voidFrom: Infinity };
const NO_RECORDS: UnflushedRecords = {
  firstOffset: () => undefined,
  voidFrom: () => Infinity,
  truncations: () => ({ count: 0, lowest: Infinity }),
  read: () => undefined,
  visit: () => undefined,
  readBefore: () => undefined,
};

export function committedTail({ coordinator, writer, trimming, gate }: CommittedTailParts): StreamTail {
  async function endBeyond(stream: StreamState, offset: number): Promise<number> {
    if (stream.committedEnd <= offset) {
      const journal = isIndexName(stream.name) ? await coordinator.feedJournal(stream.streamId, 0, 0) : undefined;
      const nextOffset = journal?.nextPosition ?? (await coordinator.findRuns(stream.streamId, 0, ONE_RUN)).nextOffset;
      stream.committedEnd = Math.max(stream.committedEnd, nextOffset);
    }
    return stream.committedEnd;
  }
  /** The coordinator cannot tell a caller's trim from one of retention. */
  async function trimAsEdit(through: ChangeGate, streamId: number, beforeOffset: number): Promise<Trimmed> {
    const moves = (await coordinator.findRuns(streamId, 0, ONE_RUN)).firstOffset < beforeOffset;
    if (moves) await through.pass();
    const trimmed = await coordinator.trim(streamId, beforeOffset);
    if (moves) through.edits += 1;
    return trimmed;
  }
  return {
    unflushed: NO_RECORDS,
    unflushedTotals: () => NO_TOTALS,
    durableNextOffset: (_streamId, stored) => Math.max(stored.nextOffset, stored.firstOffset),
    look: () => undefined,
    assignedEnd: () => NOTHING_ASSIGNED,
    endBeyond,
    isUnassigned: () => false,
    whenPlaced: () => undefined,
    hasUncommitted: (streamId) => writer?.lane.memtable.firstOffset(streamId) !== undefined,
    earlierAppends: (stream) => writer?.lane.earlierAppends(stream),
    trim: (stream, beforeOffset, earlier) => {
      const ready = endBeyond(stream, beforeOffset - 1).then((end) => {
        if (beforeOffset > end) throw outOfRange(stream.name, beforeOffset, end);
        if (earlier !== undefined) writer?.hurry?.(earlier);
        return earlier;
      });
      // It is awaited only after the stream's earlier trims.
      ready.catch(() => undefined);
      const { streamId } = stream;
      const move = (): Promise<Trimmed> =>
        gate ? trimAsEdit(gate, streamId, beforeOffset) : coordinator.trim(streamId, beforeOffset);
      return trimming().trim(streamId, move, ready);
    },
    truncator: ({ name }) => {
      throw new MillraceError(
        'ERR_MILLRACE_UNSUPPORTED',
        `${name}: truncation is not supported in a store without a WAL: trim or delete the stream instead`,
        { details: { stream: name } },
      );
    },
    catchUp: () => Promise.resolve(),
    deleted: () => undefined,
    released: () => undefined,
  };
}
