/**
 * Remembers where tombstones have expired, among the coordinator's consumer offsets. An **expiry marker** has the
 * offset of the last tombstone that a job dropped. A **start marker** says that a consumer began after some expiries,
 * and so never had the values that they deleted: on a stream, after those up to its offset; on the index of a feed,
 * after those up to its time. Both are kept like date markers.
 */
import { isMillraceError } from '../errors/millrace-error.ts';
import {
  decodeMarkers,
  encodeMarker,
  hashConsumer,
  type Marker,
  type StartMarker,
  type StoredMarker,
} from '../record/offset-markers.ts';
import { type Coordinator, ONE_RUN } from './coordinator.ts';
import { unlessGone } from './unless-gone.ts';

/** Of one stream or feed. The oldest go, and their consumers are at worst told once too often. */
const STARTS_MAX = 1_000;

export interface Expiries {
  /** Ascending. A job stores its marker before it commits, so the record at one of them may still be there. */
  readonly offsets: readonly number[];
  readonly start: StartMarker | undefined;
}

/** Leaves out the expiries up to the time `after`. */
export async function readExpiries(
  coordinator: Coordinator,
  streamId: number,
  { consumer, after = -Infinity }: { readonly consumer?: string; readonly after?: number } = {},
): Promise<Expiries> {
  const markers = await markersOf(coordinator, streamId);
  const offsets = markers.flatMap(({ kind, offset, time }) => (kind !== 'expiry' || time <= after ? [] : [offset]));
  const start = consumer === undefined ? undefined : startsOf(markers, consumer)[0];
  return { offsets: offsets.sort((left, right) => left - right), start };
}

/**
 * Before the job's commit, so that no reader finds the gap without it. A refusal, as on a full disk, stops no job.
 * Returns what to call after the commit: the marker then stands for all below it.
 */
export async function markExpiry(
  coordinator: Coordinator,
  streamId: number,
  offset: number,
  inputKeys: ReadonlySet<string>,
): Promise<(() => Promise<void>) | undefined> {
  const find = () => unlessGone(coordinator.findRuns(streamId, offset, ONE_RUN), undefined);
  const found = await find();
  // Truncated since the lease began: the offset may be that of a newer record.
  if (found?.runs[0] === undefined || !inputKeys.has(found.runs[0].objectKey)) return undefined;
  const mark = async (replaced: readonly StoredMarker[]): Promise<void> =>
    store(coordinator, streamId, replaced, { kind: 'expiry', offset, time: await coordinator.coordinatorTime() });
  await mark([]).catch((error: unknown) => {
    if (!isMillraceError(error) || error.code === 'ERR_MILLRACE_UNAVAILABLE') throw error;
  });
  return async () => {
    if ((await find())?.epoch !== found.epoch) return;
    const markers = await markersOf(coordinator, streamId);
    await mark([
      ...markers.filter((marker) => marker.kind === 'expiry' && marker.offset <= offset),
      ...markers.filter((marker) => marker.kind === 'start' && marker.offset < offset),
    ]);
  };
}

/** Returns the time of the start, also if the marker is refused, as it is in a read-only store. */
export async function markStart(
  coordinator: Coordinator,
  streamId: number,
  consumer: string,
  offset: number,
): Promise<number> {
  const consumerHash = hashConsumer(consumer);
  const time = await coordinator.coordinatorTime();
  const markers = (await markersOf(coordinator, streamId)).sort((left, right) => right.time - left.time);
  const others = markers.filter((marker) => marker.kind === 'start' && marker.consumerHash !== consumerHash);
  const replaced = [...startsOf(markers, consumer), ...others.slice(STARTS_MAX - 1)];
  await store(coordinator, streamId, replaced, { kind: 'start', offset, time, consumerHash }).catch(unlessCoded);
  return time;
}

export async function forgetStart(coordinator: Coordinator, streamId: number, consumer: string): Promise<void> {
  await store(coordinator, streamId, startsOf(await markersOf(coordinator, streamId), consumer));
}

/** For the writes of markers whose refusal must not fail the call that they belong to. */
export function unlessCoded(error: unknown): void {
  if (!isMillraceError(error)) throw error;
}

async function markersOf(coordinator: Coordinator, streamId: number): Promise<StoredMarker[]> {
  const tracked = await unlessGone(coordinator.trackedOffsets(streamId), undefined);
  return decodeMarkers(tracked?.offsets ?? []).filter(({ kind }) => kind !== 'date');
}

function startsOf(markers: readonly StoredMarker[], consumer: string): (StartMarker & StoredMarker)[] {
  const hash = hashConsumer(consumer);
  return markers.filter((marker) => marker.kind === 'start').filter(({ consumerHash }) => consumerHash === hash);
}

/** Only a marker that replaces none needs room. */
async function store(
  coordinator: Coordinator,
  streamId: number,
  replaced: readonly StoredMarker[],
  added?: Marker,
): Promise<void> {
  if (replaced.length === 0 && (added === undefined || !(await coordinator.hasRoomForDates()))) return;
  const changes = new Map<string, number | undefined>(replaced.map(({ reference }) => [reference, undefined]));
  await coordinator.storeOffsets(
    streamId,
    added === undefined ? changes : changes.set(encodeMarker(added), added.offset),
  );
}
