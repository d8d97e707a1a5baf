import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { join } from 'node:path';

const ROOT = join(import.meta.dirname, '../..');

/** The path in the repository of the test file that has this name before its tags, such as `wal/writer`. */
export function testPath(name: string): string {
  const [path, ...others] = globSync(`test/${name}.{,*.}test.ts`, { cwd: ROOT });
  assert.ok(path !== undefined && others.length === 0, `exactly one test file must have the name ${name}`);
  return path.replaceAll('\\', '/');
}
