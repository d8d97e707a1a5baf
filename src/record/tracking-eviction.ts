/** Which consumers below the log start are kept, the same for tracking in a log and in a coordinator. */
import { REFERENCES_MAX } from '../limits/limits.ts';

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

export function isTransientPublisher(reference: string): boolean {
  return reference.startsWith(TRANSIENT_PUBLISHER_PREFIX);
}

/** The markers that go: those below the log start, and the lowest of those for which there is no `room`. */
export function surplusDateMarkers(markers: Offsets, firstOffset: number, room: number): string[] {
  return [...markers]
    .sort(([, left], [, right]) => right - left)
    .filter(([, offset], index) => offset < firstOffset || index >= room)
    .map(([reference]) => reference);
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
