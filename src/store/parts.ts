/** What `open` has put together and a store works with. */
import type { BackupSubject } from '../backup/backup.ts';
import type { Background } from '../base/background.ts';
import type { Announcer } from '../base/channels.ts';
import type { Clock } from '../base/clock.ts';
import type { SpillPlace } from '../base/nameless-file.ts';
import type { Timers } from '../base/timers.ts';
import type { CompactionAgent } from '../compaction/agent.ts';
import type { Room } from '../compaction/plan/plan-share.ts';
import type { Coordinator, SharedCoordinator } from '../coordinator/coordinator.ts';
import type { CallTimer } from '../coordinator/timed-coordinator.ts';
import type { CacheCounters } from '../object/caching-object-store.ts';
import type { ObjectStore } from '../object/object-store.ts';
import type { RequestCounts } from '../object/request-tally.ts';
import type { ChunkForm } from '../record/chunk-form.ts';
import type { RecoveryReport } from '../wal/recovery.ts';
import type { Followers } from '../read/followers.ts';
import type { SegmentAccess } from '../read/segment-access.ts';
import type { StoreLock } from './directory/lock.ts';
import type { ClockTrust } from '../deletion/retention/clock-trust.ts';
import type { Collector } from '../deletion/garbage/collector.ts';
import type { StoreLog } from './tail/inspect-log.ts';
import type { JournalMoves } from '../feeds/index/journal-moves.ts';
import type { Settings } from './config/options.ts';
import type { StoreMemory } from './config/store-memory.ts';
import type { RecoveredStream } from './recovery/recovered-streams.ts';
import type { ChangeGate } from '../base/change-gate.ts';
import type { Bystander } from '../backup/replica/bystander.ts';
import type { Replica } from '../backup/replica/replica.ts';
import type { FollowedLog } from '../read-only/wal/followed-log.ts';
import type { LocalWriter } from './writer/local-writer.ts';
import type { StoreWriter } from './writer/store-writer.ts';

/** Counts that only `stats()` looks at. */
export interface StoreUsage {
  readonly timings: CallTimer;
  readonly cache: Readonly<CacheCounters> | undefined;
  /** Requests of pool workers, by what they were for. */
  readonly pool: Readonly<Record<string, RequestCounts>>;
}

/** What every store has. */
export interface CommonParts {
  readonly settings: Settings;
  readonly memory: StoreMemory;
  readonly storeId: Uint8Array;
  readonly announcer: Announcer;
  readonly coordinator: Coordinator;
  readonly objects: ObjectStore;
  readonly segments: SegmentAccess;
  readonly spillPlace: SpillPlace;
  readonly usage: StoreUsage;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly background: Background;
  readonly followers: Followers;
  /** Streams with frames in the WAL at open; emptied once those are flushed. */
  readonly recovered: Map<number, RecoveredStream>;
  /** Streams whose codec is not the default: the flush reads it. */
  readonly compression: Map<number, ChunkForm>;
}

/** What only a store that writes has. The optional parts belong to the writer of a directory. */
export interface WritingParts {
  readonly writer: StoreWriter;
  readonly collector: Collector;
  readonly room: Room;
  readonly clockTrust: ClockTrust;
  readonly compaction: CompactionAgent;
  readonly closePool: () => Promise<void>;
  /** Absent with a WAL, which keeps the indexes of feeds itself. */
  readonly journals: JournalMoves | undefined;
  readonly lock?: StoreLock;
  /** As `WritingLedger.lacks`. */
  readonly lacksStream?: (name: string) => boolean;
  /** With a WAL: the same writer, what recovery found, and what notes how far the writer has come once it is closed. */
  readonly wal?: LocalWriter;
  readonly recovery?: RecoveryReport;
  readonly endSession?: () => Promise<void>;
  /** Without a WAL: the thread that writes the manifest. */
  readonly fileThread?: { stop(): Promise<void> } | undefined;
  /** With the option `replica`, or without it if the directory has had one. Every edit passes the gate of either. */
  readonly replica?: Replica | undefined;
  readonly bystander?: Bystander | undefined;
  readonly gate?: ChangeGate | undefined;
}

/** The directory and its manifest, which a backup is taken of. */
export type DirectoryParts = BackupSubject & { readonly log: StoreLog | undefined };

export interface StoreParts extends CommonParts {
  /**
   * Whether a service keeps the metadata. Other processes then write too, and what they do comes unannounced. A shared
   * store has `service`, and any other has `local`.
   */
  readonly shared: boolean;
  readonly service?: SharedCoordinator;
  readonly local?: DirectoryParts;
  /** A read-only store has none. */
  readonly writing?: WritingParts;
  /** The WAL of another process, which a read-only store follows if the directory has one. */
  readonly followed?: FollowedLog | undefined;
}
