/** What `open` has put together and a store works with. */
import type { BackupSubject } from '../backup/backup.ts';
import type { Background } from '../base/background.ts';
import type { Announcer } from '../base/channels.ts';
import type { Clock } from '../base/clock.ts';
import type { SpillPlace } from '../base/nameless-file.ts';
import type { Timers } from '../base/timers.ts';
import type { CompactionAgent } from '../compaction/agent.ts';
import type { Room } from '../compaction/plan/plan-share.ts';
import type { CompleteCoordinator } from '../coordinator/complete/complete-coordinator.ts';
import type { CallTimer } from '../coordinator/timed-coordinator.ts';
import type { CacheCounters } from '../object/caching-object-store.ts';
import type { ObjectStore } from '../object/object-store.ts';
import type { RequestCounts } from '../object/request-tally.ts';
import type { Compression } from '../record/stream-config.ts';
import type { RecoveryReport } from '../wal/recovery.ts';
import type { Followers } from '../read/followers.ts';
import type { SegmentAccess } from '../read/segment-access.ts';
import type { StoreLock } from './directory/lock.ts';
import type { ClockTrust } from './maintenance/clock-trust.ts';
import type { Collector } from './maintenance/collector.ts';
import type { StoreLog } from './tail/inspect-log.ts';
import type { JournalMoves } from './maintenance/journal-moves.ts';
import type { Settings } from './config/options.ts';
import type { StoreMemory } from './config/store-memory.ts';
import type { RecoveredStream } from './recovery/recovered-streams.ts';
import type { ChangeGate } from '../base/change-gate.ts';
import type { Bystander } from '../backup/replica/bystander.ts';
import type { Replica } from '../backup/replica/replica.ts';
import type { FollowedLog } from './tail/followed-log.ts';
import type { StoreWriter, WalStoreWriter } from './writer/store-writer.ts';

/** Counts that only `stats()` looks at. */
export interface StoreUsage {
  readonly timings: CallTimer;
  readonly cache: Readonly<CacheCounters> | undefined;
  /** Requests of pool workers, by what they were for. */
  readonly pool: Readonly<Record<string, RequestCounts>>;
}

export interface StoreParts {
  readonly settings: Settings;
  readonly memory: StoreMemory;
  readonly storeId: Uint8Array;
  readonly announcer: Announcer;
  readonly coordinator: CompleteCoordinator;
  /** As `WritingLedger.lacks`. Absent unless this store writes a manifest. */
  readonly lacksStream?: ((name: string) => boolean) | undefined;
  readonly objects: ObjectStore;
  readonly collector: Collector;
  readonly segments: SegmentAccess;
  readonly spillPlace: SpillPlace;
  readonly usage: StoreUsage;
  /** What a backup is taken of; absent where a service keeps the metadata. */
  readonly backupSource: BackupSubject | undefined;
  readonly replica?: Replica | undefined;
  readonly bystander?: Bystander | undefined;
  /** Of either. Every edit passes it. */
  readonly gate?: ChangeGate | undefined;
  /** Notes how far the writer has come, once it is closed. Absent without a WAL. */
  readonly endSession?: () => Promise<void>;
  readonly clock: Clock;
  readonly clockTrust: ClockTrust;
  readonly timers: Timers;
  readonly background: Background;
  readonly followers: Followers;
  /** Absent in a read-only store. */
  readonly writer: StoreWriter | undefined;
  /** The same writer, if it has a WAL. */
  readonly wal?: WalStoreWriter;
  /** Absent without a WAL. */
  readonly log?: StoreLog | undefined;
  /** The WAL of a read-only store that has one. */
  readonly followed?: FollowedLog | undefined;
  /** Other processes write to the store too: what they do comes unannounced. */
  readonly shared: boolean;
  readonly lock: StoreLock | undefined;
  readonly room: Room;
  /** Writes the manifest of a store without a WAL. */
  readonly fileThread?: { stop(): Promise<void> } | undefined;
  readonly closePool: () => Promise<void>;
  /** Absent in a read-only store. */
  readonly compaction: CompactionAgent | undefined;
  /** Only in a writable store without a WAL, whose coordinator has feeds. */
  readonly journals?: JournalMoves | undefined;
  /** What recovery found; `undefined` in a read-only store. */
  readonly recovery: RecoveryReport | undefined;
  /** Streams with frames in the WAL at open; emptied once those are flushed. */
  readonly recovered: Map<number, RecoveredStream>;
  /** Streams whose codec is not the default: the flush reads it. */
  readonly compression: Map<number, Compression>;
}
