/** Benchmarks run compiled, so that no figure includes the stripping of types. Their tests import the sources. */
import { accessSync, constants, mkdirSync } from 'node:fs';
import { findPackageJSON } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';

export const CHECKOUT: string = dirname(findPackageJSON(import.meta.url) as string);
export const SOURCES: string = join(CHECKOUT, 'bench');

/** The compiled program, by its path below `bench`, such as `load/child.js`. */
export function programAt(path: string): string {
  return join(CHECKOUT, 'dist', 'bench', path);
}

/** The bundle of a built checkout. */
export function entryIn(checkout: string): string {
  return join(checkout, 'dist', 'bundle', 'index.js');
}

/** Below the current directory, where that can be written to. */
export function workingDirectory(): string {
  try {
    accessSync('.', constants.W_OK);
    return resolve('.data');
  } catch {
    return tmpdir();
  }
}

/** Makes the directory; its parents may be missing. */
export function makeDirectory(path: string): string {
  mkdirSync(path, { recursive: true });
  return path;
}
