/** Publishers of a shared store whose objects interleave with those of another process, or conflict with them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import type { Published } from '../../src/index.ts';
import { withRival } from '../support/rival-writers.ts';
import { coded, collect, openStore, texts } from '../support/test-store.ts';

const valueOf = (id: number) => `q${id}`.padEnd(3_000);
const recordsOf = (first: number, count: number) =>
  Array.from({ length: count }, (_, index) => ({ publishingId: first + index, value: valueOf(first + index) }));

test('each record of a batch that spans objects is acknowledged with its own offset', async (t) => {
  const store = await openStore(t, await withRival(t, (rival) => rival.append('other')));
  const stream = await store.stream('s');
  const records = recordsOf(0, 100);
  const answers = await stream.publisher('q').appendMany(records);
  const values = await texts(stream.read());
  assert.ok(values.lastIndexOf('other') > answers[0]!.offset!, 'the other writer came in between');
  assert.deepEqual(
    answers.map(({ offset }) => values[offset!]),
    records.map(({ value }) => value),
  );
  const again = await stream.publisher('q').append(99, 'again');
  assert.deepEqual(again, { offset: answers[99]!.offset, duplicate: true });
});

for (const ignoresFirstId of [false, true]) {
  test(`racing resends are stored once, and fail or reorder nothing (firstId ignored: ${ignoresFirstId})`, async (t) => {
    const random = new SeededRandom(Number(ignoresFirstId) + 1);
    const recordOf = (name: string, publishingId: number) => ({
      publishingId,
      value: `${name}${publishingId}`.padEnd(publishingId % 7 === 0 ? 9_000 : 1),
      ...(publishingId % 4 === 0 && { key: 'k', headers: [['h', 'v'] as const] }),
    });
    const sent = { p: [] as number[], q: [] as number[] };
    const theirs = new Set<string>();
    const options = await withRival(
      t,
      async (rival) => {
        const name = random.below(2) === 0 ? 'p' : 'q';
        const last = (await rival.publisher(name).lastPublishingId({ durable: true })) ?? -1;
        const ids = sent[name].filter((id) => id > last).slice(0, random.below(4) * random.below(6));
        const records = ids.map((id) => recordOf(name, id));
        await rival.publisher(name).appendMany(records);
        for (const { value } of records) theirs.add(value);
      },
      ignoresFirstId,
    );
    const diskless = { ...options.diskless, maxQueuedBytes: 2 ** 24 };
    const store = await openStore(t, { ...options, diskless });
    const [stream, side] = [await store.stream('s'), await store.stream('side')];
    for (const name of ['p', 'q']) await stream.publisher(name).lastPublishingId();
    const calls: [string, Promise<Published>][] = [];
    const plain = (offset: number): Published => ({ offset, duplicate: false });
    const sideValues: string[] = [];
    for (let step = 0; step < 160; step += 1) {
      const [kind, value] = [random.below(8), `other${step}`];
      if (kind < 2) calls.push([value, stream.append(value).then(plain)]);
      else if (kind === 2) {
        const batch = store
          .batch()
          .append(stream, [value])
          .append(side, [value], { expectedOffset: sideValues.length });
        const both = Promise.all([batch.commit(), side.append('after')]);
        calls.push([value, both.then(([offsets]) => plain(offsets[0]!))]);
        sideValues.push(value, 'after');
      } else {
        const name = random.below(2) === 0 ? 'p' : 'q';
        const records = Array.from({ length: kind === 7 ? random.below(70) : 3 }, () => {
          sent[name].push((sent[name].at(-1) ?? -1) + 1 + Number(random.below(4) === 0));
          return recordOf(name, sent[name].at(-1)!);
        });
        const many = kind > 5 ? stream.publisher(name).appendMany(records) : undefined;
        for (const [index, { publishingId, value, ...rest }] of records.entries()) {
          const answer = many?.then((answers) => answers[index]!);
          calls.push([value, answer ?? stream.publisher(name).append(publishingId, value, rest)]);
        }
      }
      if (random.below(6) === 0) await calls.at(-1)?.[1];
    }
    const answers = await Promise.all(calls.map(([, answer]) => answer));
    const values = await texts(stream.read());
    assert.equal(values.length, calls.length);
    let last = -1;
    for (const [index, { offset, duplicate }] of answers.entries()) {
      const [value] = calls[index]!;
      assert.equal(duplicate, theirs.has(value));
      if (offset !== undefined) assert.equal(values[offset], value);
      if (duplicate) continue;
      assert.ok(offset! > last, 'the records of a process keep their order');
      last = offset!;
    }
    for (const name of ['p', 'q'] as const) {
      const stored = (await collect(stream.read())).filter(({ value }) => String(value).startsWith(name));
      assert.deepEqual(
        stored.map(({ value, key }) => [String(value), key !== null]),
        sent[name].map((id) => [recordOf(name, id).value, id % 4 === 0]),
      );
    }
    assert.deepEqual(await texts(side.read()), sideValues);
    assert.ok(store.stats().flush!.refusedRuns > 0);
    assert.equal(store.stats().appends!.duplicates, theirs.size);
    assert.deepEqual((await store.verify()).problems, []);
  });
}

test('more batches behind publishers than the ring has slots keep their order', async (t) => {
  const stream = await (await openStore(t, await withRival(t, async () => undefined))).stream('s');
  const publisher = stream.publisher('p');
  await publisher.lastPublishingId();
  const calls = Array.from({ length: 40 }, async (_, at) =>
    at % 2 === 0 ? (await publisher.append(at, 'v')).offset : stream.append('v', { expectedOffset: at }),
  );
  assert.deepEqual(await Promise.all(calls), [...calls.keys()]);
});

test('records that wait for their second commit are not acknowledged once their stream is deleted', async (t) => {
  let commits = 0;
  const options = await withRival(t, async (rival) => {
    commits += 1;
    await (commits === 1 ? rival.publisher('p').append(0, valueOf(0)) : other.deleteStream('s'));
  });
  const other = await openStore(t, options);
  const stream = await (await openStore(t, options)).stream('s');
  await stream.publisher('p').lastPublishingId();
  const first = stream.append('first', { expectedOffset: 1 });
  const calls = [stream.publisher('p').appendMany(recordsOf(0, 2)), stream.append('plain')];
  await Promise.all(calls.map((call) => assert.rejects(call, coded('ERR_MILLRACE_STREAM_NOT_FOUND'))));
  assert.equal(await first, 1);
});

test('after a conflict, the record that the other process has stored is a duplicate', async (t) => {
  const options = await withRival(t, (rival) => rival.publisher('p').append(1, 'theirs'));
  const publisher = (await (await openStore(t, options)).stream('s')).publisher('p');
  await assert.rejects(publisher.append(1, 'ours'), coded('ERR_MILLRACE_CONFLICT'));
  assert.equal((await publisher.append(1, 'theirs')).duplicate, true);
  await assert.rejects(publisher.append(1, 'ours'), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'not stored'));
});
