/** How much this thread may keep on the JavaScript heap. */
import { v8 } from '../base/built-ins.ts';
import { MIB } from './limits.ts';

/** V8's heap limit includes the young generation, which keeps nothing: this much in Node 20, more in later versions. */
const YOUNG_BYTES = 48 * MIB;
/** V8 ends the process when several collections in a row take most of the time and leave the old space fuller. */
const SAFE_SHARE = 0.8;
const OLD_SPACE_FLAG = /--max[-_]old[-_]space[-_]size=([1-9][0-9]*)/g;

/** The size of the old generation, from V8's heap limit and Node's flags, of which the last one counts. */
export function oldSpaceBytes(
  heapLimitBytes: number = v8().getHeapStatistics().heap_size_limit,
  flags: string = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' '),
): number {
  const given = [...flags.matchAll(OLD_SPACE_FLAG)].at(-1)?.[1];
  if (given !== undefined) return Math.min(Number(given) * MIB, heapLimitBytes);
  return Math.max(heapLimitBytes - YOUNG_BYTES, heapLimitBytes / 4);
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
