/** The retention of a store, over a bare coordinator. */
import { type Clock, systemClock } from '../../src/base/clock.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { ClockTrust } from '../../src/deletion/retention/clock-trust.ts';
import { Retention } from '../../src/deletion/retention/retention.ts';
import { Trimming, type TrimmingHost } from '../../src/deletion/retention/trimming.ts';

export interface RetentionOf {
  readonly retention: Retention;
  readonly trimming: Trimming;
  /** Of each trim. */
  readonly trimmed: [streamId: number, firstOffset: number][];
  readonly failures: unknown[];
}

/** It has no segments to read, so only whole runs expire. */
export function retentionOf(
  coordinator: Coordinator,
  clock: Clock = systemClock,
  host: Partial<TrimmingHost> = {},
): RetentionOf {
  const trimmed: RetentionOf['trimmed'] = [];
  const failures: unknown[] = [];
  const trimming = new Trimming({
    coordinator,
    hasTruncations: () => false,
    trimmed: async (streamId, firstOffset) => void trimmed.push([streamId, firstOffset]),
    ...host,
  });
  const retention = new Retention({
    coordinator,
    segments: undefined as never,
    trimming,
    clock,
    failed: (error) => void failures.push(error),
    clockTrust: new ClockTrust(clock),
    deleteEmptied: async () => undefined,
  });
  return { retention, trimming, trimmed, failures };
}

export async function trimRuns(coordinator: Coordinator, clock?: Clock): Promise<[number, number][]> {
  const { retention, trimmed } = retentionOf(coordinator, clock);
  await retention.trimRuns();
  return trimmed;
}
