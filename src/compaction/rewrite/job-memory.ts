/**
 * Plans how a job divides its memory, how it reads its inputs, and in which order it writes its outputs. Pure. The
 * executor follows the plan, and the simulation in `bench/sim` counts requests by it.
 *
 * An input is read in one of three ways: in *windows*, which are large ranges that hold many runs; *streamed*, normally
 * with one request for the whole input; or with requests for each run. A run whose record keys or tracking the job
 * needs is read at least twice: it is first *read ahead* for those, and later read again to be copied.
 *
 * In a directory, requests cost nothing, so inputs are read in windows and all outputs are written at once. S3 charges
 * for each request, above all for each PUT of a multipart upload, and an upload needs a buffer of at least 5 MiB. So
 * there a job writes a few outputs at a time, in *waves*, and buffers each output whole if it can. It streams the
 * inputs again for each wave, which is cheaper than uploading with many small PUTs. A job with many small runs may use
 * windows on S3 too, if streaming needs too much memory or too many connections, or if reading ahead would take a
 * request for each run. `planJob` prices the possible plans, and takes the cheapest that fits. It turns to the smaller
 * hash table for record keys only if no plan fits with the larger.
 *
 * Rejected designs:
 * - Keeping all outputs open, and reading the inputs in the small ranges that then fit, doubles the cost on S3.
 * - Instead of pricing plans, a fixed rule could fill each wave with as many fully buffered outputs as fit, and take
 *   the first way of reading that fits. That costs the same in `npm run bench -- sim`. But if streams with tracking
 *   alternate between classes in the order of their ids, it costs up to eleven times as much, and its code is hardly
 *   shorter.
 */
import { required } from '../../base/assert.ts';
import { PAGE_BYTES } from '../../base/bytes.ts';
import { KIB, MIB } from '../../limits/limits.ts';
import type { WriterMemory } from '../../object/object-store.ts';
import { type InputPlan, liveRanges, planWindows, type ByteRange, type WindowsPlan } from './input-windows.ts';
import { KEY_INDEXES, keyIndexBytes, type KeyIndexLimits } from './key-index.ts';
import { keySpillBytes } from './key-spill.ts';
import type { LayoutOutput, LayoutOutputs, LayoutParent, LayoutRun } from './layout.ts';
import { inputsAtOnce, openAtOnce } from './schedule.ts';
import { cleanBytesOf } from '../common/sizes.ts';

/**
 * The size of each request for a run that is larger than its input's window, in a directory and in a job with at least
 * `ROOMY_JOB_BYTES`. Two such reads are in memory at a time.
 */
export const RUN_READ_BYTES: number = 4 * MIB;
/** The size of the pieces in which a streamed input is read. Two are in memory at a time. */
export const STREAM_READ_BYTES: number = 128 * KIB;
/** The memory of a streamed input: its two pieces, and what its connection buffers. */
const STREAM_BYTES: number = 3 * STREAM_READ_BYTES;
/**
 * Node copies the body out of each read from a socket, and leaves the original to the garbage collector. `REST_BYTES`
 * covers that waste for this many streamed inputs. Each further one needs `MORE_STREAM_BYTES`, as measured with 32
 * inputs.
 */
const USUAL_STREAMS = 16;
const MORE_STREAM_BYTES: number = 2 * STREAM_READ_BYTES;
/**
 * The memory of each open output, which is the two buffers of its segment writer. `HELD_OUTPUT_BYTES` applies instead
 * if the object store's writer buffers the data itself, as on S3.
 */
const OUTPUT_BYTES: number = 2 * MIB;
const HELD_OUTPUT_BYTES: number = 256 * KIB;
/**
 * The size of each request for a run that is read by itself, whether ahead or to be copied, on S3 or in a job with less
 * than `ROOMY_JOB_BYTES`. Two such reads are in memory at a time.
 */
export const AHEAD_READ_BYTES: number = MIB;
/**
 * The memory for chunks that are being built, the heap, and buffers that await garbage collection. It was measured as
 * the growth of the process.
 */
const REST_BYTES: number = 24 * MIB;
/**
 * The additional memory for each input run, on the store's thread and the job's together, which was measured too. Only
 * the plan for a directory counts it, and its windows get that much less. That does little harm: a job with many runs
 * has small ones, so even a smaller window holds thousands of them.
 */
