/** Finds the expired records of a stream, also inside a run. */
import { DateMarkers, FUTURE_MAX, storedEnd } from '../../compaction/common/date-markers.ts';
import type { DateMarker } from '../../record/offset-markers.ts';
import { type Coordinator, type FoundRun, ONE_RUN } from '../../coordinator/coordinator.ts';
import type { SegmentAccess } from '../../read/segment-access.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import { isEarly } from '../../base/early-time.ts';

const MORE_RUNS = { maxRuns: 64, maxBytes: Number.MAX_SAFE_INTEGER };
const READ_BYTES = 128 * 1024;

export interface RecordSource {
  readonly coordinator: Coordinator;
  readonly segments: SegmentAccess;
}

/** The records of a stream in front of `offset` may go, as long as it is at `epoch`. */
export interface RetainedFrom {
  readonly offset: number;
  readonly epoch: number;
  /** The first of the objects that hold them. */
  readonly objectKey: string;
}

/** The records of a stream below `endOffset`. */
export interface StoredPrefix {
  readonly endOffset: number;
  readonly epoch: number;
  /** The segment with the last of them. */
  readonly objectKey: string;
}

/** A new first offset, with the config and the epoch that it was judged by. */
export interface Trim extends Pick<RetainedFrom, 'offset' | 'epoch'> {
  readonly stream: StreamDescription;
}

/**
 * Ever longer prefixes of records that are older than `cutoff`. Those stamped early or in the far future count from
 * when they were stored, and the latter go only to make way for an expired record behind them.
 */
export async function* expiredPrefixes(
  source: RecordSource,
  streamId: number,
  cutoff: number,
  now: number,
  onHeldUp?: (young: StoredPrefix) => void,
): AsyncGenerator<RetainedFrom> {
  const dates = new DateMarkers(source.coordinator);
  let markers: DateMarker[] | undefined;
  // The records of the segment below this offset were stored before the cutoff.
  const oldEnd = async (epoch: number, objectKey: string): Promise<number> => {
    if ((await dates.committedAt(objectKey)) < cutoff) return Infinity;
    return storedEnd((markers ??= await dates.read(streamId)), epoch, cutoff);
  };
  let found: RetainedFrom | undefined;
  let future: StoredPrefix | undefined;
  for await (const { kind, ...prefix } of leadingStretches(source, streamId, cutoff, now, oldEnd)) {
    if (kind === 'young') return onHeldUp?.(prefix);
    if (kind === 'future') {
      future = prefix;
      continue;
    }
    if (future !== undefined && future.endOffset > (await oldEnd(future.epoch, future.objectKey)))
      return onHeldUp?.(future);
    future = undefined;
    found = { offset: prefix.endOffset, epoch: prefix.epoch, objectKey: found?.objectKey ?? prefix.objectKey };
    yield found;
  }
}

/**
 * Records in a row that have all expired or are all in the far future, up to the first that is neither. If that one has
 * an early timestamp, it comes last as `young`.
 */
async function* leadingStretches(
  { coordinator, segments }: RecordSource,
  streamId: number,
  cutoff: number,
  now: number,
  oldEnd: (epoch: number, objectKey: string) => Promise<number>,
): AsyncGenerator<StoredPrefix & { readonly kind: 'expired' | 'future' | 'young' }, void, void> {
  const horizon = now + FUTURE_MAX;
  for await (const { run, from, epoch } of runsOf(coordinator, streamId)) {
    if (run.records === 0) continue;
    const { objectKey } = run;
    if (run.firstTimestamp > horizon) {
      yield { endOffset: run.endOffset, epoch, objectKey, kind: 'future' };
      continue;
    }
    if (run.firstTimestamp >= cutoff) return;
    const younger = run.lastTimestamp < cutoff ? undefined : (await segments.index(run)).offsetSince(cutoff);
    const youngFrom = isEarly(run.firstTimestamp, now) ? await oldEnd(epoch, objectKey) : Infinity;
    const start = Math.max(from, Math.min(younger ?? Infinity, youngFrom, run.endOffset));
    if (start > from) yield { endOffset: start, epoch, objectKey, kind: 'expired' };
    if (start === run.endOffset) continue;
    for await (const batch of segments.scan(run, start, { readBytes: READ_BYTES })) {
      for (let index = 0; index < batch.length; index += 1) {
        const timestamp = batch.timestamp(index);
        const isFuture = timestamp > horizon;
        if (!isFuture && timestamp >= cutoff) return;
        const endOffset = batch.offset(index) + 1;
        if (endOffset > youngFrom && isEarly(timestamp, now))
          return yield { endOffset, epoch, objectKey, kind: 'young' };
        const next = index + 1 < batch.length ? batch.timestamp(index + 1) : NaN;
        if (isFuture ? next > horizon : next < cutoff && !isEarly(next, now)) continue;
        yield { endOffset, epoch, objectKey, kind: isFuture ? 'future' : 'expired' };
      }
    }
  }
}

/** The end of the leading runs without which the stream still holds `maxBytes`; 0 without any. */
export async function excessEnd(coordinator: Coordinator, streamId: number, maxBytes: number): Promise<number> {
  const { userBytes, nextOffset } = await coordinator.streamTotals(streamId);
  let rest = userBytes;
  let end = 0;
  for await (const { run } of runsOf(coordinator, streamId)) {
    rest -= run.userBytes;
    if (rest < maxBytes || run.endOffset >= nextOffset) break;
    end = run.endOffset;
  }
  return end;
}

/** From the log start on, each with its first readable offset. Ends early when the stream changes in between. */
export async function* runsOf(
  coordinator: Coordinator,
  streamId: number,
): AsyncGenerator<{ run: FoundRun; from: number; epoch: number }> {
  let found = await coordinator.findRuns(streamId, 0, ONE_RUN);
  const { firstOffset, epoch } = found;
  let from = firstOffset;
  while (found.runs.length > 0 && found.epoch === epoch && found.firstOffset === firstOffset) {
    for (const run of found.runs) {
      yield { run, from, epoch };
      from = run.endOffset;
    }
    found = await coordinator.findRuns(streamId, from, MORE_RUNS);
  }
}
