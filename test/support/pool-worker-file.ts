/** Where the pool worker of tests lies. The paths also hold for a program in `dist/programs`. */
import { findPackageJSON } from 'node:module';
import { pathToFileURL } from 'node:url';
import { shortOrLong } from './length.ts';

export const POOL_WORKER: URL = new URL(
  shortOrLong('test/support/level-pool.worker.ts', 'dist/bundle/pool.worker.js'),
  pathToFileURL(findPackageJSON(import.meta.url) as string),
);
