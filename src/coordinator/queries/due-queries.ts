/** What timers ask about all streams. Each answer costs its size. */
import { mapped, type Sliced, visit } from '../../base/slices.ts';
import { haveSameSettings, isPlain, STREAM_CONFIG_DEFAULT, type StreamConfig } from '../../record/stream-config.ts';
import { isEarly } from '../../base/early-time.ts';
import type { StreamRules } from '../coordinator.ts';
import { isConfigured } from '../select-streams.ts';
import type { StreamRow } from '../state/rows.ts';
import { RUN } from '../state/run-table.ts';
import { reconfiguredSince } from '../state/reconfigured.ts';
import type { State } from '../state/state.ts';
import { buildIndex } from '../state/stream-index.ts';
import { indexBeyond } from '../state/stream-runs.ts';

/** The config that all others are compared with: that of the first stream that was indexed. */
const models = new WeakMap<State, StreamConfig>();

/** A stamp is the count of reconfigurations. */
export function* streamRules(state: State, since?: number): Sliced<StreamRules> {
  const deadlines = yield* buildIndex(state, deadlineOf, (config) => config.deletionDeadline !== undefined);
  const shared = yield* sharedConfig(state);
  return {
    shortestDeadline: deadlines.least(),
    sharedConfig: shared,
    arePlain: state.streams.configs().every(isPlain),
    changed: since === undefined ? 'all' : reconfiguredSince(state, since),
    known: shared && { get: () => shared },
    stamp: state.reconfigurations,
  };
}

function* sharedConfig(state: State): Sliced<StreamConfig | undefined> {
  const { configuredCount, size } = state.streams;
  if (configuredCount === 0) return STREAM_CONFIG_DEFAULT;
  if (configuredCount < size) return undefined;
  const unlike = yield* buildIndex(state, unlikeModel, (config) => unlikeModel(state, { config }) === 0);
  return unlike.least() === Infinity ? models.get(state) : undefined;
}

function deadlineOf(_: State, { config }: StreamRow): number {
  return config.deletionDeadline ?? Infinity;
}

function unlikeModel(state: State, { config }: Pick<StreamRow, 'config'>): number {
  const model = models.get(state) ?? config;
  if (model === config) models.set(state, model);
  return haveSameSettings(model, config) ? Infinity : 0;
}

export type ConfiguredStream = Readonly<Pick<StreamRow, 'streamId' | 'config' | 'userBytes'>>;

export function* someConfigured(
  state: State,
  streamIds: Iterable<number>,
  test: (stream: ConfiguredStream) => boolean,
): Sliced<boolean> {
  let isFound = false;
  yield* visit(state.streams.configuredCount === 0 ? [] : streamIds, 1, (streamId) => {
    const stream = isFound ? undefined : state.streams.get(streamId);
    if (stream !== undefined && isConfigured(stream.config)) isFound = test(stream);
  });
  return isFound;
}

export function* dueStreams(state: State, now: number, unit: 'runs' | 'records'): Sliced<number[]> {
  const due = yield* (unit === 'runs' ? streamsWithExcessRuns : streamsWithExpiredRecords)(state, now);
  return yield* mapped(due, 0.2, (streamId) => streamId);
}

/** Streams whose oldest run retention may let go. `postgres/due-streams.ts` has the same rules in SQL. */
export function* streamsWithExcessRuns(state: State, now: number): Sliced<Iterable<number>> {
  const isLimited = ({ retention }: StreamConfig): boolean => (retention.maxAge ?? retention.maxBytes) !== undefined;
  return (yield* buildIndex(state, firstExcess, isLimited)).below(now);
}

function firstExcess(state: State, stream: StreamRow): number {
  const { retention, cleanup } = stream.config;
  const { maxAge = Infinity } = retention;
  const maxBytes = cleanup === 'compact' ? Infinity : (retention.maxBytes ?? Infinity);
  if ((maxAge === Infinity && maxBytes === Infinity) || stream.firstOffset === stream.nextOffset) return Infinity;
  const { runs } = state;
  const oldest = stream.runs.at(indexBeyond(state, stream, stream.firstOffset));
  const hasRecords = runs.get(oldest, RUN.records) > 0;
  const isExcess = !hasRecords || stream.userBytes - runs.get(oldest, RUN.userBytes) >= maxBytes;
  // The newest run goes by age only.
  if (isExcess && runs.get(oldest, RUN.endOffset) < stream.nextOffset) return -Infinity;
  const isDated = hasRecords && !isEarly(runs.get(oldest, RUN.firstTimestamp), state.now);
  return isDated ? runs.get(oldest, RUN.lastTimestamp) + maxAge : Infinity;
}

/** Streams whose oldest records may be past `retention.maxAge`. */
function* streamsWithExpiredRecords(state: State, now: number): Sliced<Iterable<number>> {
  return (yield* buildIndex(state, firstExpiry, ({ retention }) => retention.maxAge !== undefined)).below(now);
}

/** A run that is stamped in the future does not hold up those behind it. */
function firstExpiry(state: State, stream: StreamRow): number {
  const { maxAge } = stream.config.retention;
  if (maxAge === undefined) return Infinity;
  let oldest = Infinity;
  for (let index = stream.heldRuns; index < stream.runs.length && oldest > state.now; index += 1) {
    const row = stream.runs.at(index);
    if (state.runs.get(row, RUN.records) > 0) oldest = Math.min(oldest, state.runs.get(row, RUN.firstTimestamp));
  }
  return oldest + maxAge;
}

export function* largestStreams(state: State, count: number): Sliced<number[]> {
  return (yield* buildIndex(state, negatedSize)).lowest(count);
}

function negatedSize(_: State, { storedBytes }: StreamRow): number {
  return storedBytes > 0 ? -storedBytes : Infinity;
}

export function* trackedStreams(state: State): Sliced<number[]> {
  return [...(yield* buildIndex(state, unlessUntracked)).below(Infinity)];
}

function unlessUntracked(_: State, stream: StreamRow): number {
  return stream.trackingRuns + stream.snapshotRuns + stream.consumers.size > 0 ? 0 : Infinity;
}
