/**
 * Splits a job into steps, each on a range of streams, which is possible because every object has its runs sorted by
 * stream. Pure.
 *
 * The limits of a step bound the heap, the size of a commit and the work that a crash loses, whatever the size of the
 * job. Each step writes its own outputs, so later merges find objects with narrow ranges of streams, of which few
 * overlap.
 *
 * Rejected designs:
 * - Running each job as a single step takes too much memory: one merge of 64,000 runs already exhausts a heap of
 *   128 MiB.
 * - Taking inputs whole, and dividing only the outputs by stream, would spare the manifest from recording that a step
 *   replaced part of an object. But one flushed segment can hold half a million runs, which would still be leased and
 *   committed at once.
 */
import type { Sliced } from '../../base/slices.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import type { JobPlan } from '../../coordinator/job.ts';
import type { JobLimits } from '../common/job-limits.ts';
import { liveBytesOf, liveRunsOf } from '../plan/plan-groups.ts';
import { inStreamOrder, type StreamEntries, type StreamList } from '../common/stream-order.ts';
import type { ObjectFacts } from '../view/view.ts';

export interface StepLimits extends JobLimits {
  readonly maxBytes: number;
  /**
   * The limit on the bytes of the inputs that are partly copied at any one time. Their data takes disk space twice,
   * because an input is deleted only after its last step. `DEPTH_MIN` inputs may exceed it, and key compaction ignores
   * it. Default unlimited.
   */
  readonly doubledBytes?: number;
}

/** `layersOf` lets this many inputs overlap in their ranges of streams even if that exceeds `doubledBytes`. */
const DEPTH_MIN = 4;

/** The stream, first offset and size of each live run of an input, kept outside the heap. */
export class InputRuns implements StreamList {
  readonly key: string;
  length = 0;
  totalBytes = 0;
  readonly bytes: Float32Array;
  readonly firstOffsets: Float64Array;
  readonly #streamIds: Uint32Array;

  /** The arrays are sized by the view's count of live runs. That is enough, because an object never gains runs. */
  constructor({ key, liveRuns }: Pick<ObjectFacts, 'key' | 'liveRuns'>) {
    this.key = key;
    this.bytes = new Float32Array(liveRuns);
    this.firstOffsets = new Float64Array(liveRuns);
    this.#streamIds = new Uint32Array(liveRuns);
  }

  /** Adds runs, which must come in their order within the segment. */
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

/** A step that is being filled. */
class Step {
  readonly inputs = new Set<InputRuns>();
  runs = 0;
  bytes = 0;
  from = 0;
  to = 0;

  /**
   * Adds the runs of one stream to the step if they fit, and returns whether it did. An empty step always accepts the
   * runs of a single input.
   */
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

/**
 * `streamInputs` limits how many inputs may overlap at one stream. A step covers a range of streams, so it may have
 * twice as many inputs: that many whose streams end within its range, and as many whose streams begin there.
 */
function fits(runs: number, bytes: number, inputs: number, limits: StepLimits): boolean {
  return runs <= limits.stepRuns && bytes <= limits.maxBytes && inputs <= 2 * limits.streamInputs;
}

export function fitsOneStep(inputs: readonly ObjectFacts[], limits: StepLimits): boolean {
  return fits(liveRunsOf(inputs), liveBytesOf(inputs), inputs.length, limits);
}

/** Returns steps that together take every run of the inputs exactly once. */
export function* splitIntoSteps(plan: JobPlan, inputs: readonly InputRuns[], limits: StepLimits): Sliced<JobPlan[]> {
  const isKeyed = plan.kind === 'keyCompaction';
  // In key compaction, the limits on runs and bytes do not divide a stream between steps, because keys are compared
  // only within a step. Its planner has already limited how much of each stream the job takes.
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
        // Two inputs whose runs of this stream alternate share a step if their bytes fit, even beyond the limit on
        // runs. Only consecutive runs in one step can be joined, so the job would otherwise leave as many runs as
        // before, and the planners would choose it again.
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
 * Divides the inputs, in order, into groups that are merged one after another. An input *spans* the streams from its
 * lowest stream id to its highest. Within a group, the inputs that span any one stream number at most `streamInputs`,
 * and hold at most `doubledBytes` if there are more than `DEPTH_MIN`. Otherwise each step would read a few runs from
 * each of thousands of objects, and none of those could be deleted before the job ends.
 */
function* layersOf(all: readonly InputRuns[], limits: StepLimits): Sliced<InputRuns[][]> {
  const { streamInputs, doubledBytes = Infinity } = limits;
  const inputs = all.filter(({ length }) => length > 0);
  // The overlap of inputs is greatest at a stream where one of them begins, so it is counted only at those streams.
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
