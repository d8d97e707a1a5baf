/** Questions about streams and their runs. They judge nothing, and change nothing but what is counted for the next. */
import { required } from '../../base/assert.ts';
import { mapped, type Sliced, visit } from '../../base/slices.ts';
import type {
  FindLimits,
  FoundRun,
  FoundRuns,
  StreamFilter,
  RunsAnswer,
  RunsQuestion,
  StreamSize,
  StreamTotals,
} from '../coordinator.ts';
import { applyFilterSliced, distinctIds, isByName, isConfigured } from '../select-streams.ts';
import { isIndexName } from '../../record/feed-definition.ts';
import { type Mutable, small } from '../../record/run-columns.ts';
import { type StreamDescription, withMetadata } from '../../record/stream-config.ts';
import type { ObjectRow, PendingTrim, StreamExtras, StreamRow } from '../state/rows.ts';
import { ObjectCounts } from '../state/object-counts.ts';
import { logStartOf } from '../state/pending-trims.ts';
import { isDense } from '../state/run-links.ts';
import { keptRunOf, RUN } from '../state/run-table.ts';
import { RunTimes } from '../state/run-times.ts';
import { copyConfig } from '../state/shared-config.ts';
import { keyOf, type State } from '../state/state.ts';
import { indexBeyond, trackingAnchor } from '../state/stream-runs.ts';
import { isConsumerName } from '../../record/consumer-state.ts';

/** A list of fewer runs is walked for each question, which keeps nothing in memory. */
const SUMMARY_RUNS_MIN = 64;
/** Below this share of all streams, sorting the configured ones is cheaper than finding them among the names. */
const FEW_CONFIGURED_SHARE = 1 / 64;

export function describeStream({ streamId, name, config, metadata }: StreamRow): StreamDescription {
  return { streamId, name, config: withMetadata(copyConfig(config), metadata) };
}

/** Without the metadata, which costs its size to describe. */
export function describeSettings({ streamId, name, config }: StreamRow): StreamDescription {
  return { streamId, name, config: copyConfig(config) };
}

export function* listStreams(state: State, filter: StreamFilter): Sliced<StreamDescription[]> {
  const rows = yield* streamRows(state, filter);
  return yield* mapped(rows, ({ metadata = '' }) => 2 + metadata.length / 16, describeStream);
}

function* streamRows(state: State, filter: StreamFilter): Sliced<StreamRow[]> {
  const { streamIds, ...others } = filter;
  if (streamIds !== undefined) {
    const named: StreamRow[] = [];
    yield* visit(yield* distinctIds(streamIds), 0.5, (streamId) => {
      const stream = state.streams.get(streamId);
      if (stream !== undefined) named.push(stream);
    });
    return yield* applyFilterSliced(named, others);
  }
  if (filter.names !== undefined)
    return yield* applyFilterSliced(
      [...new Set(filter.names)].flatMap((name) => state.streams.named(name) ?? []),
      filter,
    );
  if (isIndexName(filter.prefix ?? '')) {
    const indexes = Array.from(state.feeds.keys(), (streamId) => state.stream(streamId));
    return yield* applyFilterSliced(indexes, filter);
  }
  const areFew = state.streams.configuredCount <= state.streams.size * FEW_CONFIGURED_SHARE;
  if (filter.configured === true && (areFew || !isByName(filter))) {
    const configured: StreamRow[] = [];
    yield* state.streams.visit((stream) => configured.push(stream), isConfigured);
    return yield* applyFilterSliced(configured, filter);
  }
  return yield* isByName(filter)
    ? pageOfStreams(state, filter)
    : mapped(state.streams.values(), 0.2, (stream) => stream);
}

function* pageOfStreams(
  state: State,
  { prefix = '', after = '', limit = Infinity, configured }: StreamFilter,
): Sliced<StreamRow[]> {
  const found: StreamRow[] = [];
  const names = isConsumerName(prefix) ? state.consumerNames : yield* state.names();
  for (const name of names.from(after > prefix ? after : prefix)) {
    if (found.length + 1 > limit || !name.startsWith(prefix)) break;
    const stream = required(state.streams.named(name), 'every indexed name has its stream');
    if (name !== after && (configured !== true || isConfigured(stream.config))) found.push(stream);
    yield 1;
  }
  return found;
}

/** `key`: that of the run's object, where it is known. */
export function foundRun(state: State, row: number, key?: string): FoundRun {
  const { runs } = state;
  // A spread takes twenty times as long: 2.4 us a run.
  const run = keptRunOf(runs, row) as Mutable<FoundRun>;
  run.endOffset = small(runs.get(row, RUN.endOffset));
  run.objectKey = key ?? keyOf(state.object(runs.get(row, RUN.objectNumber)));
  return run;
}

/** Keys of the objects that were read: formatting and hashing one anew costs a point read a microsecond or two. */
const keys = new WeakMap<ObjectRow, string>();

function rememberedKey(object: ObjectRow): string {
  let key = keys.get(object);
  if (key === undefined) keys.set(object, (key = keyOf(object)));
  return key;
}

export function findRuns(state: State, stream: StreamRow, fromOffset: number, limits: FindLimits): FoundRuns {
  const { nextOffset } = stream;
  const firstOffset = logStartOf(stream);
  const found: FoundRun[] = [];
  let bytes = 0;
  const start = indexBeyond(state, stream, Math.max(fromOffset, firstOffset));
  for (let index = start; index < stream.runs.length && found.length < limits.maxRuns; index += 1) {
    const row = stream.runs.at(index);
    if (state.runs.get(row, RUN.endOffset) === state.runs.get(row, RUN.firstOffset)) continue;
    if (found.length > 0 && bytes >= limits.maxBytes) break;
    bytes += state.runs.get(row, RUN.byteLength);
    found.push(foundRun(state, row, rememberedKey(state.object(state.runs.get(row, RUN.objectNumber)))));
  }
  return { firstOffset, nextOffset, epoch: stream.epoch, runs: found };
}

