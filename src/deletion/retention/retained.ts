/**
 * Finds the expired records of a stream, also inside a run.
 *
 * Two kinds of timestamp say nothing about a record's age: *early* ones, from before 1973, and *future* ones, over a
 * day ahead. Such a record ages from when it was stored, which is the commit of its first segment. A future one is
 * removed only together with an expired record that follows it. While the store's own clock is before 1973, no
 * timestamp counts as early.
 *
 * A rewrite gives a segment a new commit time, so compaction first saves the old time in the coordinator, as a *date
 * marker*. To limit the number of markers, the time may be rounded up by as much as `maxAge` / 32. If
 * `deletionDeadline` / 8 is shorter, that is the bound instead, though it is never below `maxAge` / 1,024. Without a
 * marker, the record ages from its last rewrite. But when retention first has to stop at such a record, it saves a
 * marker with the current time, so that further rewrites do not reset the age. The marker that compaction should have
 * saved is missing if:
 *
 * - the stream had no `maxAge` during the rewrite, or was truncated afterwards;
 * - the store's clock was ahead during the rewrite, so that the timestamp did not look like a future one;
 * - the disk was full, or a coordinator that the user supplied had no room for the marker;
 * - a release up to 0.2.0 rewrote the segment, or one up to 0.9.0 did and the timestamp is early;
 * - the manifest, which keeps its markers in memory, already held 32 for each MiB of V8's old-space limit;
 * - the stream has the maximum number of consumers. Markers are stored like consumers' offsets, and give way to them.
 *
 * While the disk is full or the stream has the maximum number of consumers, retention cannot save its marker either, so
 * the record ages from its last rewrite.
 */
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

/** Says that a stream's records below `offset` may be removed, provided that the stream is still at `epoch`. */
export interface RetainedFrom {
  readonly offset: number;
  readonly epoch: number;
  /** The first object that holds any of the removable records. */
  readonly objectKey: string;
}

/** The records of a stream below `endOffset`. */
export interface StoredPrefix {
  readonly endOffset: number;
  readonly epoch: number;
  /** The segment that holds the last of these records. */
  readonly objectKey: string;
}

/** A new log start for a stream, with the config and the epoch from which it was computed. */
export interface Trim extends Pick<RetainedFrom, 'offset' | 'epoch'> {
  readonly stream: StreamDescription;
}

/**
 * Yields ever longer prefixes of the stream whose records are older than `cutoff`. Records with future timestamps are
 * included only if an expired record follows them. If a record with an early or future timestamp ends the search
 * because it was stored too recently, `onHeldUp` gets the prefix that ends with it.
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
  // `oldEnd` returns the offset below which the segment's records are known to have been stored before the cutoff.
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
 * Yields the stream's oldest records in stretches, each of which is either all expired or all in the future. It stops
 * at the first record that is neither. If that record has an early timestamp, it is yielded last, as `young`.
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

/** Returns the offset up to which whole runs can be removed while the stream keeps `maxBytes`, or 0 if none can. */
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

/**
 * Yields the stream's runs from its log start on, each with its first readable offset as `from`. It ends early if the
 * stream is trimmed or truncated in the meantime.
 */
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
