/** The names of a store's lock that lie outside its directory. Every release must derive the same ones. */
import { realpathSync } from 'node:fs';
import { crypto } from '../../base/built-ins.ts';
import { attempt } from './reserve-file.ts';

/**
 * The pipes that a writer holds on Windows. The first is the same for every spelling of the path. Releases up to 0.4.0
 * hold one pipe, named after the path as they were given it, so the likely spellings follow.
 */
export function pipeNames(directory: string): string[] {
  const given = realpathSync(directory);
  // It fails on some RAM disks.
  const canonical = attempt(() => realpathSync.native(directory)) ?? given;
  const spellings = [canonical, given].flatMap((path) => [
    path.replace(/^[a-z]:/, (drive) => drive.toUpperCase()),
    path.replace(/^[A-Z]:/, (drive) => drive.toLowerCase()),
  ]);
  return [...new Set(spellings)].map((path) => `\\\\.\\pipe\\${lockName(path)}`);
}

export function lockName(root: string): string {
  return `millrace-${crypto().createHash('sha256').update(root).digest('hex').slice(0, 32)}`;
}
