import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openIn, SimulatedDisk, SimulatedEnvironment, SimulatedTime } from '../../src/testing/index.ts';

const HOUR = 3_600_000;

test('a simulated store sweeps an abandoned object, and keeps one that is being written', async () => {
  const disk = new SimulatedDisk();
  const time = new SimulatedTime();
  const store = await openIn(new SimulatedEnvironment({ fileSystem: disk, time }), '/store');
  const begin = (name: string) => disk.openSync(`/store/objects/${name}`, { access: 'create' }).closeSync();
  await (await store.stream('s')).append('a');
  await store.flush();
  begin('abandoned.0a.tmp');
  time.passAtOnce(3 * HOUR);
  begin('written.0b.tmp');
  await store.close();
  const unfinished = disk.listSync('/store/objects').filter((name) => name.endsWith('.tmp'));
  assert.deepEqual(unfinished, ['written.0b.tmp']);
});

test('a disk with a clock of its own keeps it in an environment', () => {
  const disk = new SimulatedDisk({ now: () => 7 });
  const { fileSystem } = new SimulatedEnvironment({ fileSystem: disk });
  fileSystem.openSync('/f', { access: 'create' }).closeSync();
  assert.equal(fileSystem.statSync('/f')?.modifiedAt, 7);
});

test('a second environment whose time is behind does not make new files look old', () => {
  const disk = new SimulatedDisk();
  const { time } = new SimulatedEnvironment({ fileSystem: disk });
  time.passAtOnce(3 * HOUR);
  const { fileSystem } = new SimulatedEnvironment({ fileSystem: disk });
  fileSystem.openSync('/f', { access: 'create' }).closeSync();
  assert.equal(disk.statSync('/f')?.modifiedAt, time.now());
});
