import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { checkRuntime } from '../../src/base/runtime.ts';

test('a runtime that is too old is refused by its own name', () => {
  const refused = [
    [{ node: '20.20.2' }, 'Node 26.15 or later, but this is Node 20.20.2'],
    [{ node: '26.9.0' }, 'Node 26.15 or later, but this is Node 26.9.0'],
    [{ node: '26.15.0', bun: '1.4.9' }, 'Bun 1.5 or later, but this is Bun 1.4.9'],
    [{ node: '26.15.0', deno: '1.46.3' }, 'Deno 2.9 or later, but this is Deno 1.46.3'],
  ] as const;
  for (const [versions, text] of refused)
    assert.throws(() => checkRuntime(versions), { code: 'ERR_MILLRACE_UNSUPPORTED', message: new RegExp(text) });
});

test('the version in package.json and later ones are accepted, and Bun and Deno whatever Node they report', () => {
  const manifest = readFileSync(new URL('../../package.json', import.meta.url), 'utf8');
  const [, major, minor] = /"node": ">=(\d+)\.(\d+)"/.exec(manifest)!.map(Number);
  assert.throws(() => checkRuntime({ node: `${major}.${minor! - 1}.99` }));
  for (const node of [`${major}.${minor}.0`, '26.100.0', '27.0.0-nightly']) checkRuntime({ node });
  for (const other of [{ bun: '1.5.0' }, { deno: '2.10.0' }]) checkRuntime({ node: '24.0.0', ...other });
});
