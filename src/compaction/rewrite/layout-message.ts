/**
 * Converts a layout to and from arrays of numbers. In that form it is sent to the worker thread, and is kept on the
 * store's thread until the job ends. As JavaScript objects, the layout of 32,768 small input runs would take 8 MiB on
 * each thread, and 6 MiB more for the message.
 */
import { assert, required } from '../../base/assert.ts';
import type { JobOutput, JobRun } from '../../coordinator/job.ts';
import type { RunReference } from '../../coordinator/coordinator.ts';
import { type Mutable, numberAt, RUN_COLUMNS, deserializeRun } from '../../record/run-columns.ts';
import { type ChunkForm, CHUNK_FORMS } from '../../record/chunk-form.ts';
import { encodeGeneration, isCompacted } from '../../record/generation.ts';
import type {
  LayoutOutput,
  LayoutOutputs,
  LayoutParent,
  LayoutRun,
  SerializedLayout,
  SerializedOutput,
} from './layout.ts';
import type { WrittenOutput } from './rewrite-job.ts';

const KEYS: readonly LayoutRun['keys'][] = ['all', 'latest', 'complete'];

/** How many numbers are stored for each output run, and for each parent. */
const COLUMNS = 9;
const PARENT_COLUMNS = 9;

export function serializeLayout({ outputs }: LayoutOutputs): SerializedLayout {
  const counts = outputs.map(({ runs }) => runs.length);
  const runCount = counts.reduce((sum, count) => sum + count, 0);
  const parentCount = outputs.reduce(
    (sum, output) => output.runs.reduce((of, { parents }) => of + parents.length, sum),
    0,
  );
  const objects = new Map<string, number>();
  const runs = new Float64Array(runCount * COLUMNS);
  const parents = new Float64Array(parentCount * PARENT_COLUMNS);
  let run = 0;
  let parent = 0;
  const serialized = outputs.map((output): SerializedOutput => {
    const firstRun = run;
    for (const item of output.runs) {
      serializeLayoutRun(runs, run * COLUMNS, item, parent);
      run += 1;
      for (const from of item.parents) {
        const object = objects.get(from.objectKey) ?? objects.size;
        objects.set(from.objectKey, object);
        serializeParent(parents, parent * PARENT_COLUMNS, from, object);
        parent += 1;
      }
    }
    return { generation: output.generation, runs: output.runs.length, firstRun };
  });
  return { outputs: serialized, objectKeys: [...objects.keys()], runs, parents };
}

function serializeLayoutRun(numbers: Float64Array, at: number, run: LayoutRun, firstParent: number): void {
  numbers[at] = run.streamId;
  numbers[at + 1] = run.firstOffset;
  numbers[at + 2] = run.nextOffset;
  numbers[at + 3] = run.visibleFrom;
  numbers[at + 4] = CHUNK_FORMS.indexOf(run.compression);
  numbers[at + 5] = run.snapshot ? 1 : 0;
  numbers[at + 6] = KEYS.indexOf(run.keys);
  numbers[at + 7] = firstParent;
  numbers[at + 8] = run.parents.length;
}

function serializeParent(numbers: Float64Array, at: number, parent: LayoutParent, object: number): void {
  numbers[at] = object;
  numbers[at + 1] = parent.byteOffset;
  numbers[at + 2] = parent.byteLength;
  numbers[at + 3] = parent.chunks;
  numbers[at + 4] = parent.records;
  numbers[at + 5] = parent.firstOffset;
  numbers[at + 6] = parent.nextOffset;
  numbers[at + 7] = parent.endOffset;
  numbers[at + 8] = parent.tracking === true ? 1 : 0;
}

/**
 * Restores a layout. A run's `parents` are decoded anew on each access, so that the executor's heap need not hold those
 * of all runs at once.
 */
export function deserializeLayout(serialized: SerializedLayout): LayoutOutputs {
  return {
    outputs: serialized.outputs.map(({ generation, runs, firstRun }): LayoutOutput => {
      return {
        generation,
        runs: Array.from({ length: runs }, (_, index) => new SerializedRun(serialized, firstRun + index)),
      };
    }),
  };
}

class SerializedRun implements LayoutRun {
  readonly streamId: number;
  readonly firstOffset: number;
  readonly nextOffset: number;
  readonly visibleFrom: number;
  readonly compression: ChunkForm;
  readonly snapshot: boolean;
  readonly keys: LayoutRun['keys'];
  readonly #serialized: SerializedLayout;
  readonly #run: number;

  constructor(serialized: SerializedLayout, run: number) {
    const { runs } = serialized;
    const at = run * COLUMNS;
    this.streamId = numberAt(runs, at);
    this.firstOffset = numberAt(runs, at + 1);
    this.nextOffset = numberAt(runs, at + 2);
    this.visibleFrom = numberAt(runs, at + 3);
    this.compression = required(CHUNK_FORMS[numberAt(runs, at + 4)], 'a compression that was serialized');
    this.snapshot = numberAt(runs, at + 5) === 1;
    this.keys = required(KEYS[numberAt(runs, at + 6)], 'a treatment of keys that was serialized');
    this.#serialized = serialized;
    this.#run = run;
  }

  get parents(): readonly LayoutParent[] {
    const { objectKeys, parents } = this.#serialized;
    return mapParents(this.#serialized, this.#run, (at): LayoutParent => {
      return {
        objectKey: objectKeys[numberAt(parents, at)] as string,
        byteOffset: numberAt(parents, at + 1),
        byteLength: numberAt(parents, at + 2),
        chunks: numberAt(parents, at + 3),
        records: numberAt(parents, at + 4),
        firstOffset: numberAt(parents, at + 5),
        nextOffset: numberAt(parents, at + 6),
        endOffset: numberAt(parents, at + 7),
        tracking: numberAt(parents, at + 8) === 1,
      };
    });
  }
}

function mapParents<T>({ runs }: SerializedLayout, run: number, make: (at: number) => T): T[] {
  const first = numberAt(runs, run * COLUMNS + 7);
  const count = numberAt(runs, run * COLUMNS + 8);
  const made: T[] = [];
  for (let index = first; index < first + count; index += 1) made.push(make(index * PARENT_COLUMNS));
  return made;
}

/**
 * Combines what the executor wrote for the layout's output `number` with the parents of its runs, in the form that the
 * coordinator commits.
 */
export function jobOutput(serialized: SerializedLayout, number: number, written: WrittenOutput): JobOutput {
  const {
    generation: planned,
    runs: count,
    firstRun,
  } = required(serialized.outputs[number], 'an output of the layout');
  const { key, bytes, checksum, runs: numbers, hasTombstones } = written;
  const keyState = hasTombstones && isCompacted(planned) ? 'tombstones' : planned.keyState;
  const generation = encodeGeneration({ ...planned, keyState });
  assert(numbers.length === count * RUN_COLUMNS, 'an output has the runs of its layout');
  const runs = Array.from({ length: count }, (_, index): JobRun => {
    const run = deserializeRun(numbers, index * RUN_COLUMNS) as Mutable<JobRun>;
    run.parents = mapParents(serialized, firstRun + index, (at): RunReference => {
      const objectKey = serialized.objectKeys[numberAt(serialized.parents, at)] as string;
      return { objectKey, byteOffset: numberAt(serialized.parents, at + 1) };
    });
    return run;
  });
  return { key, bytes, checksum, generation, runs };
}
