/**
 * Plans the *windows* of a job's inputs: the ranges of bytes that the executor reads with one request each. Pure.
 * Objects in a directory are read this way, except for runs that are larger than a window. On S3, an input is usually
 * read with a single request instead, as `job-memory.ts` decides.
 *
 * Large reads are faster, so windows are as large as the job's memory allows, and small inputs are read whole unless
 * they are mostly dead. A window ends where a run ends, so no run spans two windows.
 */
import { KIB } from '../../limits/limits.ts';
import type { LayoutOutputs } from './layout.ts';

/** A gap of dead bytes up to this size is cheaper to read than to skip. */
const GAP_BYTES: number = 64 * KIB;
/**
 * An input's next window may be *read ahead* while its current one is in use. This share of inputs can do so at once.
 */
const AHEAD_SHARE = 1 / 4;

export interface ByteRange {
  readonly position: number;
  readonly length: number;
}

/** An input's size, and the ranges of its runs that will be read, sorted by position. */
export interface WindowedInput {
  readonly bytes: number;
  readonly live: readonly ByteRange[];
}

/** How one input is read. */
export interface InputPlan {
  /** The windows are sorted and do not overlap. Each run of at most `windowBytes` lies within one of them. */
  readonly windows: readonly ByteRange[];
  /** The most bytes in a window. Larger runs lie in no window, and are read with requests of their own. */
  readonly windowBytes: number;
  /** Whether the only window is the whole object, including its footer. */
  readonly whole: boolean;
}

export interface WindowsPlan {
  /** One plan for each input, in the order of the inputs. */
  readonly inputs: readonly InputPlan[];
  /** The memory for windows that are read ahead, in addition to those in use. */
  readonly aheadBytes: number;
}

/** Returns the ranges of all runs that the job reads, by the key of their input and sorted by position. */
export function liveRanges({ outputs }: LayoutOutputs): Map<string, ByteRange[]> {
  const live = new Map<string, ByteRange[]>();
  for (const { runs } of outputs) {
    for (const { parents } of runs) {
      for (const { objectKey, byteOffset: position, byteLength: length } of parents) {
        live.getOrInsert(objectKey, []).push({ position, length });
      }
    }
  }
  for (const ranges of live.values()) ranges.sort((left, right) => left.position - right.position);
  return live;
}

/** Divides the memory `budget` among the inputs. If an input is smaller than its share, the others get the rest. */
export function planWindows(inputs: readonly WindowedInput[], budget: number): WindowsPlan {
  const ahead = Math.max(1, inputs.length * AHEAD_SHARE);
  const aheadBytes = Math.floor((budget * ahead) / (inputs.length + ahead));
  const windowBytes = sharesOf(
    inputs.map(({ bytes }) => bytes),
    budget - aheadBytes,
  ).map((share) => Math.min(share, aheadBytes));
  return {
    aheadBytes,
    inputs: inputs.map((input, index) => {
      const share = windowBytes[index] as number;
      return planInput(input, share, (share * (index + 1)) / inputs.length);
    }),
  };
}

function planInput({ bytes, live }: WindowedInput, windowBytes: number, firstBytes: number): InputPlan {
  const liveBytes = live.reduce((sum, { length }) => sum + length, 0);
  // A mostly dead object is not read whole, because reading dead bytes takes time and counts against the job's limit on
  // bytes read per second.
  const dense = bytes - liveBytes <= GAP_BYTES || liveBytes * 2 >= bytes;
  if (bytes <= windowBytes && dense) {
    return { windows: [{ position: 0, length: bytes }], windowBytes, whole: true };
  }
  return { windows: splitIntoWindows(live, windowBytes, firstBytes), windowBytes, whole: false };
}

function sharesOf(sizes: readonly number[], budget: number): number[] {
  const shares = sizes.map(() => 0);
  const ascending = [...sizes.keys()].sort((left, right) => (sizes[left] as number) - (sizes[right] as number));
  let rest = budget;
  for (const [place, index] of ascending.entries()) {
    const share = Math.min(sizes[index] as number, Math.floor(rest / (ascending.length - place)));
    shares[index] = share;
    rest -= share;
  }
  return shares;
}

/**
 * Splits an input's runs into windows. The job advances through all inputs at a similar pace, so windows of equal size
 * would all run out at the same moment. To stagger the reads, each input's first window has a different limit,
 * `firstBytes`.
 */
function splitIntoWindows(live: readonly ByteRange[], windowBytes: number, firstBytes: number): ByteRange[] {
  const windows: ByteRange[] = [];
  for (const { position, length } of live) {
    if (length > windowBytes) continue;
    const last = windows.at(-1);
    const most = windows.length === 1 ? firstBytes : windowBytes;
    const end = position + length;
    const fits =
      last !== undefined && position - (last.position + last.length) <= GAP_BYTES && end - last.position <= most;
    if (fits) windows[windows.length - 1] = { position: last.position, length: end - last.position };
    else windows.push({ position, length });
  }
  return windows;
}
