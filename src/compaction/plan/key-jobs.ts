/** Gathers the streams that are due for key compaction into jobs. Streams that share objects share a job. Pure. */
import type { Needs } from '../common/needs.ts';
import type { JobLimits } from '../common/job-limits.ts';
import { isCompacted } from '../common/generation.ts';
import { fittingPrefix, halfStepOf, type PlacedPart, prefixOf } from './keyed-streams.ts';
import { type KeySweep, liveRunsOf, type Plan, planOf } from './plan-groups.ts';
import type { ObjectFacts } from '../view/view.ts';

export interface KeyJob {
  readonly objects: ObjectFacts[];
  /** What its due streams have written since their last key compaction; `Infinity` if one of them cannot wait. */
  dirtyBytes: number;
  readonly sweep?: KeySweep;
}

export class KeyJobs {
  readonly #limits: JobLimits;
  readonly #owners = new Map<ObjectFacts, KeyJob>();
  readonly #sweeps: KeyJob[] = [];
  #needs: Needs = {};

  constructor(limits: JobLimits) {
    this.#limits = limits;
  }

  /**
   * Takes as much of `prefix`, the beginning of a stream with these `parts`, as one job can. Later rounds take the
   * rest, and each compacts records that were not.
   */
  add(streamId: number, parts: readonly PlacedPart[], prefix: readonly PlacedPart[], dirtyBytes: number): void {
    const limits = this.#limits;
    const fitting = fittingPrefix(prefix, limits, 1);
    // Other streams of a shared job may bring in any of the parts.
    const mayShare = parts.reduce((sum, { part }) => sum + part.records, 0) <= limits.keyedRecords;
    if (!limits.sweeps || (mayShare && fitting.length === prefix.length)) {
      this.#share(fitting, dirtyBytes);
      return;
    }
    this.#needs = { continues: true };
    const clean = prefixOf(prefix, ({ object }) => isCompacted(object));
    const window = halfStepOf(prefix.slice(clean.length), limits);
    const swept = [...clean, ...window];
    if (mayShare && fitting.length >= swept.length) {
      this.#share(fitting, Infinity);
      return;
    }
    const compacted: string[][] = [];
    for (let rest = clean; rest.length > 0; rest = rest.slice(compacted.at(-1)?.length)) {
      compacted.push(keysOf(halfStepOf(rest, limits)));
    }
    const sweep = { streamId, compacted, window: keysOf(window) };
    this.#sweeps.push({ objects: swept.map(({ object }) => object), dirtyBytes: Infinity, sweep });
  }

  /** Of jobs that need the same object, the one with the oldest object goes first, and so they take turns. */
  plans(isWorthwhile: (job: KeyJob) => boolean = () => true): Plan[] {
    const shared = [...new Set(this.#owners.values())].sort((left, right) => right.dirtyBytes - left.dirtyBytes || 0);
    const taken = new Set<ObjectFacts>();
    const jobs = this.#sweeps.length === 0 ? shared : oldestFirst([...this.#sweeps, ...shared]);
    return jobs.filter(isWorthwhile).flatMap(({ objects, sweep }) => {
      if (objects.some((object) => taken.has(object))) return [];
      for (const object of objects) taken.add(object);
      return [{ ...planOf('keyCompaction', 'superseded keys', objects, this.#needs), ...(sweep && { sweep }) }];
    });
  }

  #share(parts: readonly PlacedPart[], dirtyBytes: number): void {
    const jobs = new Set<KeyJob>();
    const added: ObjectFacts[] = [];
    for (const { object } of parts) {
      const owner = this.#owners.get(object);
      if (owner === undefined) added.push(object);
      else jobs.add(owner);
    }
    const [job = { objects: [], dirtyBytes: 0 }, ...others] = [...jobs].sort(
      (left, right) => right.objects.length - left.objects.length,
    );
    const joining = added.concat(...others.map(({ objects }) => objects));
    if (jobs.size > 0 && joining.length > 0 && !this.#hasRoom(job, joining)) return;
    for (const object of joining) {
      job.objects.push(object);
      this.#owners.set(object, job);
    }
    job.dirtyBytes += others.reduce((sum, other) => sum + other.dirtyBytes, dirtyBytes);
  }

  #hasRoom({ objects }: KeyJob, joining: readonly ObjectFacts[]): boolean {
    const { jobInputs, jobRuns } = this.#limits;
    return objects.length + joining.length <= jobInputs && liveRunsOf(objects) + liveRunsOf(joining) <= jobRuns;
  }
}

function oldestFirst(jobs: readonly KeyJob[]): KeyJob[] {
  return jobs
    .map((job) => ({ job, since: job.objects.reduce((at, { committedAt }) => Math.min(at, committedAt), Infinity) }))
    .sort((left, right) => left.since - right.since)
    .map(({ job }) => job);
}

function keysOf(parts: readonly PlacedPart[]): string[] {
  return parts.map(({ object }) => object.key);
}
