/** Starts `child.ts`. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { LoadOptions, LoadResult } from '../../src/products/load/index.ts';
import { programAt } from '../paths.ts';

const CHILD = programAt('load/child.js');

export async function loadInChild(options: LoadOptions): Promise<LoadResult> {
  const args = [CHILD, JSON.stringify(options)];
  return JSON.parse((await promisify(execFile)(process.execPath, args, { maxBuffer: Infinity })).stdout) as LoadResult;
}
