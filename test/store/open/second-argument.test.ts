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

test('`readOnly` takes no lock and accepts no change, whatever stands beside it', async (t) => {
  const site = new Site(t);
  const warnings = warningsOf(t);
  await fill(site.openPlain());
  await site.openPlain();
  const viewers = [
    await open(site.dir, { readOnly: true }),
    await openIn(systemEnvironment, site.dir, { readOnly: true }),
    await open(site.dir, { readOnly: true, colour: 'red' } as OpenOptions),
    await open(site.dir, { readOnly: true, cacheBytes: -1 }),
  ];
  for (const viewer of viewers) {
    await assert.rejects((await viewer.stream('s')).trim(3), coded('ERR_MILLRACE_READ_ONLY'));
    await viewer.close();
  }
  assert.match(warnings.join('\n'), /^.* ignores option colour .*\n.* ignores option cacheBytes.*$/);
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

test('a store that was created while they were ignored opens as it is, with a warning', async (t) => {
  const warnings = warningsOf(t);
  const coordinator = { open: () => assert.fail('the store is in its directory') };
  const objects = new Site(t).objects;
  for (const options of [
    { objects },
    { objects, readOnly: true },
    { wal: false },
    { wal: false, coordinator },
    { dir: objects },
    'r',
  ]) {
    const site = new Site(t);
    await fill(site.openPlain());
    await assertWhole(open(site.dir, options as OpenOptions));
    assert.match(warnings.splice(0).join(), /^millrace ignores /);
  }
});

test('`open` can be passed to `map`', async (t) => {
  const site = new Site(t);
  const warnings = warningsOf(t);
  for (const opening of [site.dir, site.beside('other')].map(open)) await fill(opening);
  await assertWhole(site.openPlain());
  assert.deepEqual(warnings, []);
});

test('one invalid option leaves the others in force', async (t) => {
  const site = new Site(t);
  const warnings = warningsOf(t);
  await fill(open(site.dir, { objects: site.objects, wal: { slotbytes: 1 } } as OpenOptions));
  assert.equal(site.segments().length, 2);
  assert.match(warnings.join(), /ignores option wal .*slotbytes/);
});
