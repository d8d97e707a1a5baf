/**
 * Keeps dead buffers from causing full collections, each of which marks the application's whole heap. V8 starts a full
 * collection when buffers have grown by 64 MiB. Up to Node 23, a minor one came first, at 32 MiB. In Node 24 to 26 it
 * comes at 128 MiB (nodejs/node#61967), so millrace asks for it (docs/internals/decisions/collections.md).
 */
import { KIB, MIB } from '../limits/limits.ts';
import { v8 } from './built-ins.ts';
import { collectYoungGarbage } from './garbage-limit.ts';

/** V8 also counts buffers against the old generation's allowance, which can be as little as a tenth of its size. */
export const YOUNG_BYTES_MAX: number = 8 * MIB;
/** Of work between two looks, which take half a microsecond each. */
const LOOK_BYTES: number = 512 * KIB;

export interface YoungGeneration {
  /** Of all buffers of the thread, whoever has allocated them, and garbage included. */
  bufferBytes(): number;
  collect(): void;
}

export class YoungBuffers {
  readonly #generation: YoungGeneration;
  #workBytes = 0;
  /** The least that was seen since the last request. V8's own collections lower it too, and so make requests rarer. */
  #leastBytes = Infinity;

  constructor(generation: YoungGeneration) {
    this.#generation = generation;
  }

  /** Work on about `bytes` has been done, which may have left buffers behind. */
  spent(bytes: number): void {
    this.#workBytes += bytes;
    if (this.#workBytes < LOOK_BYTES) return;
    this.#workBytes = 0;
    const bufferBytes = this.#generation.bufferBytes();
    this.#leastBytes = Math.min(this.#leastBytes, bufferBytes);
    if (bufferBytes - this.#leastBytes < YOUNG_BYTES_MAX) return;
    this.#leastBytes = bufferBytes;
    this.#generation.collect();
  }
}

/** Later versions of V8 count buffers with the heap. Bun and Deno name a version too, but have no flags to set. */
export function collectsTooLate(versions: NodeJS.Dict<string>): boolean {
  return /^1[34]\./.test(versions['v8'] ?? '') && versions['bun'] === undefined && versions['deno'] === undefined;
}

/** Of this thread, where it is needed. */
export const youngBuffers: YoungBuffers | undefined = collectsTooLate(process.versions)
  ? new YoungBuffers({
      bufferBytes: () => v8().getHeapStatistics().external_memory,
      collect: collectYoungGarbage,
    })
  : undefined;
