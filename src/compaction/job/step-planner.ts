/** Splits a job into steps, each on a range of streams. Pure. */
import type { Sliced } from '../../base/slices.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import type { JobPlan } from '../../coordinator/job.ts';
import type { JobLimits } from '../common/job-limits.ts';
import { liveBytesOf, liveRunsOf } from '../plan/plan-groups.ts';
import { inStreamOrder, type StreamEntries, type StreamList } from '../common/stream-order.ts';
import type { ObjectFacts } from '../view/view.ts';

export interface StepLimits extends JobLimits {
  readonly maxBytes: number;
  /** Of the inputs that are partly copied at any time, and so take space twice. Default no limit. */
  readonly doubledBytes?: number;
}

/** However short space is, a merge joins so many runs of a stream. */
const DEPTH_MIN = 4;

/** What the splitting needs to know of an input's live runs, outside the heap. */
export class InputRuns implements StreamList {
  readonly key: string;
  length = 0;
  totalBytes = 0;
  readonly bytes: Float32Array;
  readonly firstOffsets: Float64Array;
  readonly #streamIds: Uint32Array;

  /** An object never gains runs, so there is room for all that are still live. */
  constructor({ key, liveRuns }: Pick<ObjectFacts, 'key' | 'liveRuns'>) {
    this.key = key;
    this.bytes = new Float32Array(liveRuns);
    this.firstOffsets = new Float64Array(liveRuns);
    this.#streamIds = new Uint32Array(liveRuns);
  }

  /** Runs come in the order of their segment. */
  add(runs: readonly Pick<FoundRun, 'streamId' | 'firstOffset' | 'byteLength'>[]): this {
    for (const { streamId, firstOffset, byteLength } of runs) {
      this.#streamIds[this.length] = streamId;
      this.firstOffsets[this.length] = firstOffset;
      this.bytes[this.length] = byteLength;
      this.totalBytes += byteLength;
      this.length += 1;
    }
    return this;
  }

  streamIdAt(index: number): number {
    return this.#streamIds[index] as number;
  }
}

/** A step in the making. */
class Step {
  readonly inputs = new Set<InputRuns>();
  runs = 0;
  bytes = 0;
  from = 0;
  to = 0;

  /** Takes the entries if they fit. An empty step takes those of one input in any case. */
  take(entries: readonly StreamEntries<InputRuns>[], limits: StepLimits): boolean {
    let { runs, bytes } = this;
    let inputs = this.inputs.size;
    for (const { source, from, to } of entries) {
      runs += to - from;
      for (let index = from; index < to; index += 1) bytes += source.bytes[index] as number;
      if (!this.inputs.has(source)) inputs += 1;
    }
    const isLeast = this.runs === 0 && entries.length === 1;
    if (!isLeast && !fits(runs, bytes, inputs, limits)) return false;
    for (const { source, streamId } of entries) {
      this.inputs.add(source);
      this.from ||= streamId;
      this.to = streamId + 1;
    }
    this.runs = runs;
    this.bytes = bytes;
    return true;
  }
}

/** A step has room for the inputs that end in its range and for as many that begin there. */
function fits(runs: number, bytes: number, inputs: number, limits: StepLimits): boolean {
  return runs <= limits.stepRuns && bytes <= limits.maxBytes && inputs <= 2 * limits.streamInputs;
}

export function fitsOneStep(inputs: readonly ObjectFacts[], limits: StepLimits): boolean {
  return fits(liveRunsOf(inputs), liveBytesOf(inputs), inputs.length, limits);
}

/** Together, the steps take every run of the inputs once. */
export function* splitIntoSteps(plan: JobPlan, inputs: readonly InputRuns[], limits: StepLimits): Sliced<JobPlan[]> {
  const isKeyed = plan.kind === 'keyCompaction';
  // Keys are compared within a step, and their planner has already limited what a stream brings to it.
  const ofOneStream = isKeyed ? { ...limits, stepRuns: Infinity, maxBytes: Infinity } : limits;
  const steps: JobPlan[] = [];
  let step = new Step();
  const finish = (): void => {
    const { inputs: taken, from, to } = step;
    if (taken.size > 0) steps.push({ ...plan, inputKeys: Array.from(taken, ({ key }) => key), range: { from, to } });
    step = new Step();
  };
  const add = (entries: readonly StreamEntries<InputRuns>[], within: StepLimits): boolean => {
    if (step.take(entries, within)) return true;
    finish();
    return step.take(entries, within);
  };
  for (const layer of isKeyed ? [inputs] : yield* layersOf(inputs, limits)) {
    for (const entries of inStreamOrder(layer, (input) => input)) {
      yield entries.length / 4;
      if (add(entries, limits)) continue;
      entries.sort((left, right) => firstOffsetOf(left) - firstOffsetOf(right));
      for (let index = 0; index < entries.length; index += 1) {
        // Two inputs whose runs alternate go together, or the job would join none of them and be planned again.
        const pair = entries.slice(index, index + 2);
        if (alternate(pair) && (add(pair, ofOneStream) || add(pair, { ...ofOneStream, stepRuns: Infinity })))
          index += 1;
        else add(pair.slice(0, 1), ofOneStream);
      }
      finish();
    }
    finish();
  }
  return steps;
}

function alternate([first, second]: readonly StreamEntries<InputRuns>[]): boolean {
  if (first === undefined || second === undefined) return false;
  return (first.source.firstOffsets[first.to - 1] as number) > firstOffsetOf(second);
}

function firstOffsetOf({ source, from }: StreamEntries<InputRuns>): number {
  return source.firstOffsets[from] as number;
}

/**
 * Groups the inputs, in order, so that those of a group that span any one stream are within the limits. Otherwise each
 * step would read a few runs from each of thousands of objects, and none of them could be deleted before the end.
 */
function* layersOf(all: readonly InputRuns[], limits: StepLimits): Sliced<InputRuns[][]> {
  const { streamInputs, doubledBytes = Infinity } = limits;
  const inputs = all.filter(({ length }) => length > 0);
  // The most inputs overlap where one of them begins.
  const starts = Uint32Array.from(inputs, (input) => input.streamIdAt(0)).sort();
  const depths = new Uint32Array(starts.length);
  const bytes = new Float64Array(starts.length);
  const layers: InputRuns[][] = [[]];
  for (const input of inputs) {
    const last = input.streamIdAt(input.length - 1);
    const from = starts.indexOf(input.streamIdAt(0));
    let to = from;
    while (to < starts.length && (starts[to] as number) <= last) to += 1;
    const isFull = (depth: number, at: number): boolean =>
      depth === streamInputs || (depth >= DEPTH_MIN && (bytes[from + at] as number) + input.totalBytes > doubledBytes);
    if (depths.subarray(from, to).some(isFull)) {
      layers.push([]);
      depths.fill(0);
      bytes.fill(0);
    }
    for (let place = from; place < to; place += 1) {
      depths[place] = (depths[place] as number) + 1;
      bytes[place] = (bytes[place] as number) + input.totalBytes;
    }
    layers.at(-1)?.push(input);
    yield 1 + to / 64;
  }
  return layers;
}
