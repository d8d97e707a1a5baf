/** Collects `store.stats()` from the parts of a store. */
import { compressionStats } from '../wal/compression-state.ts';
import type { CoordinatorStats } from '../coordinator/coordinator.ts';
import { NO_REQUESTS, partTally, type RequestTally } from '../object/request-tally.ts';
import type { HousekeepingCounters } from '../deletion/deletion.ts';
import type { OrphanReport } from '../deletion/garbage/orphans.ts';
import type { StoreParts } from './parts.ts';
import type { MemoryStats, StoreStats } from './stats/stats.ts';

/** What the parts of a store do not know themselves. */
export interface StatsSources {
  /** The coordinator's counts. */
  readonly objects: CoordinatorStats;
  readonly housekeeping: Readonly<HousekeepingCounters> | undefined;
  readonly orphans: OrphanReport | undefined;
}

export function statsOf(parts: StoreParts, { objects, housekeeping, orphans }: StatsSources): StoreStats {
  const { usage } = parts;
  const { writer, wal, recovery, compaction, replica, collector } = parts.writing ?? {};
  const lane = writer?.lane;
  return {
    objects,
    ring: writer && {
      slots: writer.lane.producer.geometry.slots,
      slotBytes: writer.usualSlotBytes,
      slotsInUse: writer.lane.producer.slotsInUse,
      queuedBytes: writer.lane.queuedBytes,
      streams: writer.lane.memtable.streamCount,
    },
    appends: lane && { ...lane.written, latency: lane.latency.snapshot() },
    wal: wal && {
      mode: wal.mode,
      blocks: wal.lane.producer.blockSequence,
      failure: wal.lane.failure?.code,
      compression: compressionStats(wal.compression),
    },
    memory: memoryOf(parts),
    producers: wal?.producers.stats() ?? [],
    flush: writer && { ...writer.flush.counters },
    tracking: writer?.trackers.stats(),
    compaction: compaction && { ...compaction.counters },
    requests: requestsOf(parts),
    cache: usage.cache && { ...usage.cache },
    coordinator: usage.timings.snapshot(),
    housekeeping: housekeeping && { ...housekeeping },
    background: parts.background.stats(),
    ...(replica && { replica: replica.stats() }),
    ...(parts.followed?.failure && { readFailure: parts.followed.failure.code }),
    ownership: collector && {
      ...collector.ownership,
      ...(replica?.isReplaced === true && { isOwner: false }),
    },
    orphans: orphans && { orphans: orphans.orphans, orphanBytes: orphans.orphanBytes, deleted: orphans.deleted },
    recovery,
  };
}

function memoryOf({ settings, memory, followed, segments, writing }: StoreParts): MemoryStats {
  const { budgetBytes } = settings.memory;
  return {
    budgetBytes: budgetBytes === Infinity ? undefined : budgetBytes,
    ringBytes: followed?.heldBytes ?? memory.ringBytes,
    cacheBytes: segments.cachedBytes,
    mergeBytes: (writing?.compaction.counters.running ?? 0) * settings.compaction.jobBytes,
  };
}

function requestsOf({ objects, usage }: StoreParts): Record<string, RequestTally> {
  const ours = partTally(objects.tally?.() ?? NO_REQUESTS);
  const pool = Object.entries(usage.pool).map(([purpose, counts]): [string, RequestTally] => [purpose, counts.tally()]);
  return { ...ours, ...Object.fromEntries(pool) };
}
