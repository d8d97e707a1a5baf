/** How much this thread may keep on the JavaScript heap. */
import { totalmem } from 'node:os';
import { resourceLimits } from 'node:worker_threads';
import { v8 } from '../base/built-ins.ts';
import { nodeOptions } from '../base/node-options.ts';
import { MIB } from './limits.ts';

/** The main thread is not told the size of its young generation. By default, that is less than a tenth of the heap. */
const MAIN_YOUNG_MIB = 48;
/** V8 ends the process when several collections in a row take most of the time and leave the old space fuller. */
export const SAFE_SHARE = 0.8;

/**
 * The size of the old generation. V8's heap limit includes the young generation, which keeps nothing. A worker's
 * `resourceLimits` report both, but Node's flags override them, even those that the worker does not see. So the
 * reported size counts only if it leaves a possible young generation.
 */
export function oldSpaceBytes(
  heapLimitBytes: number = v8().getHeapStatistics().heap_size_limit,
  flags: string = nodeOptions().flat().join(' '),
): number {
  const percentage = flagOf(flags, 'max-old-space-size-percentage');
  const oldMib = percentage === undefined ? flagOf(flags, 'max-old-space-size') : (memoryMib() * percentage) / 100;
  if (oldMib !== undefined) return Math.min(Math.floor(oldMib) * MIB, heapLimitBytes);
  const { maxYoungGenerationSizeMb: youngMib = MAIN_YOUNG_MIB, maxOldGenerationSizeMb: reportedMib } = resourceLimits;
  // The young generation is three semi-spaces, whose size V8 rounds up to a power of two.
  if (reportedMib !== undefined && Number.isInteger(Math.log2((heapLimitBytes / MIB - reportedMib) / 3)))
    return reportedMib * MIB;
  const semiSpaceMib = 2 ** Math.ceil(Math.log2(flagOf(flags, 'max-semi-space-size') ?? youngMib / 3));
  return Math.max(heapLimitBytes - 3 * semiSpaceMib * MIB, heapLimitBytes / 4);
}

/** Of a repeated flag, the last one counts. 0 stands for the default. */
function flagOf(flags: string, name: string): number | undefined {
  const values = flags.replaceAll('_', '-').matchAll(new RegExp(`--${name}[= ]([0-9.]+)`, 'g'));
  return Number([...values].at(-1)?.[1]) || undefined;
}

function memoryMib(): number {
  return Math.min(process.constrainedMemory() || Infinity, totalmem()) / MIB;
}

/** Garbage included. */
export function usedOldBytes(): number {
  const spaces = v8()
    .getHeapSpaceStatistics()
    .filter((space) => !space.space_name.startsWith('new_'));
  return spaces.reduce((sum, space) => sum + space.space_used_size, 0);
}

/** How much more an old space of `heapBytes` can safely take. Negative beyond that. */
export function spareHeapBytes(heapBytes: number): number {
  return heapBytes * SAFE_SHARE - usedOldBytes();
}
