/**
 * A Kafka listener renews its lease in this stream's metadata every few seconds, also while the store is idle. That
 * does not count as a change of the store, so whoever needs that metadata must ask the coordinator for it.
 */
export const LEASE_STREAM = '@kafka-lease';
