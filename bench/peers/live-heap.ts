/** Live objects as an application has them, which every full garbage collection has to mark. */
import { required } from '../../src/base/assert.ts';
import type { Figure } from '../workload.ts';

/** The peak RSS, less that of the process with its live objects alone. */
export const ADDED_MEMORY: Figure = { name: 'added memory', unit: 'bytes', better: 'lower' };

const STEP = 10_000;
const users = new Map<string, object>();

/** Grows the heap until `bytes` of it survive a collection. Returns the process's RSS then. Needs `--expose-gc`. */
export function growLiveHeap(bytes: number): number {
  const collect = required(globalThis.gc, 'a benchmark starts its processes with --expose-gc');
  const isShort = (): boolean => process.memoryUsage().heapUsed < bytes;
  while (isShort()) {
    do addUsers();
    while (isShort());
    collect();
  }
  return process.memoryUsage.rss();
}

function addUsers(): void {
  for (let id = users.size, end = id + STEP; id < end; id += 1) {
    users.set(`user-${id}`, { id, name: `name ${id}`, roles: ['reader', 'writer'], seen: { at: Date.now() } });
  }
}
