/** Commands on a copy of a store whose objects are elsewhere. */
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { listing, StoreFolder } from '../support/test-store.ts';
import { CliHost } from './cli-process.ts';

test('commands that write succeed with one note on a copy until it takes over, and then on the original', async (t) => {
  const host = new CliHost();
  t.after(() => host.end());
  const folder = new StoreFolder(t);
  const [objects, copy] = [join(folder.parent, 'tier'), join(folder.parent, 'copy')];
  const store = await folder.open({ objects });
  await (await store.stream('s')).appendMany(['one', 'two']);
  await store.close();
  cpSync(folder.dir, copy, { recursive: true });
  const place = ['--objects', objects];
  const assertNoted = async (...args: string[]): Promise<void> => {
    const { code, stderr } = await host.run([...args, ...place]);
    assert.equal(stderr.match(/deletes only objects that it has written itself/g)?.length, 1);
    assert.match(stderr, /millrace take-over.*--objects/);
    assert.equal(code, 0);
  };

  const untouched = listing(objects);
  for (const command of ['compact', 'gc', 'recover']) await assertNoted(command, copy);
  for (const command of [['compact'], ['gc'], ['serve', '--port', '0']]) {
    const refused = await host.run([...command, copy, '--require-owner', ...place]);
    assert.match(refused.stderr, /does not own its objects.*millrace take-over/);
    assert.equal(refused.code, 1);
  }
  for (const flag of ['--pause', '--resume'])
    assert.equal((await host.run(['compact', copy, flag, '--require-owner', ...place])).code, 2);
  cpSync(copy, `${copy}-trimmed`, { recursive: true });
  await assertNoted('trim', `${copy}-trimmed`, 's', '2');
  await assertNoted('compact', `${copy}-trimmed`, '--json');
  assert.equal(await host.succeed(['read', copy, 's', ...place]), 'one\ntwo\n');
  assert.match((await host.run(['backup', copy, join(folder.parent, 'backup'), ...place])).stdout, /2 records/);
  const nowhere = await host.run(['take-over', copy, '--salvage']);
  assert.match(nowhere.stderr, /set --objects/);
  assert.equal(nowhere.code, 2);
  assert.deepEqual(listing(objects), untouched);

  assert.deepEqual(JSON.parse(await host.succeed(['take-over', copy, '--json', ...place])), { owner: true });
  await assertNoted('compact', folder.dir);
  assert.equal(await host.succeed(['gc', copy, ...place]), '0 orphans (0 B) among 1 object: 0 deleted\n');
});
