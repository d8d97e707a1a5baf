/**
 * Remembers where tombstones have expired, among the coordinator's consumer offsets. An **expiry marker** has the
 * offset of the last tombstone that a job dropped. A **start marker** says that a consumer began after some expiries,
 * and so never had the values that they deleted: on a stream, after those up to its offset; on the index of a feed,
 * after those up to its time. Both are kept like date markers.
 */
import { crypto } from '../base/built-ins.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { DATE_MARKER_PREFIX } from '../record/tracking-eviction.ts';
import { type Coordinator, ONE_RUN } from './coordinator.ts';
import { unlessGone } from './unless-gone.ts';

const EXPIRY = `${DATE_MARKER_PREFIX}x`;
const START = `${DATE_MARKER_PREFIX}s`;
/** Of one stream or feed. The oldest go, and their consumers are at worst told once too often. */
const STARTS_MAX = 1_000;

/** Its reference is a name, a colon and the coordinator's time. */
export interface Marker {
  readonly reference: string;
  readonly offset: number;
  readonly time: number;
}

export interface Expiries {
  /** Ascending. A job stores its marker before it commits, so the record at one of them may still be there. */
  readonly offsets: readonly number[];
  readonly start: Marker | undefined;
}

/** Leaves out the expiries up to the time `after`. */
export async function readExpiries(
  coordinator: Coordinator,
  streamId: number,
  { consumer, after = -Infinity }: { readonly consumer?: string; readonly after?: number } = {},
): Promise<Expiries> {
  const markers = await markersOf(coordinator, streamId);
  const offsets = named(markers, EXPIRY).flatMap(({ offset, time }) => (time <= after ? [] : [offset]));
  const start = consumer === undefined ? undefined : named(markers, startOf(consumer))[0];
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
  const mark = async (replaced: readonly Marker[]): Promise<void> =>
    store(coordinator, streamId, replaced, [`${EXPIRY}${offset}:${await coordinator.coordinatorTime()}`, offset]);
  await mark([]).catch((error: unknown) => {
    if (!isMillraceError(error) || error.code === 'ERR_MILLRACE_UNAVAILABLE') throw error;
  });
  return async () => {
    if ((await find())?.epoch !== found.epoch) return;
    const markers = await markersOf(coordinator, streamId);
    await mark([
      ...named(markers, EXPIRY).filter((marker) => marker.offset <= offset),
      ...named(markers, START).filter((marker) => marker.offset < offset),
    ]);
  };
}

/** Returns the time of the start, also if the marker is refused. */
export async function markStart(
  coordinator: Coordinator,
  streamId: number,
  consumer: string,
  offset: number,
): Promise<number> {
  const [name, time] = [startOf(consumer), await coordinator.coordinatorTime()];
  const starts = named(await markersOf(coordinator, streamId), START).sort((left, right) => right.time - left.time);
  const others = starts.filter(({ reference }) => !reference.startsWith(name));
  const replaced = [...named(starts, name), ...others.slice(STARTS_MAX - 1)];
  await store(coordinator, streamId, replaced, [`${name}:${time}`, offset]).catch(unlessCoded);
  return time;
}

export async function forgetStart(coordinator: Coordinator, streamId: number, consumer: string): Promise<void> {
  await store(coordinator, streamId, named(await markersOf(coordinator, streamId), startOf(consumer)));
}

/** For the writes of markers whose refusal must not fail the call that they belong to. */
export function unlessCoded(error: unknown): void {
  if (!isMillraceError(error)) throw error;
}

async function markersOf(coordinator: Coordinator, streamId: number): Promise<Marker[]> {
  const tracked = await unlessGone(coordinator.trackedOffsets(streamId), undefined);
  return [...(tracked?.offsets ?? [])]
    .filter(([reference]) => reference.startsWith(DATE_MARKER_PREFIX))
    .map(([reference, offset]) => ({ reference, offset, time: Number(reference.split(':')[1]) }));
}

function named(markers: readonly Marker[], prefix: string): Marker[] {
  return markers.filter(({ reference }) => reference.startsWith(prefix));
}

/** Only a marker that replaces none needs room. */
async function store(
  coordinator: Coordinator,
  streamId: number,
  replaced: readonly Marker[],
  added?: readonly [reference: string, offset: number],
): Promise<void> {
  if (replaced.length === 0 && (added === undefined || !(await coordinator.hasRoomForDates()))) return;
  const changes = new Map<string, number | undefined>(replaced.map(({ reference }) => [reference, undefined]));
  await coordinator.storeOffsets(streamId, added === undefined ? changes : changes.set(...added));
}

/** A consumer's own reference may take all the length that one can have. */
function startOf(consumer: string): string {
  return START + crypto().createHash('sha256').update(consumer).digest('base64url').slice(0, 22);
}