const RUN_BYTES = 384;
/**
 * In a directory, a job with less memory than this compares record keys in the smaller of two hash tables, and reads
 * large runs in smaller requests. A job has so little only if the user has set a low limit on the store's total memory.
 */
export const ROOMY_JOB_BYTES: number = 48 * MIB;
const WINDOWS_BYTES_MIN: number = 4 * MIB;
/**
 * Where requests cost money, windows get this much memory in total. They are considered only for a job with at least
 * `HELD_WINDOWS_RUNS_MIN` input runs.
 */
const HELD_WINDOWS_BYTES: number = 8 * MIB;
const HELD_WINDOWS_RUNS_MIN = 1024;
/**
 * Windows are read in whole pages of memory, which takes up to three extra pages each. An input may hold two windows:
 * its current one and the next.
 */
const WINDOW_PAGES_BYTES: number = 6 * PAGE_BYTES;
/**
 * The costs of a PUT and of reading one byte, in GETs. By list prices, a PUT costs 12.5 GETs, and the worker's time to
 * read a MiB costs a fourteenth of a GET.
 */
const PUT_WEIGHT = 12.5;
const READ_WEIGHT: number = 1 / 14 / MIB;

/** The most inputs that a job streams at once. Each takes a connection, in addition to those that upload. */
const STREAMS_MAX = 100;

interface CommittedInput {
  readonly key: string;
  readonly bytes: number;
}

/** An input that is read, and how. */
export interface PlannedInput<Input> {
  readonly input: Input;
  /** The ranges of its runs that are read, sorted by position. */
  readonly live: readonly ByteRange[];
  /** The input's windows. Without them, it is streamed or read run by run. */
  readonly plan: InputPlan | undefined;
}

/** Outputs that are written side by side, in one pass over the inputs that they need. */
export interface Wave<Input> {
  /** The indexes of these outputs in the layout. */
  readonly outputs: readonly number[];
  readonly inputs: readonly PlannedInput<Input>[];
  /**
   * The memory that is planned for this wave, without its largest chunk. In a directory, it is simply the job's limit.
   */
  readonly heldBytes: number;
  readonly reading: 'windows' | 'streams' | 'runs';
  /** Whether the requests for streamed inputs are all sent at the start, because all are needed at the same time. */
  readonly together: boolean;
  readonly windows: WindowsPlan | undefined;
  /** The number of runs that are read ahead. It is counted only where requests cost money. */
  readonly aheadRuns: number;
  /** The size of the hash table in which record keys are compared: the largest that there is memory for. */
  readonly keyIndex: KeyIndexLimits;
  /**
   * The bytes that the object store's writer may buffer for each output, or `undefined` if its writers do not buffer.
   */
  readonly writerBytes: readonly (number | undefined)[];
  /** The expected size of each output. An output can be larger: see `expectedBytes`. */
  readonly outputBytes: readonly number[];
}

/** Outputs that must be written in the same wave. */
interface Group {
  readonly outputs: number[];
  /** The expected size of the largest output. */
  readonly bytes: number;
  /**
   * The most outputs that are open at once. That is more than one only if the job alternates between outputs as it goes
   * through the runs.
   */
  readonly open: number;
  readonly wanted: number;
}

/** What the object store can do: how much its writers buffer, and whether it can stream an object. */
export interface StoreMemory {
  readonly writerMemory?: WriterMemory | undefined;
  readonly stream?: unknown;
}

