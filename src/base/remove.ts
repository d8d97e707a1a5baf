/**
 * Removals that happen or throw. On Windows, `fs.rmSync` of some releases of Node 23 and 24 reports success and removes
 * nothing if the path is not ASCII (nodejs/node#61067).
 */
import { lstatSync, readdirSync, rmdirSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { isSystemError } from './system-error.ts';

/** A missing file is no error. */
export function removeFileSync(path: string): void {
  unlessMissing(() => unlinkSync(path));
}

/** Removes a file, or a directory with all in it. Links are not followed. */
export function removeTreeSync(path: string): void {
  unlessMissing(() => {
    if (!lstatSync(path).isDirectory()) {
      unlinkSync(path);
      return;
    }
    for (const name of readdirSync(path)) removeTreeSync(join(path, name));
    rmdirSync(path);
  });
}

function unlessMissing(remove: () => void): void {
  try {
    remove();
  } catch (error) {
    if (!isSystemError(error, 'ENOENT')) throw error;
  }
}
