/**
 * `npm run fixtures`: makes the golden stores of the newest format version, where there are none.
 * Those that exist never change: they are what users have on their disks.
 */
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { contentOfGolden } from './content.ts';
import { goldenContentPath, goldenPath } from './fixtures.ts';
import { NEWEST_VERSION, RECIPES } from './recipes.ts';

const filter = (path: string): boolean => !/^(LOCK|RESERVE)/.test(basename(path));

for (const { name, version, holds, make } of RECIPES.filter((recipe) => recipe.version === NEWEST_VERSION)) {
  const dir = goldenPath(name, version);
  if (existsSync(dir)) {
    console.log(`v${version}/${name}: is there already`);
    continue;
  }
  const scratch = temporaryDirectory();
  const [made, copy] = [join(scratch.path, 'made'), join(scratch.path, 'copy')];
  await make(made, join(scratch.path, 'scratch'));
  cpSync(made, copy, { recursive: true });
  const content = await contentOfGolden(name, copy);
  mkdirSync(dirname(dir), { recursive: true });
  cpSync(made, dir, { recursive: true, filter });
  writeFileSync(goldenContentPath(name, version), `${JSON.stringify(content, undefined, 1)}\n`);
  console.log(`v${version}/${name}: ${holds}`);
  scratch.remove();
}
