/** This Node, and the runtimes that `scripts/install-services` installs, set up to report and download nothing. */
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

const FOLDER: string = process.env['MILLRACE_RUNTIMES'] ?? join(homedir(), '.cache/millrace/runtimes');

export const OFFLINE: NodeJS.ProcessEnv = { DO_NOT_TRACK: '1', DENO_NO_UPDATE_CHECK: '1', NO_COLOR: '1' };

interface Runtime {
  readonly name: string;
  /** Runs the script that follows it. */
  readonly command: readonly [string, ...string[]];
  readonly missing: string | false;
}

function runtime(name: string, file: string, ...flags: string[]): Runtime {
  const path = join(FOLDER, file);
  const missing = !existsSync(path) && `${path} is not installed: run scripts/install-services`;
  return { name, command: [path, ...flags], missing };
}

export const RUNTIMES: readonly Runtime[] = [
  { name: 'Node', command: [process.execPath], missing: false },
  runtime('Bun', 'bun/bin/bun', '--no-install'),
  runtime('Deno', 'deno/bin/deno', 'run', '--allow-all', '--cached-only', '--no-lock'),
];
