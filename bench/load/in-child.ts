/** Starts `child.ts`. */
import type { LoadOptions, LoadResult } from '../../src/products/load/index.ts';
import { runBareChild } from '../processes.ts';

export function loadInChild(options: LoadOptions): Promise<LoadResult> {
  return runBareChild('load/child.js', options);
}
