/** What `store.stats()` tells: plain data, safe to print or send. */
import type { TaskStats } from '../../base/background.ts';
import type { CompactionCounters } from '../../compaction/counters.ts';
import type { CoordinatorStats } from '../../coordinator/coordinator.ts';
import type { CoordinatorTimings } from '../../coordinator/timed-coordinator.ts';
import type { FlushCounters } from '../../flush/scheduler.ts';
import type { LatencyCounts } from '../../metrics/latency-histogram.ts';
import type { CacheCounters } from '../../object/caching-object-store.ts';
import type { RequestTally } from '../../object/request-tally.ts';
import type { WalCompressionStats } from '../../wal/compression-state.ts';
import type { RecoveryReport } from '../../wal/recovery.ts';
import type { OwnershipStats } from '../../deletion/garbage/collector.ts';
import type { HousekeepingCounters } from '../../deletion/deletion.ts';
import type { OrphanReport } from '../../deletion/garbage/orphans.ts';
import type { ProducerStats } from '../producers/producers.ts';
import type { TrackingStats } from '../../tracking/trackers.ts';

/** Counters and gauges of a store, since it was opened unless said otherwise. */
export interface StoreStats {
  /** The coordinator's counts of streams, runs and objects. */
  readonly objects: CoordinatorStats;
  /** What waits in PostgreSQL to be moved to the object store, of all processes; absent without `diskless.inline`. */
  readonly inline?: {
    /** Inline objects. */
    readonly objects: number;
    /** Their size, as it counts towards the bound of 256 MiB. */
    readonly bytes: number;
  };
  /** The code with which reads fail while a read-only store cannot read the WAL; absent otherwise. */
  readonly readFailure?: string;
  /** The ring; `undefined` in a read-only store. */
  readonly ring:
    | {
        /** Slots of the ring. */
        readonly slots: number;
        /** Bytes of a slot. */
        readonly slotBytes: number;
        /** Slots that hold records which are in no segment yet. */
        readonly slotsInUse: number;
        /** Bytes of appends that wait for room. */
        readonly queuedBytes: number;
        /** Streams with records in the ring. */
        readonly streams: number;
      }
    | undefined;
  /** What the store's own thread appended since it was opened; `undefined` in a read-only store. */
  readonly appends:
    | {
        /** User records. */
        readonly records: number;
        /** Bytes of keys, headers and values. */
        readonly userBytes: number;
        /** Records that publishers sent again, and that were not stored a second time. */
        readonly duplicates: number;
        /** From the call of an append until it was durable, a call of `appendMany` counted once. */
        readonly latency: LatencyCounts;
      }
    | undefined;
  /** The log; `undefined` without one, and in a read-only store. */
  readonly wal:
    | {
        /** O_DIRECT and O_DSYNC, or buffered writes followed by a sync. */
        readonly mode: 'starting' | 'direct' | 'buffered';
        /** Blocks closed since the store was made. */
        readonly blocks: number;
        /** Why appends are refused; `undefined` while they are not. */
        readonly failure: string | undefined;
        /** Blocks that were compressed before they were written, of all lanes. */
        readonly compression: WalCompressionStats;
      }
    | undefined;
  /** The memory budget of the process, and what this store uses. */
  readonly memory?: MemoryStats;
  /** Lanes that other threads have. */
  readonly producers: readonly ProducerStats[];
  /** Segments made of the log; `undefined` in a read-only store. */
  readonly flush: Readonly<FlushCounters> | undefined;
  /** Consumer offsets and publishers. */
  readonly tracking: TrackingStats | undefined;
  /** Compaction in this process; `undefined` in a read-only store. */
  readonly compaction: Readonly<CompactionCounters> | undefined;
  /**
   * Requests that this process has sent to the object store, by what they were for: `read`, `housekeeping`, `flush`,
   * and the kinds of compaction jobs. Those of a job are counted when it ends.
   */
  readonly requests: Readonly<Record<string, RequestTally>>;
  /** Blocks of a remote object store in memory. */
  readonly cache: Readonly<CacheCounters> | undefined;
  /** Calls of the coordinator by operation: how long they took, and errors by code. */
  readonly coordinator: CoordinatorTimings;
  /** Deletion of what nobody needs any more, and retention; `undefined` in a read-only store. */
  readonly housekeeping: Readonly<HousekeepingCounters> | undefined;
  /** The failures and the last success of each background task, by its name. */
  readonly background?: Readonly<Record<string, Readonly<TaskStats>>>;
  /** Absent without the option `replica`. */
  readonly replica?: ReplicaStats;
  /** Whether the store owns the location of its objects; `undefined` in a read-only store. */
  readonly ownership?: OwnershipStats | undefined;
  /** What the last search for objects unknown to the coordinator found; `undefined` before `removeOrphans`. */
  readonly orphans: Pick<OrphanReport, 'orphans' | 'orphanBytes' | 'deleted'> | undefined;
  /** What opening found in the WAL. */
  readonly recovery: RecoveryReport | undefined;
}

/** The main uses of a store's memory, in bytes. */
export interface MemoryStats {
  /** Of the whole process; `undefined` without a budget. */
  readonly budgetBytes: number | undefined;
  /** The most that the rings of its lanes have used; in a read-only store, what it holds of the writer's WAL. */
  readonly ringBytes: number;
  /** What the read cache holds. */
  readonly cacheBytes: number;
  /** What the compaction jobs that it runs now may take. */
  readonly mergeBytes: number;
}

/** How far a store's replica has come. */
export interface ReplicaStats {
  /** Milliseconds since the target was last known to have everything, or since `open`; 0 while it has. */
  readonly lag: number;
  /** The number of the latest point; `undefined` until this process has written one. */
  readonly point: number | undefined;
  /** The number of the point that was restored as the store was opened, if any was. */
  readonly restored: number | undefined;
  /** Points written since the store was opened. */
  readonly points: number;
  /** Bytes uploaded since the store was opened. */
  readonly sentBytes: number;
}
