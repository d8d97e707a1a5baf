/** How every worker thread of millrace is started. */
import type { ResourceLimits } from 'node:worker_threads';
import { limitedAddressSpace } from '../base/address-space.ts';
import { outOfMemory } from '../errors/out-of-memory.ts';
import { MIB } from '../limits/limits.ts';
import { processSettings, type ProcessSettings } from './process-settings.ts';

/** By default V8 reserves hundreds of MiB for the compiled code of each thread. Ours need a few. */
const LIMITED_CODE_RANGE_MIB = 32;
/** Address space for a thread's code range, stack, first heap pages and malloc arena. */
const THREAD_BYTES: number = 192 * MIB;
/** A flush thread holds four WebAssembly memories of 10 GiB each; as much again is left for merges and reads. */
const POOL_THREAD_BYTES: number = 80 * 1024 * MIB;

/** By default the young generation of each thread grows to 48 MiB. Ours work on buffers, and make few objects. */
const YOUNG_MIB = 3;

interface WorkerOptions extends ProcessSettings {
  readonly resourceLimits: ResourceLimits;
}

export function workerOptions(runsPreloads = false): WorkerOptions {
  checkRoomForThread();
  return {
    ...processSettings(runsPreloads),
    resourceLimits: {
      maxYoungGenerationSizeMb: YOUNG_MIB,
      ...(limitedAddressSpace() === undefined ? {} : { codeRangeSizeMb: LIMITED_CODE_RANGE_MIB }),
    },
  };
}

/** How many of `wanted` pool threads fit the address space; at least one. */
export function threadsThatFit(wanted: number): number {
  const space = limitedAddressSpace();
  if (space === undefined) return wanted;
  return Math.max(1, Math.min(wanted, Math.floor((space.limitBytes - space.usedBytes) / POOL_THREAD_BYTES)));
}

/** V8 aborts the whole process when it cannot reserve a new thread's memory. */
export function checkRoomForThread(): void {
  const space = limitedAddressSpace();
  if (space !== undefined && space.limitBytes - space.usedBytes < THREAD_BYTES) throw outOfMemory('a worker thread');
}
