/** Programs that are on the machine or are not: nothing here installs one. */
import { spawnSync } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';

/** A server that a peer's client talks to. */
export interface ServerProgram {
  readonly name: string;
  /** Its package on Debian and Ubuntu. */
  readonly packageName: string;
}

const VERSION = /\d+\.\d+\.\d+/;
const TIMEOUT = 20_000;

/** The program's path; `undefined` when it is not installed. */
export function programPath({ name }: ServerProgram): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  return folders.map((folder) => join(folder, name)).find(isExecutable);
}

/** Why a peer cannot take part, with the remedy; `undefined` when it can. */
export function absenceOf(program: ServerProgram | undefined): string | undefined {
  if (program === undefined || programPath(program) !== undefined) return undefined;
  return `${program.name} is not installed; on Debian and Ubuntu: apt-get install ${program.packageName}`;
}

/** `redis-server 7.0.15`. */
export function programVersion(program: ServerProgram): string {
  const path = programPath(program);
  if (path === undefined) throw new Error(absenceOf(program));
  const { stdout } = spawnSync(path, ['--version'], { encoding: 'utf8', timeout: TIMEOUT });
  return `${program.name} ${VERSION.exec(stdout)?.[0] ?? 'of an unknown version'}`;
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
