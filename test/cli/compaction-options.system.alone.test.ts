import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { served } from '../server/server-fixture.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { StoreFolder } from '../support/test-store.ts';
import { CliHost, runCli } from './cli-process.ts';

const host = new CliHost();
after(() => host.end());
const EAGER = { minFirstGenerationAge: 0, maxFirstGenerationAge: 0 };

async function optionsOf(location: string): Promise<unknown> {
  return (JSON.parse((await host.run(['info', location, 's', '--json'])).stdout) as Record<string, unknown>).compaction;
}

test('commands and programs use the options that the store was last given', async (t) => {
  const folder = new StoreFolder(t);
  await (await folder.open({ compaction: EAGER })).close();
  const store = await folder.open({ compaction: false });
  for (const value of ['a', 'b']) await (await store.stream('s')).append(value).then(() => store.flush());
  await store.close();
  assert.match((await host.run(['compact', folder.dir])).stdout, /^1 job/);
  await host.run(['ingest', folder.dir, 's'], 'c\n');
  assert.deepEqual(await optionsOf(folder.dir), EAGER);
  await host.run(['compact', folder.dir, '--compaction', 'maxFirstGenerationAge=default', '--compaction', 'minAge=7d']);
  for (const wrong of ['minAge', 'minage=1d', 'minAge=40d', 'minInputs=2.5', 'dirtyRatio=x', 'targetBytes=1'])
    assert.notEqual((await host.run(['compact', folder.dir, '--compaction', wrong])).code, 0, wrong);
  assert.deepEqual(await optionsOf(folder.dir), { minFirstGenerationAge: 0, minAge: 7 * 86_400_000 });
  assert.match((await host.run(['info', folder.dir, 's'])).stdout, /compaction\.minAge +7 ?d/);
  assert.match((await host.run(['dump', folder.path('manifest', 'COMPACTION-OPTIONS')])).stdout, /minAge=604800000/);
  await (await folder.open({ compaction: null })).close();
  assert.equal(await optionsOf(folder.dir), undefined);
});

test('a restored store has the options of the latest backup, and a target notes only their changes', async (t) => {
  const folder = new StoreFolder(t);
  const target = join(folder.parent, 'target');
  for (const [index, compaction] of [undefined, EAGER, EAGER, { ...EAGER, minAge: 1 }, undefined].entries()) {
    const store = await folder.open({ compaction: compaction ?? null });
    await store.stream('s');
    await host.run(['backup', folder.dir, target, '--keep', '1']);
    await store.close();
    const restored = join(folder.parent, `restored-${index}`);
    await host.run(['restore', target, restored]);
    assert.deepEqual(await optionsOf(restored), compaction);
  }
  assert.equal(readdirSync(join(target, 'backups', 'options')).length, 3);
});

test('a corrupt note stops only the compaction of a restored store, and the next backup replaces it', async (t) => {
  const folder = new StoreFolder(t);
  const target = join(folder.parent, 'target');
  const store = await folder.open({ compaction: EAGER });
  await store.stream('s');
  await store.backup(target);
  writeFileSync(join(target, 'backups', 'options', '0000000000000001.options'), 'maxFirstGenerationAge=0\n');
  assert.match((await runCli(['backups', target, '--verify'])).stderr, /may lack the compaction options/);
  const [corrupted, whole] = [join(folder.parent, 'damaged'), join(folder.parent, 'whole')];
  const { code, stderr } = await runCli(['restore', target, corrupted]);
  assert.deepEqual([code, /may lack the compaction options/.test(stderr)], [0, true]);
  assert.match((await host.run(['compact', corrupted])).stderr, /INVALID_ARGUMENT.*tombstoneRetention/);
  await store.backup(target);
  await host.run(['restore', target, whole]);
  assert.deepEqual(await optionsOf(whole), EAGER);
});

test('any writer removes the options that a crash left half written', async (t) => {
  const folder = new StoreFolder(t);
  await (await folder.open()).close();
  const path = folder.path('manifest', 'COMPACTION-OPTIONS.tmp');
  writeFileSync(path, 'minA');
  await folder.open({ compaction: false });
  assert.equal(existsSync(path), false);
});

test('info gets the options from a server', async (t) => {
  const { store, server } = await served(t, {}, { compaction: EAGER });
  await store.stream('s');
  assert.deepEqual(await optionsOf(server.url), EAGER);
});

test('invalid options stop only compaction, and a store that cannot keep its options opens', async (t) => {
  const folder = new StoreFolder(t);
  await (await folder.open()).close();
  writeFileSync(folder.path('manifest', 'COMPACTION-OPTIONS'), 'ofLaterRelease=1\ntombstoneRetention=\n');
  assert.match((await host.run(['compact', folder.dir])).stderr, /INVALID_ARGUMENT.*tombstoneRetention/);
  const { code, stderr } = await runCli(['ingest', folder.dir, 's'], 'a\n');
  assert.deepEqual([code, /compacts nothing/.test(stderr)], [0, true]);
  assert.equal((await host.run(['compact', folder.dir, '--compaction', 'tombstoneRetention=7d'])).code, 0);
  mkdirSync(folder.path('manifest', 'COMPACTION-OPTIONS.tmp'));
  const warnings = warningsOf(t, 'MILLRACE_COMPACTION_OPTIONS');
  await folder.open({ compaction: EAGER });
  assert.equal(warnings().length, 1);
});
