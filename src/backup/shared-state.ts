/**
 * Turns the state of a local store into that of a shared one. With a WAL, consumers and publishers are in the segments;
 * a shared store has them in its coordinator, and never writes the snapshot that would release a run kept for them.
 */
import { required } from '../base/assert.ts';
import { sideBySide } from '../base/side-by-side.ts';
import { Slicer } from '../base/slices.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import { describeStream, findTrackingRuns } from '../coordinator/queries/stream-queries.ts';
import type { ImportedTracking } from '../coordinator/state-import.ts';
import type { StreamRow } from '../coordinator/state/rows.ts';
import { countVisible, killRun } from '../coordinator/state/run-links.ts';
import { RUN } from '../coordinator/state/run-table.ts';
import type { State } from '../coordinator/state/state.ts';
import { dropRuns, releaseHeld } from '../coordinator/state/stream-runs.ts';
import { throwIfAborted } from '../errors/aborted.ts';
import { MIB, REFERENCES_MAX } from '../limits/limits.ts';
import { CachingObjectStore } from '../object/caching-object-store.ts';
import type { ObjectStore } from '../object/object-store.ts';
import { SegmentAccess } from '../read/segment-access.ts';
import { definitionOf } from '../record/feed-definition.ts';
import { surplusDateMarkers } from '../record/tracking-eviction.ts';
import { decodeTracking, encodeTracking, type TrackingEntry } from '../record/tracking-format.ts';
import { TrackingState } from '../record/tracking-state.ts';
import { entriesOf } from '../tracking/tracking-loader.ts';

/** Tracking that is read in one step, where each run counts `RUN_BYTES` more. */
const STEP_BYTES: number = 2 * MIB;
const RUN_BYTES = 128;
/** Neighbouring runs share their requests through it. */
const CACHE_BYTES: number = 32 * MIB;

/** The runs that hold the tracking of some streams. */
type Step = Map<StreamRow, readonly FoundRun[]>;

/** Their snapshots, one after the other. They are kept off the heap, which the streams alone may nearly fill. */
interface SerializedStep {
  readonly streamIds: Float64Array;
  readonly lengths: Uint32Array;
  readonly bytes: Uint8Array;
}

/** Changes `state`, and returns the tracking that it no longer refers to. `objects` has its segments. */
export async function makeShared(
  state: State,
  objects: ObjectStore,
  storeId: Uint8Array,
  signal: AbortSignal | undefined,
): Promise<ImportedTracking> {
  dropUnfinishedFeeds(state);
  const segments = new SegmentAccess(new CachingObjectStore(objects, { maxBytes: CACHE_BYTES }), storeId, 0);
  const serialized: SerializedStep[] = [];
  for (const step of stepsOf(state)) serialized.push(await takeTracking(state, step, segments, signal));
  return { [Symbol.iterator]: () => deserialize(serialized) };
}

/** Only a store with a WAL deletes them as it opens. */
function dropUnfinishedFeeds(state: State): void {
  for (const streamId of state.feeds.keys()) {
    const index = state.stream(streamId);
    if (!definitionOf(describeStream(index)).isUnfinished) continue;
    dropRuns(state, index);
    state.removeStream(index);
  }
}

function* stepsOf(state: State): Generator<Step> {
  let step: Step = new Map();
  let bytes = 0;
  for (const stream of state.streams.values()) {
    const runs = findTrackingRuns(state, stream);
    if (runs.length > 0) step.set(stream, runs);
    for (const { trackingBytes } of runs) bytes += RUN_BYTES + trackingBytes;
    if (bytes < STEP_BYTES) continue;
    yield step;
    step = new Map();
    bytes = 0;
  }
  yield step;
}

async function takeTracking(
  state: State,
  step: Step,
  segments: SegmentAccess,
  signal: AbortSignal | undefined,
): Promise<SerializedStep> {
  const slicer = new Slicer();
  const entries = new Map<FoundRun, readonly TrackingEntry[]>();
  await sideBySide([...step.values()].flat().sort(byPlace), async (run) => {
    throwIfAborted(signal);
    entries.set(run, (await entriesOf(segments, run)).entries);
  });
  const snapshots: Uint8Array[] = [];
  for (const [stream, runs] of step) {
    const tracking = new TrackingState();
    for (const run of runs) tracking.apply(required(entries.get(run), 'every run of the step was read'));
    snapshots.push(encodeTracking(tracking.snapshot()));
    if (tracking.publishers.size > 0) stream.publisherCount = tracking.publishers.size;
    // Beside a WAL, the coordinator has only date markers. They now share their limit with the consumers.
    const surplus = surplusDateMarkers(stream.consumers, stream.firstOffset, REFERENCES_MAX - tracking.offsets.size);
    for (const reference of surplus) state.setConsumer(stream, reference, undefined);
    forgetTracking(state, stream);
    await slicer.spend(10 + stream.runs.length);
  }
  return {
    streamIds: Float64Array.from(step.keys(), ({ streamId }) => streamId),
    lengths: Uint32Array.from(snapshots, ({ length }) => length),
    bytes: Buffer.concat(snapshots),
  };
}

function byPlace(left: FoundRun, right: FoundRun): number {
  if (left.objectKey === right.objectKey) return left.byteOffset - right.byteOffset;
  return left.objectKey < right.objectKey ? -1 : 1;
}

/** Runs without a readable offset die. The others lose their tracking in their next rewrite, as if superseded. */
function forgetTracking(state: State, stream: StreamRow): void {
  const { runs } = state;
  const kept: number[] = [];
  for (let index = 0; index < stream.runs.length; index += 1) {
    const row = stream.runs.at(index);
    state.object(runs.get(row, RUN.objectNumber)).liveTrackingBytes -= runs.get(row, RUN.trackingBytes);
    runs.set(row, RUN.trackingBytes, 0);
    runs.set(row, RUN.snapshot, 0);
    if (index < stream.heldRuns || runs.get(row, RUN.firstOffset) < runs.get(row, RUN.endOffset)) {
      kept.push(row);
      continue;
    }
    countVisible(state, stream, row, -1);
    killRun(state, row);
  }
  stream.runs.replace(0, stream.runs.length, kept);
  stream.trackingBytes = stream.trackingRuns = stream.snapshotRuns = 0;
  releaseHeld(state, stream);
}

function* deserialize(steps: readonly SerializedStep[]): Generator<[number, TrackingEntry[]]> {
  for (const { streamIds, lengths, bytes } of steps) {
    let at = 0;
    for (const [index, length] of lengths.entries()) {
      const entries = required(decodeTracking(bytes.subarray(at, (at += length))), 'a snapshot was encoded here');
      yield [streamIds[index] as number, entries];
    }
  }
}
