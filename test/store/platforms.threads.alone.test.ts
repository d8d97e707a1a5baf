/** Whole stores under the file semantics of each platform. */
import { emulate, type PlatformName, volatile } from '../support/emulated-platform.ts';
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { platformOf } from '../../src/base/platform.ts';
import type { OpenOptions } from '../../src/index.ts';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import { openIn } from '../../src/store/open/open.ts';
import { PLAIN } from '../../src/testing/coordinator/samples.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { openOver } from '../coordinator/fixture.ts';
import { coded, collect, numbered, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

function machine(t: TestContext, name: PlatformName) {
  const folder = new StoreFolder(t);
  const fileSystem = new NodeFileSystem(emulate(name));
  const open = (options: Partial<OpenOptions> = {}) =>
    openIn(new SimulatedEnvironment({ fileSystem }), { dir: folder.dir, wal: SMALL_WAL, ...options });
  return { folder, fileSystem, open };
}

for (const name of ['linux', 'darwin', 'win32'] as const) {
  test(`${name}: everything is on the medium at each acknowledgement, through recovery and a resize`, async (t) => {
    const { folder, open } = machine(t, name);
    const store = await open();
    const stream = await store.stream('a');
    for (const [index, value] of numbered(20).entries()) {
      await stream.append(value);
      assert.deepEqual([...volatile], []);
      if (index % 5 === 0) await store.flush();
      assert.deepEqual([...volatile], []);
    }
    assert.equal(store.stats().wal?.mode, name === 'linux' ? 'direct' : 'buffered');
    assert.ok((await store.compact({ force: true })).jobs > 0);
    assert.deepEqual([...volatile], []);
    const dir = folder.kill();
    await store.close();
    const recovered = await open({ dir, wal: { ...SMALL_WAL, slots: 3 } });
    assert.deepEqual(await texts((await recovered.stream('a')).read()), numbered(20));
    await recovered.close();
    assert.deepEqual([...volatile], []);
  });

  test(`${name}: a store closes and reopens while its close marker is open`, async (t) => {
    const { folder, fileSystem, open } = machine(t, name);
    await (await open()).close();
    const reader = fileSystem.openSync(folder.path('manifest', 'LAST-CLOSE'), { access: 'read' });
    const store = await open();
    await (await store.stream('a')).append('x');
    await store.close();
    const again = await open();
    reader.closeSync();
    assert.deepEqual(await texts((await again.stream('a')).read()), ['x']);
    await again.close();
  });

  test(`${name}: the manifest rotates past readers of CURRENT and of an old log`, async (t) => {
    const { folder, fileSystem } = machine(t, name);
    const place = { directory: folder.dir, logBytesMin: 1 };
    const writer = await openOver(fileSystem, place);
    const follower = await openOver(fileSystem, { ...place, readOnly: true });
    const first = readdirSync(folder.dir).filter((file) => file !== 'CURRENT');
    const reader = fileSystem.openSync(join(folder.dir, 'CURRENT'), { access: 'read' });
    for (const [index, stream] of numbered(20, 's'.repeat(200)).entries()) {
      await writer.createStream(stream, PLAIN);
      if (index === 3) reader.closeSync();
    }
    await writer.close();
    await (await openOver(fileSystem, place)).close();
    await follower.refresh();
    assert.equal((await follower.streams()).length, 20);
    await follower.close();
    assert.ok(!readdirSync(folder.dir).some((file) => first.includes(file)));
    assert.deepEqual([...volatile], []);
  });

  test(`${name}: an object written with direct: true is synced, and is gone once deleted under a reader`, async (t) => {
    const { folder, fileSystem } = machine(t, name);
    const objects = new DirectoryObjectStore({ root: folder.dir, fileSystem, direct: true });
    const writer = await objects.create('a');
    await writer.write(new Uint8Array(4096));
    await writer.commit();
    assert.deepEqual([...volatile], []);
    const reader = fileSystem.openSync(folder.path('a'), { access: 'read' });
    assert.deepEqual([await objects.delete(['a']), await objects.delete(['a'])], [['a'], ['a']]);
    assert.deepEqual(await collect(objects.list()), []);
    await assert.rejects(objects.read('a', 0, 1), coded('ERR_MILLRACE_OBJECT_NOT_FOUND'));
    reader.closeSync();
    await objects.close();
  });
}

test('a flag that is missing or not trusted is refused, and no file is created', (t) => {
  const folder = new StoreFolder(t);
  for (const platform of [platformOf('linux', {}), platformOf('freebsd', { O_DIRECT: 1, O_DSYNC: 2 })]) {
    for (const mode of [{ direct: true }, { dataSync: true }]) {
      const create = () => new NodeFileSystem(platform).openSync(folder.dir, { access: 'create', ...mode });
      assert.throws(create, { code: 'EINVAL' });
    }
  }
  assert.deepEqual(readdirSync(folder.parent), []);
});