export function findRunsBefore(state: State, stream: StreamRow, beforeOffset: number, maxRuns: number): FoundRuns {
  const { runs } = state;
  const firstOffset = logStartOf(stream);
  const found: FoundRun[] = [];
  const start = Math.min(indexBeyond(state, stream, beforeOffset - 1), stream.runs.length - 1);
  for (let index = beforeOffset > firstOffset ? start : -1; index >= 0 && found.length < maxRuns; index -= 1) {
    const row = stream.runs.at(index);
    if (runs.get(row, RUN.endOffset) <= firstOffset) break;
    if (runs.get(row, RUN.records) === 0) continue;
    found.push(foundRun(state, row, rememberedKey(state.object(runs.get(row, RUN.objectNumber)))));
  }
  return { firstOffset, nextOffset: stream.nextOffset, epoch: stream.epoch, runs: found };
}

export function findTrackingRuns(state: State, stream: StreamRow): FoundRun[] {
  const found: FoundRun[] = [];
  for (let index = trackingAnchor(state, stream); index < stream.runs.length; index += 1) {
    const row = stream.runs.at(index);
    const isSnapshot = state.runs.get(row, RUN.snapshot) === 1;
    if (isSnapshot || state.runs.get(row, RUN.trackingBytes) > 0) found.push(foundRun(state, row));
  }
  return found;
}

/** Timestamps need not ascend from run to run: the first run that reaches the timestamp counts. */
export function listOffsets(state: State, stream: StreamRow, timestamp: number): number | undefined {
  const index = timesOf(state, stream).find(stream.heldRuns, timestamp);
  if (index < 0) return undefined;
  return Math.max(state.runs.get(stream.runs.at(index), RUN.firstOffset), stream.firstOffset);
}

export function streamTotals(state: State, stream: StreamRow): StreamTotals {
  const { first, last } = timesOf(state, stream).span(stream.heldRuns);
  return {
    firstOffset: logStartOf(stream),
    nextOffset: stream.nextOffset,
    epoch: stream.epoch,
    records: readableRecords(state, stream),
    userBytes: stream.userBytes,
    trackingBytes: stream.trackingBytes,
    storedBytes: stream.storedBytes,
    runs: stream.runs.length - stream.heldRuns,
    segments: objectCountsOf(state, stream).objects,
    firstTimestamp: first === Infinity ? undefined : first,
    lastTimestamp: last === -Infinity ? undefined : last,
    heldBytes: stream.heldBytes,
  };
}

export function* streamSizes(state: State, streamIds: readonly number[]): Sliced<StreamSize[]> {
  const sizes: StreamSize[] = [];
  for (const streamId of streamIds) {
    const stream = state.streams.get(streamId);
    if (stream === undefined) continue;
    const { nextOffset, epoch, userBytes, storedBytes, heldBytes } = stream;
    sizes.push({ streamId, firstOffset: logStartOf(stream), nextOffset, epoch, userBytes, storedBytes, heldBytes });
    yield 0.5;
  }
  return sizes;
}

export function findManyRuns(state: State, questions: readonly RunsQuestion[], limits: FindLimits): RunsAnswer[] {
  return questions.map(({ streamId, fromOffset, unless }) => {
    const stream = state.streams.get(streamId);
    if (stream === undefined) return 'gone';
    const found = findRuns(state, stream, fromOffset, limits);
    const isKnown = found.firstOffset === unless?.firstOffset && found.epoch === unless.epoch;
    return isKnown && found.nextOffset === fromOffset ? 'unchanged' : found;
  });
}

/** The latest one of each stream that has any, by stream id. */
export function pendingTrims(state: State): Map<number, PendingTrim> {
  const latest = new Map<number, PendingTrim>();
  for (const stream of state.trimming.values()) {
    const trim = stream.pendingTrims.at(-1);
    if (trim !== undefined) latest.set(stream.streamId, trim);
  }
  return latest;
}

function timesOf(state: State, stream: StreamRow): RunTimes {
  const times = stream.extras?.times ?? new RunTimes(state.runs, stream.runs);
  keepSummary(stream, 'times', times);
  return times;
}

/** Once it is kept, `countVisible` keeps it current. */
function objectCountsOf(state: State, stream: StreamRow): ObjectCounts {
  let counts = stream.extras?.objectCounts;
  if (counts === undefined) {
    counts = new ObjectCounts();
    for (let index = stream.heldRuns; index < stream.runs.length; index += 1) {
      counts.add(state.runs.get(stream.runs.at(index), RUN.objectNumber), 1);
    }
  }
  keepSummary(stream, 'objectCounts', counts);
  return counts;
}

/** Keeps it for the next question while the stream has many runs. */
function keepSummary<Name extends 'times' | 'objectCounts'>(
  stream: StreamRow,
  name: Name,
  summary: StreamExtras[Name],
): void {
  if (stream.runs.length >= SUMMARY_RUNS_MIN) (stream.extras ??= {})[name] = summary;
  else if (stream.extras?.[name] !== undefined) stream.extras[name] = undefined;
}

export function readableRecords(state: State, stream: StreamRow): number {
  return stream.records - recordsBelowStart(state, stream);
}

/** Records of a dense run that the log start cuts off. */
function recordsBelowStart(state: State, stream: StreamRow): number {
  if (stream.heldRuns === stream.runs.length) return 0;
  const row = stream.runs.at(stream.heldRuns);
  const below = stream.firstOffset - state.runs.get(row, RUN.firstOffset);
  return below > 0 && isDense(state, row) ? below : 0;
}
