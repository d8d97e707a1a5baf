/**
 * Keeps dead objects from exhausting a small heap. A full collection promotes all that it has marked in the young
 * generation, even what has died since, and on Node 24 that can be more than the old space has free. A minor collection
 * drops the dead first (docs/internals/decisions/collections.md).
 */
import { oldSpaceBytes, SAFE_SHARE } from '../limits/heap.ts';
import { v8 } from './built-ins.ts';
import { collectYoungGarbage } from './garbage-limit.ts';

/** Of work between two looks, in the units of a `Slicer`. */
const LOOK_WORK = 1_024;

let work = 0;
let safeBytes: number | undefined;

/** Work has been done in this thread, which may have left objects behind. Bun would walk its heap to measure it. */
export function spentOnObjects(units: number): void {
  work += units;
  if (work < LOOK_WORK) return;
  work = 0;
  if ('Bun' in globalThis) return;
  safeBytes ??= oldSpaceBytes() * SAFE_SHARE;
  if (v8().getHeapStatistics().used_heap_size > safeBytes) collectYoungGarbage();
}
