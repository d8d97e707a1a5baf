/** The compaction agent of a store that is open for writing. */
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { CompactionAgent } from '../../compaction/agent.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import type { SegmentAccess } from '../../read/segment-access.ts';
import type { JobContext } from '../config/job-context.ts';
import { keepsDumps } from '../config/options.ts';
import type { ClockTrust } from '../maintenance/clock-trust.ts';

export function makeCompactionAgent(parts: JobContext, segments: SegmentAccess, trust: ClockTrust): CompactionAgent {
  const { environment, settings, pool, objects } = parts;
  return new CompactionAgent({
    ...parts,
    runner: pool,
    readFooter: (objectKey, keep) => segments.footer(objectKey, keep),
    segments,
    trustsClock: () => trust.check(),
    clock: environment.clock,
    sleep: (milliseconds, signal) => environment.timers.sleep(milliseconds, signal),
    settings: settings.compaction,
    isAgeGiven: settings.isAgeGiven,
    areGenerationsGiven: settings.areGenerationsGiven,
    keepsDumps: keepsDumps(settings),
    freeBytes: () =>
      objects.module === DIRECTORY_MODULE ? environment.freeBytes?.(String(objects.options['root'])) : undefined,
    limits: environment.jobLimits,
    spillDirectory: settings.dir === undefined ? undefined : resolve(settings.dir),
    worker: `${hostname()}:${process.pid}`,
  });
}
