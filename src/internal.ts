/**
 * What the products rely on beyond the public entries and the basic utilities. It is not published, and it only hands
 * names on, so that the bundler can give each importer just its own (docs/internals/architecture.md). Add an
 * operation here, never a part of the engine such as the coordinator, a run or a cursor.
 */

// Where a stream starts and ends.
export { committedEndOf, isReadable, rangeOf, RangeWatch, type StreamRange } from './stream/stream-range.ts';
export { newestTimestampOf } from './stream/stream-range.ts';

// Reading from a known range, and encoding batches without an object for each record.
export { type RangePlace, RangeRead, type ReadSizes, readSizesOf, SMALLEST_READ } from './stream/range-read.ts';
export type { RecordCursor } from './record/record-cursor.ts';

// Where a reading starts, and its filter.
export type { ReadStart, StartWatch } from './stream/read-target.ts';
export { type FilterOptions, hasFilter } from './read/read-filter.ts';

// Appending in bulk: records without an object for each, and the outcomes of appends under way.
export { ValueRanges } from './record/value-ranges.ts';
export { RecordRanges } from './record/record-ranges.ts';
export { StagedRecords, stagingTogether } from './append/staged-records.ts';
export { PendingAppends } from './append/pending-appends.ts';
export type { GroupSplit } from './append/durability.ts';

// The engine's own checks and errors, for input that is refused before it reaches a store.
export { checkStreamName } from './stream/name.ts';
export { checkReference } from './tracking/reference.ts';
export { checkFeedName, prefixOf, refusePattern } from './feeds/feed-rules.ts';
export { exactValueRoom, isBareValue } from './record/record-input.ts';
export { checkRecordLimits } from './record/header-input.ts';
export { checkedRecord } from './record/record-snapshot.ts';
export { NO_HEADERS } from './record/header-format.ts';
export { offsetConflict } from './append/expected-offset.ts';
export { configOf } from './stream/stream-options.ts';
export { metadataText } from './record/stream-metadata.ts';
export { KEY_TIMES } from './record/key-compaction.ts';
export { replicaSettings } from './store/config/replica-options.ts';
export { parseConnectionString } from './backends/postgres/connection-string.ts';

// Listing and changing streams and feeds. `Store.catalogue` does so without opening them.
export { streamPages } from './stream/stream-listing.ts';
export { unlessGone } from './coordinator/unless-gone.ts';
export { isInFeed } from './record/feed-definition.ts';
export { namingWayOut } from './stream/trim-options.ts';

// Consumers: their offsets, those that a product keeps itself, and how many the statistics list.
export {
  changeOffsets,
  checkRewind,
  type OffsetChanges,
  ownedOffset,
  trackingStreamOf,
} from './offsets/offset-changes.ts';
export type { ExternalPosition, PositionSource } from './offsets/lag/external-consumers.ts';
export { LAG_SERIES_MAX } from './offsets/lag/lag-gauge.ts';

// What `millrace/consume` reads, and the streams in which it keeps its state.
export { ConsumerSource } from './store/consumer-source.ts';
export { type ConsumerSummary, ORIGIN_HEADER, parseSummary } from './record/consumer-state.ts';

// Stored names to which the engine gives a meaning.
export { LEASE_STREAM } from './record/lease-stream.ts';
export { TOPIC_LABEL_KEY } from './record/stream-config.ts';
export { TOPIC_LABEL_FORMAT } from './stream/stream-options.ts';
export { TRANSIENT_PUBLISHER_PREFIX } from './record/tracking-eviction.ts';

// A store's directory.
export { hasWal, holdsStore, refuseUnfinishedRestore } from './store/directory/facts.ts';

// Objects and backups.
export { loadS3 } from './backends/s3/on-demand.ts';
export { isRetryable, retryIf } from './object/retry.ts';
export { missingObjectOf } from './store/missing-object.ts';
export { decodeGeneration } from './record/generation.ts';
export { describeSpared } from './backup/target/retention.ts';
export { sparedBackupsOf } from './backup/entry.ts';
