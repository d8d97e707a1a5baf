/** Memory that counts: what is left once the garbage is gone, whenever the engine would have collected it by itself. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

let collect: (() => void) | undefined;

export function collectGarbage(): void {
  if (collect === undefined) {
    setFlagsFromString('--expose-gc');
    collect = runInNewContext('gc') as () => void;
    // While a flag differs, V8 rejects Node's code cache, and every new thread compiles Node's own modules.
    setFlagsFromString('--no-expose-gc');
  }
  collect();
  // Another thread frees the buffers that a collection found dead; the next collection waits for it.
  collect();
}

/** In the heap and outside it, where one small buffer can keep all of Node's pool. Collect the garbage first. */
export function usedBytes(): number {
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}
