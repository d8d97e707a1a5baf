/** Checks the list of upstream bugs in prior-art.md against the tests that it names. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { testPath } from '../support/test-path.ts';
import { ROOT } from './snippets.ts';

/** `` `wal/recovery` "part of a test title" `` */
const NAMED_TEST = /`([\w/-]+)` "([^"]+)"/g;
const CREDIT = /\]\(https:\/\/github\.com\/|\(source\)/;

const text = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

function pathOf(name: string): string {
  return name.startsWith('contract/') ? `${name.replace('contract/', 'src/testing/')}.ts` : testPath(name);
}

test('every upstream bug is credited and names existing tests', () => {
  const [, ...entries] = text('docs/internals/prior-art.md').split('\n- ');
  assert.ok(entries.length > 50, 'the list of upstream bugs is missing or incomplete');
  for (const entry of entries) {
    assert.match(entry, CREDIT);
    const named = [...entry.replace(/\s+/g, ' ').matchAll(NAMED_TEST)];
    assert.ok(named.length > 0, `entry must name a test: ${entry}`);
    for (const [, name = '', title = ''] of named) {
      const path = pathOf(name);
      // A second match would hide the removal of the intended test.
      assert.equal(text(path).split(title).length - 1, 1, `${path} must contain "${title}" exactly once`);
    }
  }
});
