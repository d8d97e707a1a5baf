/** Finds the expired records of a stream, also inside a run. */
import { type DateMarker, DateMarkers, FUTURE_MAX, provesStored } from '../compaction/common/date-markers.ts';
import { type Coordinator, type FoundRun, ONE_RUN } from '../coordinator/coordinator.ts';
import type { SegmentAccess } from '../read/segment-access.ts';
import type { StreamDescription } from '../record/stream-config.ts';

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
 * Ever longer prefixes of records that are older than `cutoff`. Those stamped in the far future count from when they
 * were stored, and go only to make way for an expired record behind them.
 */
export async function* expiredPrefixes(
  source: RecordSource,
  streamId: number,
  cutoff: number,
  now: number,
  onHeldUp?: (future: StoredPrefix) => void,
): AsyncGenerator<RetainedFrom> {
  const dates = new DateMarkers(source.coordinator);
  let markers: DateMarker[] | undefined;
  const isOld = async ({ endOffset, epoch, objectKey }: StoredPrefix): Promise<boolean> => {
    if ((await dates.committedAt(objectKey)) < cutoff) return true;
    markers ??= await dates.read(streamId);
    return provesStored(markers, epoch, endOffset, cutoff);
  };
  let found: RetainedFrom | undefined;
  let future: StoredPrefix | undefined;
  for await (const { isFuture, ...prefix } of leadingStretches(source, streamId, cutoff, now + FUTURE_MAX)) {
    if (isFuture) {
      future = prefix;
      continue;
    }
    if (future !== undefined && !(await isOld(future))) {
      onHeldUp?.(future);
      break;
    }
    future = undefined;
    found = { offset: prefix.endOffset, epoch: prefix.epoch, objectKey: found?.objectKey ?? prefix.objectKey };
    yield found;
  }
}

/** Records in a row that are all stamped before `cutoff` or all beyond `horizon`, up to the first that is neither. */
async function* leadingStretches(
  { coordinator, segments }: RecordSource,
  streamId: number,
  cutoff: number,
  horizon: number,
): AsyncGenerator<StoredPrefix & { readonly isFuture: boolean }> {
  for await (const { run, from, epoch } of runsOf(coordinator, streamId)) {
    if (run.records === 0) continue;
    const { objectKey } = run;
    if (run.firstTimestamp > horizon) {
      yield { endOffset: run.endOffset, epoch, objectKey, isFuture: true };
      continue;
    }
    if (run.firstTimestamp >= cutoff) return;
    const younger = run.lastTimestamp < cutoff ? undefined : (await segments.index(run)).offsetSince(cutoff);
    const start = Math.max(from, Math.min(younger ?? Infinity, run.endOffset));
    if (start > from) yield { endOffset: start, epoch, objectKey, isFuture: false };
    if (start === run.endOffset) continue;
    for await (const batch of segments.scan(run, start, { readBytes: READ_BYTES })) {
      for (let index = 0; index < batch.length; index += 1) {
        const timestamp = batch.timestamp(index);
        const isFuture = timestamp > horizon;
        if (!isFuture && timestamp >= cutoff) return;
        const next = index + 1 < batch.length ? batch.timestamp(index + 1) : NaN;
        if (isFuture ? next > horizon : next < cutoff) continue;
        yield { endOffset: batch.offset(index) + 1, epoch, objectKey, isFuture };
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
