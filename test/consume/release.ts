/** The engine and `consume` of an earlier release, bundled from the git history, to run on a simulated machine. */
import { spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { atEnd } from '../support/at-end.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

import type { Build } from './machine.ts';

const ENTRY = `export { consume } from './src/products/consume/index.ts';
export { openIn } from './src/store/open/open.ts';
export { SimulatedEnvironment } from './src/testing/simulated-environment.ts';`;

/** The `skip` of a test that needs that commit. */
export function lacksCommit(commit: string): string | false {
  return spawnSync('git', ['cat-file', '-e', commit]).status !== 0 && `the git history lacks ${commit}`;
}

export async function importRelease(t: TestContext, commit: string): Promise<Build> {
  const directory = temporaryDirectory();
  const { path } = directory;
  atEnd(t, () => directory.remove());
  const archive = spawnSync('git', ['archive', commit, 'src', 'wasm', 'workers'], { maxBuffer: 2 ** 28 });
  spawnSync('tar', ['-x', '-C', path], { input: archive.stdout });
  symlinkSync(join(process.cwd(), 'node_modules'), join(path, 'node_modules'), 'junction');
  // Beside the kernels, which it finds from its own URL.
  const outfile = join(path, 'wasm', 'release.mjs');
  const stdin = { contents: ENTRY, resolveDir: path };
  await build({ stdin, outfile, bundle: true, platform: 'node', format: 'esm', packages: 'external' });
  return (await import(pathToFileURL(outfile).href)) as Build;
}
