/** A temporary project that runs the built package in processes of its own. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** Quoted, for the text of a program. */
export const LIBRARY: string = JSON.stringify(new URL('../../dist/bundle/index.js', import.meta.url));
export const TOUR: string = JSON.stringify(new URL('store-tour.ts', import.meta.url));
export const CLI: string = fileURLToPath(new URL('../../dist/bundle/cli.js', import.meta.url));

/** Runs a command in the project, expects success, and returns its output. */
type Run = (command: readonly [string, ...string[]], env?: NodeJS.ProcessEnv) => string;

export function project(context: TestContext, files: Readonly<Record<string, string>>): Run {
  const folder = temporaryDirectory();
  context.after(() => folder.remove());
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder.path, name), text);
  return ([program, ...args], env) => {
    const options = { cwd: folder.path, env: { ...process.env, ...env }, encoding: 'utf8', timeout: 300_000 } as const;
    const { status, stdout, stderr } = spawnSync(program, args, options);
    assert.equal(status, 0, stderr);
    return stdout;
  };
}
