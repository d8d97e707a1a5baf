/** What it costs to create many streams, and to open their store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { queryObjects } from 'node:v8';
import { QueuedCreations } from '../../src/coordinator/queued-commands.ts';
import { StreamRow } from '../../src/coordinator/state/rows.ts';
import { StreamRows } from '../../src/coordinator/state/stream-rows.ts';
import { PLAIN } from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SimulatedHost } from '../support/simulated-host.ts';
import { numbered, texts } from '../support/test-store.ts';
import { openOver, pathOf } from './fixture.ts';

const newDisk = (): SimulatedDisk => new SimulatedDisk({ directories: ['/store'] });

test('creations of one turn are one command, and look no name up', async (t) => {
  const store = await new SimulatedHost(t).open();
  const judged = t.mock.method(QueuedCreations.prototype, 'judge').mock;
  await Promise.all(numbered(200).map((name) => store.stream(name)));
  assert.equal(judged.callCount(), 1);
  assert.deepEqual(JSON.stringify(store.stats()).match(/(find|create)Stream\b/g), ['createStream']);
});

test('each creation has its own answer, and none overtakes another command', async () => {
  const writer = await openOver(newDisk());
  const create = (name: string): Promise<unknown> =>
    writer.createStream(name, PLAIN).then(
      ({ stream, created }) => [stream.streamId, created],
      (error: unknown) => (error as { code: string }).code,
    );
  const answers = await Promise.all([create('a'), create(''), create('a'), writer.deleteStream(1), create('a')]);
  assert.deepEqual(answers, [[1, true], 'ERR_MILLRACE_INVALID_STREAM_NAME', [1, false], true, [2, true]]);
});

test('closing replaces a long log, and names and configs of every kind come back', async () => {
  const disk = newDisk();
  const writer = await openOver(disk);
  const nameOf = (index: number): string => `${['a', 'ü', 'a/'][index % 3]}${index}`.padEnd(index % 255, '.');
  const configOf = (index: number): typeof PLAIN => ({
    ...PLAIN,
    retention: { maxAge: index % (index % 2 ? 4 : 999) },
  });
  await Promise.all(numbered(5_000).map((_, index) => writer.createStream(nameOf(index), configOf(index))));
  const streams = await writer.streams();
  await writer.close();
  const reopened = await openOver(disk);
  assert.ok(disk.statSync(pathOf(2, 'log'))!.size < 200);
  assert.deepEqual(await Promise.all(streams.map(({ name }) => reopened.findStream(name))), streams);
  await reopened.deleteStream(1);
  const { stream } = await reopened.createStream('in its slot', PLAIN);
  assert.deepEqual(await reopened.streams(), [...streams.slice(1), stream]);
  assert.deepEqual(await reopened.verify(), []);
});

for (const count of [300, 3_000]) {
  test(`an idle minute leaves no row of ${count} streams with retention loaded, and the next builds none`, async (t) => {
    const host = new SimulatedHost(t);
    const first = await host.open();
    const ifNew = { retention: { maxAge: 86_400_000, maxBytes: 1_000, deleteWhenEmpty: true } };
    await Promise.all(numbered(count).map(async (name) => (await first.stream(name, { ifNew })).append(name)));
    await first.close();
    const before = queryObjects(StreamRow, { format: 'count' });
    const store = await host.open();
    await host.pass(60_000);
    assert.equal((await store.streams()).length, count);
    assert.ok(queryObjects(StreamRow, { format: 'count' }) <= before);
    const asked = (['get', 'named', 'values', 'visit'] as const).map((name) =>
      t.mock.method(StreamRows.prototype, name),
    );
    await host.pass(60_000);
    assert.deepEqual(
      asked.map(({ mock }) => mock.callCount()),
      [0, 0, 0, 0],
    );
    assert.deepEqual(await texts((await store.stream('record 7')).read()), ['record 7']);
  });
}