/** Returns the job's waves. They leave out the inputs from which the layout takes nothing. */
export function planJob<Input extends CommittedInput>(
  layout: LayoutOutputs,
  inputs: readonly Input[],
  memoryBytes: number,
  store: StoreMemory = {},
): Wave<Input>[] {
  if (layout.outputs.length === 0) return [];
  const { writerMemory, stream } = store;
  if (writerMemory === undefined) return [windowedWave(layout, inputs, memoryBytes)];
  const readings: HeldPlan['reading'][] = stream === undefined ? ['runs'] : ['streams', 'runs'];
  if (countParents(layout.outputs) >= HELD_WINDOWS_RUNS_MIN) readings.push('windows');
  // Outputs that hold the same stream go into one wave, because the stream's keys are compared across all its runs.
  // That takes little memory, because such outputs are mostly written one after another, and so are not open at once.
  const groups = groupsOf(layout, () => true);
  let best: Wave<Input>[] | undefined;
  let least = Infinity;
  for (const keyIndex of KEY_INDEXES) {
    for (const reading of readings) {
      for (let count = 1; count <= groups.length; count += 1) {
        const waves: Wave<Input>[] = [];
        for (const wave of shareGroups(groups, count)) {
          const plan = { reading, keyIndex, memoryBytes, least: writerMemory.least };
          const planned = heldWave(layout, inputs, wave, plan);
          if (planned !== undefined) waves.push(planned);
        }
        const cost =
          waves.length === count ? waves.reduce((sum, wave) => sum + costOf(wave, writerMemory.single), 0) : Infinity;
        if (cost >= least) continue;
        best = waves;
        least = cost;
      }
    }
    if (best !== undefined) return best;
  }
  return leastWaves(layout, inputs, memoryBytes, writerMemory.least);
}

/**
 * Returns the plan that needs the least memory, with which a job runs rather than fail if no plan fits. Outputs share a
 * wave only if their keys are compared together, and each upload gets at least the smallest buffer that it works with,
 * `least`, even if that exceeds `memoryBytes`.
 */
function leastWaves<Input extends CommittedInput>(
  layout: LayoutOutputs,
  inputs: readonly Input[],
  memoryBytes: number,
  least: number,
): Wave<Input>[] {
  const [, keyIndex] = KEY_INDEXES;
  const plan = { reading: 'runs', keyIndex, memoryBytes, least, exceeds: true } as const;
  return groupsOf(layout, ({ keys }) => keys !== 'all').map((group) =>
    required(heldWave(layout, inputs, [group], plan), 'the least plan takes what it needs'),
  );
}

function windowedWave<Input extends CommittedInput>(
  layout: LayoutOutputs,
  inputs: readonly Input[],
  memoryBytes: number,
): Wave<Input> {
  const outputs = [...layout.outputs.keys()];
  const read = readBy(layout, inputs);
  const keyIndex = KEY_INDEXES[memoryBytes < ROOMY_JOB_BYTES ? 1 : 0];
  const runs = read.reduce((sum, { live }) => sum + live.length, 0);
  const others = keyBytesOf(layout.outputs, keyIndex) + runs * RUN_BYTES;
  const windowsBytes = windowsBytesOf(memoryBytes, openAtOnce(layout.outputs), others);
  const windows = planWindows(
    read.map(({ input: { bytes }, live }) => ({ bytes, live })),
    windowsBytes,
  );
  return {
    outputs,
    heldBytes: memoryBytes,
    reading: 'windows',
    together: true,
    windows,
    aheadRuns: 0,
    keyIndex,
    inputs: read.map(({ input, live }, index) => ({ input, live, plan: windows.inputs[index] })),
    writerBytes: outputs.map(() => undefined),
    outputBytes: outputs.map((output) => expectedBytes(layout.outputs[output]?.runs ?? [])),
  };
}

/**
 * Returns the memory that is left for windows, but at least `WINDOWS_BYTES_MIN`. `others` is what the keys and the
 * input runs take. Nothing is set aside for the job's largest chunk, by whose size it may exceed `memoryBytes`.
 */
export function windowsBytesOf(memoryBytes: number, outputs: number, others: number): number {
  const taken = 2 * RUN_READ_BYTES + OUTPUT_BYTES * outputs + REST_BYTES + others;
  return Math.max(WINDOWS_BYTES_MIN, memoryBytes - taken);
}

interface HeldPlan {
  readonly reading: Wave<unknown>['reading'];
  readonly keyIndex: KeyIndexLimits;
  readonly memoryBytes: number;
  /** The smallest buffer that a writer of the object store works with. */
  readonly least: number;
  /** Whether each writer gets `least` even if that exceeds `memoryBytes`. */
  readonly exceeds?: boolean;
}

/**
 * Plans a wave for an object store whose writers buffer. Returns `undefined` if these outputs together need too much
 * memory or too many connections.
 */
