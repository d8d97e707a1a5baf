/** `open(dir, options)`. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { open, type OpenOptions } from '../../../src/index.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { coded } from '../../support/test-store.ts';
import { assertWhole, fill, Site } from '../ownership/ownership-site.ts';

function warningsOf(t: TestContext): string[] {
  const warnings: string[] = [];
  t.mock.method(process, 'emitWarning', (message: string) => void warnings.push(message));
  return warnings;
}

test('`readOnly` takes no lock and accepts no change', async (t) => {
  const site = new Site(t);
  await fill(site.openPlain());
  await site.openPlain();
  class Inherited {
    get readOnly(): boolean {
      return true;
    }
  }
  const viewers = [
    await open(site.dir, { readOnly: true }),
    await openIn(systemEnvironment, site.dir, { readOnly: true }),
    await open(site.dir, new Inherited()),
  ];
  for (const viewer of viewers) {
    await assert.rejects((await viewer.stream('s')).trim(3), coded('ERR_MILLRACE_READ_ONLY'));
    await viewer.close();
  }
});

test('options that say how a store is kept are honoured', async (t) => {
  const site = new Site(t);
  const warnings = warningsOf(t);
  const options = { objects: site.objects, wal: false } as const;
  await fill(open(site.dir, options));
  assert.deepEqual([existsSync(site.path('wal')), existsSync(join(site.objects, 'segments'))], [false, true]);
  await assertWhole(open(site.dir, options));
  await assert.rejects(open(site.dir, { ...options, objects: site.beside('typo') }), /holds none of the/);
  assert.deepEqual(warnings, []);
});

test('options that contradict the store are refused, and leave it whole', async (t) => {
  const site = new Site(t);
  await fill(site.openPlain());
  const coordinator = { open: () => assert.fail('the store is in its directory') };
  const hiding = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'holds a local store', 'millrace restore');
  await assert.rejects(open(site.dir, { objects: site.objects }), coded('ERR_MILLRACE_OBJECT_NOT_FOUND'));
  await assert.rejects(open(site.dir, { wal: false }), coded('ERR_MILLRACE_UNSUPPORTED'));
  await assert.rejects(open(site.dir, { wal: false, coordinator }), hiding);
  await assert.rejects(open({ dir: site.dir, wal: false, coordinator }), hiding);
  await assertWhole(site.openPlain());
});

test('`open` can be passed to `map`', async (t) => {
  const site = new Site(t);
  const warnings = warningsOf(t);
  for (const opening of [site.dir, site.beside('other')].map(open)) await fill(opening);
  await assertWhole(site.openPlain());
  assert.deepEqual(warnings, []);
});

test('an unknown or invalid second argument is refused before anything is created', async (t) => {
  const site = new Site(t);
  for (const [first, second, words] of [
    [site.dir, { readonly: true }, 'no option readonly'],
    [site.dir, { readOnly: true, cacheBytes: -1 }, 'cacheBytes'],
    [site.dir, { wal: { slotbytes: 1 } }, 'wal.slotbytes'],
    [site.dir, { dir: site.objects }, 'no other dir'],
    [{ dir: site.dir }, { readOnly: true }, 'a directory path'],
    [site.dir, 'r', 'options object'],
    [site.dir, true, 'options object'],
    [site.dir, null, 'options object'],
    [site.dir, [], 'options object'],
  ] as const) {
    await assert.rejects(open(first as string, second as OpenOptions), coded('ERR_MILLRACE_INVALID_ARGUMENT', words));
  }
  assert.deepEqual([existsSync(site.dir), existsSync(site.objects)], [false, false]);
});
