/**
 * When the publishers of Kafka's producers expire, the same for tracking in a log and in a coordinator.
 *
 * Last ids carry no time, and a record's timestamp is the client's. So a **marker** among the publishers dates them:
 * its id is a time, and its offset was in the stream by then. Versions that do not know of it keep it as a producer.
 */
import { isTransientPublisher, TRANSIENT_PUBLISHER_PREFIX } from './tracking-eviction.ts';

/** No producer has this id. */
export const EXPIRY_MARKER: string = `${TRANSIENT_PUBLISHER_PREFIX}since`;
/** Milliseconds: Kafka's default for `producer.id.expiration.ms`. */
export const PRODUCER_AGE: number = 86_400_000;

type LastIds = ReadonlyMap<string, { readonly publishingId: number; readonly offset: number }>;

/** The producers to forget if the marker is due to be set to `now`, and otherwise `undefined`. */
export function expiredProducers(publishers: LastIds, count: number, now: number): string[] | undefined {
  const marker = publishers.get(EXPIRY_MARKER);
  if (marker === undefined) return count > 1 ? [] : undefined;
  // The clock was ahead when it was set.
  if (marker.publishingId > now + PRODUCER_AGE) return [];
  if (now < marker.publishingId + PRODUCER_AGE) return undefined;
  return [...publishers]
    .filter(([name, { offset }]) => offset <= marker.offset && isTransientPublisher(name) && name !== EXPIRY_MARKER)
    .map(([name]) => name);
}
