/** Facts about objects for tests of the planners. */
import { atOnce } from '../../src/base/slices.ts';
import { findJobs } from '../../src/compaction/plan/plan.ts';
import type { PlanRequest } from '../../src/compaction/plan/plan-groups.ts';
import { type StreamPart, StreamParts } from '../../src/compaction/view/stream-parts.ts';
import type { CompactionView, ObjectFacts } from '../../src/compaction/view/view.ts';
import { MIB } from '../../src/limits/limits.ts';
import { decodeGeneration } from '../../src/record/generation.ts';
import { START } from './world.ts';

/** `generation` is the stored number. */
export type GivenFacts = Partial<ObjectFacts> & { readonly generation?: number };

let number = 0;

/** A whole object of appends, committed `age` ago. */
export function object(age: number, { generation = 0, ...facts }: GivenFacts = {}): ObjectFacts {
  number += 1;
  const bytes = facts.bytes ?? 8 * MIB;
  return {
    key: `object ${String(number).padStart(8, '0')}`,
    bytes,
    ...decodeGeneration(generation),
    awaitsPacking: false,
    committedAt: START - age,
    lastTimestamp: START - age,
    leased: false,
    rewriteBy: undefined,
    liveRuns: 10,
    liveBytes: bytes,
    cleanBytes: bytes,
    className: 'infinite',
    supersededBytes: 0,
    keyedParts: new StreamParts(),
    streamIds: Uint32Array.of(1),
    ...facts,
  };
}

export function viewOf(objects: readonly ObjectFacts[], now: number = START, streams = 1_000_000): CompactionView {
  return { now, streams, objects: [...objects].sort((left, right) => left.committedAt - right.committedAt) };
}

export function partsOf(parts: readonly Partial<StreamPart>[]): StreamParts {
  const all = new StreamParts();
  for (const { bytes = 1, deletionDeadline, ...part } of parts) {
    const run = { streamId: 1, firstOffset: 0, endOffset: 1, records: 1, firstTimestamp: START, byteLength: bytes };
    all.add({ ...run, lastTimestamp: START, ...part }, deletionDeadline);
  }
  return all;
}

export const planJobs = (request: PlanRequest) => atOnce(findJobs(request));
