/**
 * Remembers where tombstones have expired, among the coordinator's consumer offsets. An **expiry marker** has the
 * offset of the last tombstone that a job dropped. A **start marker** says that a consumer began after the expiries up
 * to its offset, and so never had the values that they deleted. Both are kept like date markers, and hold no time.
 */
import { createHash } from 'node:crypto';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { DATE_MARKER_PREFIX } from '../../record/tracking-eviction.ts';
import type { Coordinator } from '../coordinator.ts';
import { unlessGone } from '../unless-gone.ts';
import type { CompleteCoordinator } from './complete-coordinator.ts';

const EXPIRY = `${DATE_MARKER_PREFIX}x`;
const START = `${DATE_MARKER_PREFIX}s`;

type Markers = ReadonlyMap<string, number>;

export interface Expiries {
  /** Ascending. A job stores its marker before it commits, so the record at one of them may still be there. */
  readonly offsets: readonly number[];
  /** The offset of the consumer's start marker; -1 without one. */
  readonly startedAfter: number;
}

export async function readExpiries(coordinator: Coordinator, streamId: number, consumer?: string): Promise<Expiries> {
  const markers = await markersOf(coordinator, streamId);
  const offsets = [...markers].flatMap(([reference, offset]) => (reference.startsWith(EXPIRY) ? [offset] : []));
  const startedAfter = consumer === undefined || offsets.length === 0 ? undefined : markers.get(startOf(consumer));
  return { offsets: offsets.sort((left, right) => left - right), startedAfter: startedAfter ?? -1 };
}

/** Before the job's commit, so that no reader finds the gap without it. A refusal, as on a full disk, stops no job. */
export async function markExpiry(coordinator: CompleteCoordinator, streamId: number, offset: number): Promise<void> {
  await store(coordinator, streamId, new Map([[EXPIRY + String(offset), offset]])).catch((error: unknown) => {
    if (!isMillraceError(error) || error.code === 'ERR_MILLRACE_UNAVAILABLE') throw error;
  });
}

/** After the commit, the marker stands for all below it. Stores it too, in case that was refused. */
export async function settleExpiry(coordinator: CompleteCoordinator, streamId: number, offset: number): Promise<void> {
  const changes = new Map<string, number | undefined>([[EXPIRY + String(offset), offset]]);
  for (const [reference, marked] of await markersOf(coordinator, streamId)) {
    if (marked < offset && (reference.startsWith(EXPIRY) || reference.startsWith(START))) {
      changes.set(reference, undefined);
    }
  }
  await store(coordinator, streamId, changes);
}

export function markStart(
  coordinator: CompleteCoordinator,
  streamId: number,
  consumer: string,
  offset: number,
): Promise<void> {
  return store(coordinator, streamId, new Map([[startOf(consumer), offset]])).catch(unlessCoded);
}

/** For the writes without which a consumer is at worst told once too often. */
export function unlessCoded(error: unknown): void {
  if (!isMillraceError(error)) throw error;
}

async function markersOf(coordinator: Coordinator, streamId: number): Promise<Markers> {
  return (await unlessGone(coordinator.trackedOffsets(streamId), undefined))?.offsets ?? new Map();
}

async function store(
  coordinator: CompleteCoordinator,
  streamId: number,
  changes: ReadonlyMap<string, number | undefined>,
): Promise<void> {
  if (await coordinator.hasRoomForDates()) await coordinator.storeOffsets(streamId, changes);
}

/** A consumer's own reference may take all the length that one can have. */
function startOf(consumer: string): string {
  return START + createHash('sha256').update(consumer).digest('base64url').slice(0, 22);
}
