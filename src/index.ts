/// <reference types="node" preserve="true" />
/** The public interface. */
export { open } from './store/open/open.ts';
export { attachProducer, type Producer, type ProducerStream } from './store/producers/producer-thread.ts';
export type { ProducerHandle, ProducerOptions } from './store/producers/handle.ts';
export { backups, restore, verifyBackup } from './backup/entry.ts';
export type { BackupDescription } from './backup/backup.ts';
export type { BackupTarget } from './backup/backup-target.ts';
export type { ReplicaOptions } from './store/config/replica-options.ts';
export type { MemoryStats, ReplicaStats } from './store/stats/stats.ts';
export type { RestoreOptions, RestoreReport, SharedRestoreOptions } from './backup/restore-options.ts';
export type { BackupOptions, BackupReport } from './backup/target/backup.ts';
export type { Store } from './store/store.ts';
export type { ListStreamsOptions } from './stream/stream-listing.ts';
export type { StoreEvents } from './store/store-events.ts';
export type { OpenOptions, WalOptions } from './store/config/options.ts';
export type { WalCompression, WalCompressionStats } from './wal/compression-state.ts';
export type { DisklessOptions } from './store/config/diskless-options.ts';
export type { CompactRequest, CompactSummary } from './compaction/agent.ts';
export type { CompactionOptions } from './compaction/common/settings.ts';
export type { TaskStats } from './base/background.ts';
export type { DiskUsage } from './store/disk-usage.ts';
export type { StoreStats } from './store/stats/stats.ts';
export type { DescribedObject } from './store/maintenance/describe-object.ts';
export type { ObjectListOptions } from './store/maintenance/object-filter.ts';
export type { OrphanOptions, OrphanReport } from './deletion/garbage/orphans.ts';
export type { FoundRun, ObjectDescription, ObjectFilter, ObjectState } from './coordinator/coordinator.ts';
export type { ObjectDeadline } from './coordinator/object-deadline.ts';
export type { ObjectEntry } from './object/object-store.ts';
export type { HeldRange, VerifyOptions, VerifyProblem, VerifyReport } from './store/maintenance/verify.ts';
export type { ConsumerError, ConsumerOffset } from './stream/stream-offsets.ts';
export type { Stream } from './stream/stream.ts';
export type { StreamInfo } from './read/stream-info.ts';
export type { LastIdOptions, Published, PublishedInput, PublishedLines, Publisher } from './publishers/publisher.ts';
export type { OpenStreamOptions, StreamOptions } from './stream/stream-options.ts';
export type { Feed } from './feeds/feed.ts';
export type { FeedBatch } from './feeds/feed-batch.ts';
export type { JsonFeed, JsonFeedReadOptions, JsonFeedRecord } from './feeds/json-feed.ts';
export type { FeedReadFrom, FeedReadOptions, FeedRecord } from './feeds/read-options.ts';
export type { FeedDescription, FeedInfo } from './record/feed-definition.ts';
export type { FeedOptions } from './feeds/feed-rules.ts';
export type { JsonSearchOptions, JsonSearchRecord, Search } from './search/search.ts';
export type { SearchOptions, SearchRecord } from './search/search-options.ts';
export type { SearchPosition } from './search/position.ts';
export type { Batch } from './store/batch.ts';
export type { AppendCondition } from './append/expected-offset.ts';
export type { FieldCondition, FieldValue, Where } from './text/content-filter.ts';
export type { LineFields } from './text/field-lines.ts';
export type { AppendControl } from './stream/append-control.ts';
export type { FilterOptions } from './read/read-filter.ts';
export type { BatchReadOptions, ReadFrom, ReadOptions, ReadTo } from './read/read-options.ts';
export { type JsonInput, TOMBSTONE } from './record/json-input.ts';
export type { JsonPublishedInput, JsonPublisher } from './publishers/json-publisher.ts';
export type { JsonRecord } from './stream/json-reader.ts';
export type { BatchRecord, ListBatch } from './record/list-batch.ts';
export type { JsonBatch, JsonReadOptions, JsonStream } from './stream/json-stream.ts';
export type { TrimOptions } from './stream/trim-options.ts';
export type { RecordHeader } from './record/header-format.ts';
export type {
  AppendOptions,
  GivenRecord,
  HeaderInput,
  NewRecord,
  RecordInput,
  RecordList,
  RecordOptions,
  RecordValue,
  ValueInput,
} from './record/record-input.ts';
export type { RecordBatch, StreamRecord } from './record/record-batch.ts';
export type { KeyCompaction } from './record/key-compaction.ts';
export type { Cleanup, Compression, Retention, StreamConfig, StreamDescription } from './record/stream-config.ts';
export type { StreamMetadata } from './record/stream-metadata.ts';
export type { RecoveryReport } from './wal/recovery.ts';
export type {
  AppendMessage,
  CompactionMessage,
  ErrorMessage,
  FlushMessage,
  FlushReason,
  OvertakenMessage,
  RecoveryMessage,
  TrimMessage,
} from './base/channels.ts';
export { measurePerformance } from './base/performance-measures.ts';
export { setWorkerFiles } from './thread/worker-files.ts';
export type { WorkerFiles } from './thread/worker-files.ts';
export { isMillraceError, MillraceError } from './errors/millrace-error.ts';
export type { ErrorDetails } from './errors/millrace-error.ts';
export type { ErrorCode, ErrorKind } from './errors/codes.ts';
export type { BoundInput, DurationInput, PathInput, SizeInput, TimeInput } from './units/values.ts';
