/** Single appends of a publisher, which share a pending id when they share a frame. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { promiseHooks } from 'node:v8';
import { withRival } from '../support/rival-writers.ts';
import { openStore, texts } from '../support/test-store.ts';

test('a new id costs one promise', async (t) => {
  const publisher = (await (await openStore(t)).stream('s')).publisher('p');
  let promises = 0;
  const stop = promiseHooks.onInit(() => void (promises += 1)) as () => void;
  const appended = Array.from({ length: 1_000 }, (_, id) => publisher.append(id, 'v'));
  stop();
  await Promise.all(appended);
  assert.ok(promises < 1_050, `${promises} promises`);
});

test('new ids are answered in order with their offsets, among other calls and through a full ring', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const publisher = stream.publisher('p');
  const offsets: number[] = [];
  const calls: Promise<unknown>[] = [];
  const values = Array.from({ length: 2_000 }, (_, id) => String(id).padEnd(500));
  for (const [id, value] of values.entries()) {
    calls.push(publisher.append(2 * id, value, { key: 'k' }).then(({ offset }) => offsets.push(offset!)));
    if (id % 7 === 3) {
      const again = publisher.append(2 * id, 'again');
      calls.push(again.then((answer) => assert.deepEqual(answer, { offset: offsets[id], duplicate: true })));
    }
    if (id % 11 === 5) calls.push(publisher.appendMany([{ publishingId: 2 * id + 1, value: 'many' }]));
    if (id % 13 === 7) calls.push(stream.append('plain'));
  }
  await Promise.all(calls);
  const read = await texts(stream.read());
  assert.deepEqual(
    offsets.map((offset) => read[offset]),
    values,
  );
});

test('a single append does not overtake the answer of an earlier call', async (t) => {
  const publisher = (await (await openStore(t)).stream('s')).publisher('p');
  const answered: number[] = [];
  const calls = [
    publisher.append(0, 'v'),
    publisher.appendMany([{ publishingId: 1, value: 'v' }]),
    publisher.append(2, 'v'),
    publisher.appendUntil(new AbortController().signal, 3, 'v', {}),
    publisher.append(4, 'v'),
    publisher.append(5, 'v'),
  ];
  await Promise.all(calls.map((call, id) => call.then(() => answered.push(id))));
  assert.deepEqual(answered, [...calls.keys()]);
});

test('of a frame, only the ids that another process has stored are duplicates', async (t) => {
  const stream = await (
    await openStore(
      t,
      await withRival(t, (rival) =>
        rival.publisher('p').appendMany([0, 1].map((id) => ({ publishingId: id, value: String(id) }))),
      ),
    )
  ).stream('s');
  const publisher = stream.publisher('p');
  await publisher.lastPublishingId();
  assert.deepEqual(await Promise.all([0, 1, 2, 3, 4, 4].map((id) => publisher.append(id, String(id)))), [
    { offset: undefined, duplicate: true },
    { offset: undefined, duplicate: true },
    ...[2, 3, 4].map((offset) => ({ offset, duplicate: false })),
    { offset: 4, duplicate: true },
  ]);
  assert.deepEqual(await texts(stream.read()), ['0', '1', '2', '3', '4']);
});
