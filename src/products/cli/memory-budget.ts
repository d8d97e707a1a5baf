/** A command owns its process, so it applies the memory budget to the main thread's heap too. */
import { v8 } from '../../base/built-ins.ts';
import { GarbageLimit } from '../../base/garbage-limit.ts';
import { maySetFlags } from '../../base/v8-flags.ts';
import { memoryPlan } from '../../limits/memory-budget.ts';

/** Throws if the budget is malformed, also for a command that opens no store. */
export function applyMemoryBudget(): void {
  const { garbageBytes } = memoryPlan();
  if (garbageBytes === Infinity) return;
  // Every request passes through this thread, and its collections are the longest.
  new GarbageLimit(2 * garbageBytes).look();
  if (maySetFlags()) process.on('worker', (worker) => worker.once('online', stopYoungGrowth));
}

/** Under load it would grow to 32 MiB. Its size cannot be set in a running process, and each new thread resets this. */
function stopYoungGrowth(): void {
  try {
    v8().setFlagsFromString('--semi-space-growth-factor=1');
  } catch {
    // The runtime has no such flags.
  }
}
