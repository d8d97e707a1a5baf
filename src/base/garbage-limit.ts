/**
 * Runs garbage collections, and bounds the buffers that wait for one in a thread that is millrace's own. V8 starts one
 * for their sake only after 32 to 64 MiB, in each thread, and the allocator keeps most of what is freed then.
 */
import { runInNewContext } from 'node:vm';
import { v8 } from './built-ins.ts';
import { systemTimers, type Timers } from './timers.ts';
import { knowsAllFlags, maySetFlags } from './v8-flags.ts';

const LOOK_INTERVAL = 50;
/** Bun has another collector, and walks the whole heap to measure it. */
const IS_V8: boolean = !('Bun' in globalThis);

export interface Heap {
  /** Bytes of buffers and of objects, garbage included. */
  measure(): { readonly bufferBytes: number; readonly objectBytes: number };
  collect(): void;
}

export class GarbageLimit {
  readonly #limitBytes: number;
  readonly #heap: Heap;
  /** The least that was seen since the last collection, which frees buffers in the background. */
  #leastBytes = Infinity;

  /** Looks at intervals from now on, which keep no thread alive. */
  constructor(limitBytes: number, heap: Heap = THIS_HEAP, timers: Timers = systemTimers) {
    this.#limitBytes = IS_V8 ? limitBytes : Infinity;
    this.#heap = heap;
    if (this.#limitBytes < Infinity) timers.every(LOOK_INTERVAL, () => this.look());
  }

  look(): void {
    if (this.#limitBytes === Infinity) return;
    const { bufferBytes, objectBytes } = this.#heap.measure();
    this.#leastBytes = Math.min(this.#leastBytes, bufferBytes);
    // A collection takes time by the objects, so a large heap gets fewer.
    if (bufferBytes - this.#leastBytes < Math.max(this.#limitBytes, objectBytes / 2)) return;
    this.#heap.collect();
    this.#leastBytes = this.#heap.measure().bufferBytes;
  }
}

type Collector = (options?: { readonly type: 'minor' }) => unknown;

let collector: Collector | undefined;
let mayCollectYoung: boolean | undefined;

const THIS_HEAP: Heap = {
  measure: () => {
    const { external_memory: bufferBytes, used_heap_size: objectBytes } = v8().getHeapStatistics();
    return { bufferBytes, objectBytes };
  },
  collect: collectGarbage,
};

/** Runs a full collection in this thread, on Bun and where the runtime has V8's flags. */
export function collectGarbage(): void {
  if (IS_V8) (collector ??= exposedCollector())?.();
  else (globalThis as unknown as { Bun: { gc(isFull: boolean): void } }).Bun.gc(true);
}

/** The same for the young generation alone, whose cost does not depend on the old one. */
export function collectYoungGarbage(): void {
  mayCollectYoung ??= knowsAllFlags();
  if (mayCollectYoung) (collector ??= exposedCollector())?.({ type: 'minor' });
}

/** `undefined` in a runtime without V8's flags, or if another thread has reset the flag meanwhile. */
function exposedCollector(): Collector | undefined {
  const find = (): typeof collector => runInNewContext('globalThis.gc') as typeof collector;
  try {
    // The flag is one for the whole process, and stays on if the application has set it.
    const present = find();
    if (present !== undefined) return present;
    if (!maySetFlags()) return () => undefined;
    v8().setFlagsFromString('--expose-gc');
    const exposed = find();
    v8().setFlagsFromString('--no-expose-gc');
    return exposed;
  } catch {
    return undefined;
  }
}
