/** Golden stores in memory. */
import { join } from 'node:path';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { filesBelow, goldenPath, readBytes } from '../golden/fixtures.ts';
import { ReadOnlyFiles } from './read-only-files.ts';

/** Where a golden store lies in its memory. */
export const ROOT = '/store';

/** A golden store, for readers. */
export function goldenFiles(name: string, version?: number): ReadOnlyFiles {
  const files = new ReadOnlyFiles();
  for (const file of filesBelow(goldenPath(name, version)))
    files.set(join(ROOT, file), goldenFile(name, file, version));
  return files;
}

/** A golden store on a disk that can be written to. */
export function goldenDisk(name: string, version?: number): SimulatedDisk {
  const disk = new SimulatedDisk();
  for (const file of filesBelow(goldenPath(name, version))) disk.put(join(ROOT, file), goldenFile(name, file, version));
  return disk;
}

export function goldenFile(name: string, file: string, version?: number): Uint8Array {
  return readBytes(join(goldenPath(name, version), file));
}
