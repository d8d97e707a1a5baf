/** Starts `child.ts`. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { LoadOptions, LoadResult } from '../../src/products/load/index.ts';

const CHILD = fileURLToPath(new URL('./child.js', import.meta.url));

export async function loadInChild(options: LoadOptions): Promise<LoadResult> {
  const args = [CHILD, JSON.stringify(options)];
  return JSON.parse((await promisify(execFile)(process.execPath, args, { maxBuffer: Infinity })).stdout) as LoadResult;
}
