/** What importing the published engine loads. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { transform } from 'esbuild';

const BUNDLE = new URL('../../dist/bundle/', import.meta.url);

function textOf(file: string): string {
  return readFileSync(new URL(file, BUNDLE), 'utf8');
}

function loadedBy(entry: string): string[] {
  const files = new Set([entry]);
  for (const file of files) {
    for (const [, name = ''] of textOf(file).matchAll(/(?:from|^import) "\.\/(.+)";$/gm)) files.add(name);
  }
  return [...files];
}

test('the engine loads from a few files', () => {
  const files = loadedBy('index.js');
  assert.ok(files.length <= 4, files.join(', '));
});

test('only the engine entry loads the store', () => {
  const hasStore = (entry: string): boolean => loadedBy(entry).some((file) => /^const Store=class/m.test(textOf(file)));
  const entries = ['index.js', 'cli.js', 'objects.js', 'postgres.js', 's3.js', 'server.js', 'load.worker.js'];
  assert.deepEqual(entries.filter(hasStore), ['index.js']);
});

test('classes that the bundler renames keep their names', () => {
  const heads = readdirSync(BUNDLE)
    .filter((file) => file.endsWith('.js'))
    .flatMap((file) => textOf(file).match(/^const (\w+\d=class|\w+=class _).*/gm) ?? []);
  assert.ok(heads.some((head) => head.includes('{ value: "RecordBatch" }')));
  for (const head of heads) assert.match(head, /"name", \{ value: "[A-Za-z]+" \}/);
});

test('constants are declared with const, and none is assigned to', async () => {
  for (const file of readdirSync(BUNDLE).filter((name) => name.endsWith('.js'))) {
    assert.doesNotMatch(textOf(file), /^var [A-Z]\w* = /m, file);
    await assert.doesNotReject(transform(textOf(file), { logOverride: { 'assign-to-constant': 'error' } }), file);
  }
});
