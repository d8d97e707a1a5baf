/**
 * Which consumers below the log start are kept, the same for tracking in a log and in a coordinator.
 *
 * Entries carry no time, so an **eviction marker** does: a consumer entry whose reference holds a day, and whose offset
 * says that every consumer up to it had been overtaken by that day. It lies below the log start itself, so it is never
 * listed, and versions that do not know of it drop it.
 */
import { OVERTAKEN_DAYS, REFERENCES_MAX } from '../limits/limits.ts';

const DAY = 86_400_000;
/** A control character: no user's reference has one. */
const MARKER_PREFIX = '\u0001';
/** Of the markers that date records. Only coordinators hold them, in the room that consumers leave. */
export const DATE_MARKER_PREFIX: string = `${MARKER_PREFIX}@`;

/**
 * Of the publishers that stand for Kafka producers. Each start of a client makes a new one, so a stream with too many
 * publishers forgets these first.
 */
export const TRANSIENT_PUBLISHER_PREFIX = '@kafka-producer:';

type Offsets = ReadonlyMap<string, number>;

/** Whether the record that a consumer at `offset` would read next is gone. */
export function isOvertaken(offset: number, firstOffset: number): boolean {
  return offset + 1 < firstOffset;
}

export function isEvictionMarker(reference: string): boolean {
  return reference.startsWith(MARKER_PREFIX);
}

export function isTransientPublisher(reference: string): boolean {
  return reference.startsWith(TRANSIENT_PUBLISHER_PREFIX);
}

export function isDateMarker(reference: string): boolean {
  return reference.startsWith(DATE_MARKER_PREFIX);
}

/** The date markers that go: those below the log start, and the lowest of those for which there is no `room`. */
export function surplusDateMarkers(markers: Offsets, firstOffset: number, room: number): string[] {
  return [...markers]
    .sort(([, left], [, right]) => right - left)
    .filter(([, offset], index) => offset < firstOffset || index >= room)
    .map(([reference]) => reference);
}

/** Days since the epoch. */
export function dayOf(time: number): number {
  return Math.floor(time / DAY);
}

/** The first time of the next day. */
export function endOfDay(time: number): number {
  return (dayOf(time) + 1) * DAY;
}

/**
 * The changes that evict consumers overtaken more than `OVERTAKEN_DAYS` ago and date those overtaken since the last
 * marker. `undefined` means removed. `offsets` holds no date markers.
 */
export function ageOvertaken(offsets: Offsets, firstOffset: number, today: number): Map<string, number | undefined> {
  const changes = new Map<string, number | undefined>();
  let [staleUpTo, datedUpTo, overtakenUpTo] = [-1, -1, -1];
  for (const [reference, offset] of offsets) {
    if (!isEvictionMarker(reference)) continue;
    const age = today - Number(reference.slice(MARKER_PREFIX.length));
    // The clock was ahead when it was written: its consumers are dated again.
    if (age < 0) changes.set(reference, undefined);
    else datedUpTo = Math.max(datedUpTo, offset);
    if (age > OVERTAKEN_DAYS) staleUpTo = Math.max(staleUpTo, offset);
  }
  for (const [reference, offset] of offsets) {
    if (!isOvertaken(offset, firstOffset)) continue;
    if (offset <= staleUpTo) changes.set(reference, undefined);
    else if (!isEvictionMarker(reference)) overtakenUpTo = Math.max(overtakenUpTo, offset);
  }
  // A marker must not crowd out the consumers that it dates.
  if (overtakenUpTo > datedUpTo && offsets.size < REFERENCES_MAX)
    changes.set(MARKER_PREFIX + String(today), overtakenUpTo);
  return changes;
}

/**
 * The references that go when there are too many: all overtaken ones, and if that is not enough, all below the log
 * start. All at once, so that the next new consumer does not search again.
 */
export function crowdedOut(offsets: Offsets, firstOffset: number): string[] {
  const excess = offsets.size - REFERENCES_MAX;
  if (excess <= 0) return [];
  const below = [...offsets].filter(([, offset]) => offset < firstOffset);
  const overtaken = below.filter(([, offset]) => isOvertaken(offset, firstOffset));
  return (overtaken.length >= excess ? overtaken : below).map(([reference]) => reference);
}
