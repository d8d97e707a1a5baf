/** Benchmarks run compiled, so that no figure includes the stripping of types. Their tests import the sources. */
import { findPackageJSON } from 'node:module';
import { dirname, join } from 'node:path';

export const CHECKOUT: string = dirname(findPackageJSON(import.meta.url) as string);

/** The compiled program, by its path below `bench`, such as `load/child.js`. */
export function programAt(path: string): string {
  return join(CHECKOUT, 'dist', 'bench', path);
}