function heldWave<Input extends CommittedInput>(
  layout: LayoutOutputs,
  inputs: readonly Input[],
  groups: readonly Group[],
  { reading, keyIndex, memoryBytes, least, exceeds = false }: HeldPlan,
): Wave<Input> | undefined {
  const numbers = groups.flatMap((group) => group.outputs).sort((left, right) => left - right);
  const outputs = numbers.map((output) => required(layout.outputs[output], 'an output of the layout'));
  const read = readBy({ outputs }, inputs);
  const open = groups.reduce((sum, group) => sum + group.open, 0);
  const streams = reading === 'streams' ? inputsAtOnce(outputs) : 0;
  if (streams > STREAMS_MAX) return undefined;
  const sizes = read.map(({ input: { bytes }, live }) => ({ bytes, live }));
  const windows = reading === 'windows' ? planWindows(sizes, HELD_WINDOWS_BYTES) : undefined;
  const aheadRuns = countParents(outputs, readsAhead);
  const others =
    REST_BYTES +
    (reading !== 'streams' || aheadRuns > 0 ? 2 * AHEAD_READ_BYTES : 0) +
    (windows === undefined ? 0 : HELD_WINDOWS_BYTES + WINDOW_PAGES_BYTES * read.length) +
    STREAM_BYTES * streams +
    MORE_STREAM_BYTES * Math.max(0, streams - USUAL_STREAMS) +
    HELD_OUTPUT_BYTES * open +
    keyBytesOf(outputs, keyIndex);
  const budget = Math.max(memoryBytes - others, exceeds ? open * least : 0);
  const shares = shareWriters(groups, budget, least);
  if (shares === undefined) return undefined;
  const shareOf = (output: number): number | undefined =>
    shares[groups.findIndex((group) => group.outputs.includes(output))];
  return {
    outputs: numbers,
    heldBytes: others + groups.reduce((sum, group, index) => sum + group.open * (shares[index] ?? 0), 0),
    reading,
    together: streams === read.length,
    windows,
    aheadRuns,
    keyIndex,
    inputs: read.map(({ input, live }, index) => ({ input, live, plan: windows?.inputs[index] })),
    writerBytes: numbers.map(shareOf),
    outputBytes: outputs.map(({ runs }) => expectedBytes(runs)),
  };
}

/**
 * Returns, for each group, the bytes that each of its writers may buffer. Writers get room for a whole output as far as
 * the budget allows, starting with the smallest outputs. Returns `undefined` if the budget cannot give each open writer
 * `least`.
 */
function shareWriters(groups: readonly Group[], budget: number, least: number): number[] | undefined {
  const shares = groups.map(() => 0);
  let rest = budget;
  let open = groups.reduce((sum, group) => sum + group.open, 0);
  if (rest < open * least) return undefined;
  const ascending = [...groups.entries()].sort(([, left], [, right]) => left.bytes - right.bytes);
  for (const [index, group] of ascending) {
    const share = Math.max(least, Math.min(group.bytes, Math.floor(rest / open)));
    shares[index] = share;
    rest -= share * group.open;
    open -= group.open;
  }
  return shares;
}

/** Returns the cost of a wave's PUTs, GETs and reading time, expressed in GETs. */
function costOf<Input extends CommittedInput>(wave: Wave<Input>, single: number): number {
  const { inputs, outputs, writerBytes, outputBytes } = wave;
  let cost = readRequests(wave) + inputs.reduce((sum, { live }) => sum + spanOf(live), 0) * READ_WEIGHT;
  // With windows, reading ahead costs at most as many requests as one more pass over the inputs.
  cost += wave.reading === 'windows' ? Math.min(wave.aheadRuns, readRequests(wave)) : wave.aheadRuns;
  for (const index of outputs.keys()) {
    const bytes = outputBytes[index] ?? 0;
    const held = writerBytes[index] ?? 0;
    cost += PUT_WEIGHT * (bytes <= Math.min(held, single) ? 1 : Math.ceil((2 * bytes) / held) + 2);
  }
  return cost;
}

/**
 * Estimates the GETs of a wave on S3, without those for reading ahead and for checking each input's footer checksum.
 */
export function readRequests<Input extends CommittedInput>({ reading, inputs }: Wave<Input>): number {
  if (reading === 'streams') return inputs.length;
  let gets = 0;
  for (const { live, plan } of inputs) {
    gets += plan?.windows.length ?? 0;
    for (const { length } of live) if (length > (plan?.windowBytes ?? 0)) gets += Math.ceil(length / AHEAD_READ_BYTES);
  }
  return gets;
}

/** Returns the bytes from the first live byte to the last. A streamed input reads them all, except for large gaps. */
export function spanOf(live: readonly ByteRange[]): number {
  const [first] = live;
  const last = live.at(-1);
  return first === undefined || last === undefined ? 0 : last.position + last.length - first.position;
}

/** Divides the groups into `count` waves that need about the same memory. */
function shareGroups(groups: readonly Group[], count: number): Group[][] {
  const waves = Array.from({ length: count }, () => ({ groups: [] as Group[], wanted: 0 }));
  for (const group of [...groups].sort((left, right) => right.wanted - left.wanted)) {
    const wave = waves.reduce((least, other) => (other.wanted < least.wanted ? other : least));
    wave.groups.push(group);
    wave.wanted += group.wanted;
  }
  return waves.map((wave) => wave.groups);
}

/** Groups the outputs. Two outputs are in one group if both have runs of the same stream for which `joined` is true. */
function groupsOf({ outputs }: LayoutOutputs, joined: (run: LayoutRun) => boolean): Group[] {
  const groups: Set<number>[] = [];
  const byStream = new Map<number, Set<number>>();
  for (const [output, { runs }] of outputs.entries()) {
    let group = new Set([output]);
    groups.push(group);
    for (const { streamId } of runs.filter(joined)) {
      const other = byStream.get(streamId);
      if (other !== undefined && other !== group) {
        for (const member of group) other.add(member);
        for (const [stream, of] of byStream) if (of === group) byStream.set(stream, other);
        groups.splice(groups.indexOf(group), 1);
        group = other;
      }
      byStream.set(streamId, group);
    }
  }
  return groups.map((members) => {
    const numbers = [...members].sort((left, right) => left - right);
    const of = numbers.map((output) => required(outputs[output], 'an output of the layout'));
    const bytes = Math.max(...of.map(({ runs }) => expectedBytes(runs)));
    const open = openAtOnce(of);
    return { outputs: numbers, bytes, open, wanted: bytes * open };
  });
}

/**
 * Estimates an output's size, assuming that all bytes and chunks of its parents are kept. It is usually smaller,
 * because jobs join chunks and drop dead records. It can be larger, because small chunks get the stream's current
 * compression, which may be none. Of the chunks that earlier releases wrote, packed ones also gain Bloom filters, and
 * very large ones are split into several, each with its own header.
 */
function expectedBytes(runs: readonly LayoutRun[]): number {
  let bytes = 0;
  let chunks = 0;
  for (const { parents } of runs) {
    for (const parent of parents) {
      bytes += parent.byteLength;
      chunks += parent.chunks;
    }
  }
  return cleanBytesOf(bytes, runs.length, chunks) + PAGE_BYTES;
}

function readsAhead({ keys }: LayoutRun, { tracking }: LayoutParent): boolean {
  return keys !== 'all' || tracking === true;
}

function countParents(outputs: readonly LayoutOutput[], counts: typeof readsAhead = () => true): number {
  let count = 0;
  for (const { runs } of outputs) {
    for (const run of runs) for (const parent of run.parents) if (counts(run, parent)) count += 1;
  }
  return count;
}

function keyBytesOf(outputs: readonly LayoutOutput[], index: KeyIndexLimits): number {
  const records = new Map<number, number>();
  for (const { runs } of outputs) {
    for (const { streamId, keys, parents } of runs) {
      if (keys === 'all') continue;
      const sum = parents.reduce((total, parent) => total + parent.records, records.get(streamId) ?? 0);
      records.set(streamId, sum);
    }
  }
  if (records.size === 0) return 0;
  const most = [...records.values()].reduce((left, right) => Math.max(left, right));
  return keyIndexBytes(index) + keySpillBytes(index, most) + Math.ceil(most / 8);
}

function readBy<Input extends CommittedInput>(
  layout: LayoutOutputs,
  inputs: readonly Input[],
): { readonly input: Input; readonly live: readonly ByteRange[] }[] {
  const live = liveRanges(layout);
  return inputs.flatMap((input) => {
    const ranges = live.get(input.key);
    return ranges === undefined ? [] : [{ input, live: ranges }];
  });
}
