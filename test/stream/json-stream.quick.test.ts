import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { type JsonReadOptions, TOMBSTONE } from '../../src/index.ts';
import { coded, collect, openStore } from '../support/test-store.ts';

interface Order {
  readonly item: string;
  readonly amount?: number;
}

suite('JSON', () => {
  test('objects go in and come out, with keys as text, and tombstones as null', async (t) => {
    const store = await openStore(t);
    const stream = await store.stream('orders');
    const orders = stream.json<Order>();
    assert.equal(await orders.append({ item: 'flour', amount: 2 }, { key: 'a', timestamp: 5 }), 0);
    assert.equal(await orders.appendMany([{ value: { item: 'oats' }, key: 'b' }, { value: { item: 'rye' } }]), 1);
    await stream.append(null, { key: 'a' });
    const records = await collect(orders.read());
    assert.deepEqual(
      records.map(({ offset, key, value }) => [offset, key, value]),
      [
        [0, 'a', { item: 'flour', amount: 2 }],
        [1, 'b', { item: 'oats' }],
        [2, null, { item: 'rye' }],
        [3, 'a', null],
      ],
    );
    assert.equal(records[0]?.timestamp, 5);
    assert.deepEqual((await orders.get(2))?.value, { item: 'rye' });
    assert.equal(await orders.get(9), undefined);
    assert.equal((await orders.info()).nextOffset, 4);
    await assert.rejects(
      orders.appendMany([{ item: 'x' } as never]),
      coded('ERR_MILLRACE_INVALID_ARGUMENT', '{ value'),
    );
    assert.equal(String((await stream.get(1))?.value), '{"item":"oats"}');
  });

  test('a key that is not UTF-8 makes a record invalid, and one with U+FFFD does not', async (t) => {
    const store = await openStore(t);
    const [feed, stream] = [await store.feed('all', { prefix: '' }), await store.stream('s')];
    const keys = ['\uFFFD', Buffer.from([0, 0, 0, 200]), '\uFEFFé'];
    await stream.appendMany(keys.map((key) => ({ key, value: '1' })));
    await stream.append(null, { key: Buffer.from([0xed, 0xa0, 0x80]) });
    const refusal = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'has a key that is not UTF-8');
    await assert.rejects(stream.json().get(1), refusal);
    for (const view of [stream.json(), feed.json()]) {
      await assert.rejects(collect<unknown>(view.read()), refusal);
      await assert.rejects(collect<unknown>(view.readBatches()), refusal);
      const invalid: number[] = [];
      const onInvalid = ({ offset }: { offset: number }) => invalid.push(offset);
      const valid = await Array.fromAsync(view.read({ onInvalid }), ({ key }) => key);
      assert.deepEqual({ valid, invalid }, { valid: [keys[0], keys[2]], invalid: [1, 3] });
    }
  });

  test('what is no JSON is refused, going in and coming out', async (t) => {
    const store = await openStore(t);
    const stream = await store.stream('s');
    const json = stream.json();
    await assert.rejects(json.append(undefined), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'undefined'));
    await assert.rejects(
      json.appendMany([{ value: 1 }, { value: () => 2 }]),
      coded('ERR_MILLRACE_INVALID_ARGUMENT', 'function'),
    );
    assert.equal(await stream.append('{half'), 0);
    await assert.rejects(collect(json.read()), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'offset 0'));
  });
});

suite('signals', () => {
  test('a call whose signal has fired does nothing', async (t) => {
    const store = await openStore(t);
    const stream = await store.stream('s');
    const signal = AbortSignal.abort('enough');
    const aborted = coded('ERR_MILLRACE_ABORTED');
    await assert.rejects(stream.append('a', { signal }), aborted);
    await assert.rejects(stream.appendMany(['a'], { signal }), aborted);
    await assert.rejects(stream.json().append({}, { signal }), aborted);
    await assert.rejects(store.flush({ signal }), aborted);
    await assert.rejects(store.compact({ signal }), aborted);
    await stream.append('b', { signal: new AbortController().signal });
    assert.equal((await stream.info()).nextOffset, 1);
    await store.flush();
    await assert.rejects(store.verify({ signal }), aborted);
  });

  test('a signal that fires meanwhile ends the waiting, and the record may be there all the same', async (t) => {
    const store = await openStore(t);
    const stream = await store.stream('s');
    const stop = new AbortController();
    const waiting = stream.append('a', { signal: stop.signal });
    stop.abort();
    await assert.rejects(waiting, coded('ERR_MILLRACE_ABORTED'));
    assert.equal(await stream.append('b'), 1);
  });

  test('options that a call does not have are refused', async (t) => {
    const stream = await (await openStore(t)).stream('s');
    const options = { sginal: undefined } as object;
    await assert.rejects(stream.appendMany(['a'], options), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'sginal'));
  });
});

const INVALID = { code: 'ERR_MILLRACE_INVALID_ARGUMENT' } as const;

test('the JSON view writes tombstones in every kind of append, and null without a key stays JSON', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('orders');
  const orders = stream.json<Order | null>();
  await orders.append(null, { key: 'a' });
  assert.equal(await orders.append(TOMBSTONE, { key: 'b', expectedOffset: 1 }), 1);
  await orders.appendMany([{ key: 'c', value: TOMBSTONE, timestamp: 5, headers: [['h', 'v']] }]);
  await store
    .batch()
    .append(orders, [{ key: 'd', value: TOMBSTONE }])
    .commit();
  await orders.publisher('p').appendMany([{ publishingId: 0, key: 'e', value: TOMBSTONE }]);
  const module = import.meta.resolve('../../src/record/json-input.ts');
  const copy = (await import(`${module}?copy`)) as { TOMBSTONE: never };
  await orders.publisher('p').append(1, copy.TOMBSTONE, { key: 'f' });
  await orders.appendMany([{ value: null }, { key: 'g', value: null }]);
  await orders.publisher('p').append(2, null, { key: 'h' });
  await assert.rejects(orders.append(TOMBSTONE), INVALID);
  await assert.rejects(orders.appendMany([{ value: TOMBSTONE }]), INVALID);
  await assert.rejects(orders.append({ item: TOMBSTONE }, { key: 'k' }), coded(INVALID.code, 'the whole value'));
  await assert.rejects(stream.append(TOMBSTONE, { key: 'k' }), INVALID);
  const records = await collect(stream.read());
  assert.deepEqual(
    records.map(({ key, value }) => `${String(key)}=${value?.toString() ?? ''}`),
    ['a=', 'b=', 'c=', 'd=', 'e=', 'f=', 'null=null', 'g=', 'h='],
  );
  assert.deepEqual([records[2]?.timestamp, String(records[2]?.headers)], [5, 'h,v']);
});

test('the JSON view shares publishing ids and consumer offsets with its stream', async (t) => {
  const stream = await (await openStore(t)).stream('orders');
  const orders = stream.json();
  const till = orders.publisher('till');
  await Promise.all([till.append(0, { n: 0 }), till.appendMany([{ publishingId: 1, value: 'one', key: 'k' }])]);
  assert.equal((await stream.publisher('till').append(1, 'again')).duplicate, true);
  await assert.rejects(till.append(2, 2n), INVALID);
  await assert.rejects(till.appendMany([{ publishingId: 3, value: undefined }]), INVALID);
  await till.append(4, [4]);
  // They were never stored, so they are no duplicates.
  for (const id of [2, 3]) await assert.rejects(till.append(id, id), INVALID);
  assert.equal(await till.lastPublishingId({ durable: true }), 4);
  await orders.storeOffset('billing', 0, { durable: true });
  assert.deepEqual([await orders.queryOffset('billing'), await stream.queryOffset('billing')], [0, 0]);
  const rest = await collect(orders.read({ from: { reference: 'billing' } }));
  assert.deepEqual(
    rest.map(({ value }) => value),
    ['one', [4]],
  );
});

test('onInvalid passes over records that are no JSON, which do not count towards the limit', async (t) => {
  const stream = await (await openStore(t)).stream('mixed');
  await stream.appendMany(['', '1', '{', '3', '4', 'x']);
  const values = async (options: JsonReadOptions): Promise<unknown[]> =>
    (await collect(stream.json().read(options))).map(({ value }) => value);
  assert.deepEqual(await values({ onInvalid: 'skip', limit: 3, follow: true }), [1, 3, 4]);
  assert.deepEqual(await values({ onInvalid: 'skip', limit: 1, reverse: true }), [4]);
  assert.deepEqual(await values({ onInvalid: 'skip', limit: 0 }), []);
  const seen: string[] = [];
  assert.deepEqual(await values({ onInvalid: ({ value }) => seen.push(String(value)) }), [1, 3, 4]);
  assert.deepEqual(seen, ['', '{', 'x']);
  await assert.rejects(values({ onInvalid: (_record, error) => Promise.reject(error) }), /offset 0/);
  for (const options of [{ onInvalid: 'error' }, { onInvalid: true }, { onInvalid: 'skip', limit: -1 }]) {
    await assert.rejects(values(options as never), INVALID);
  }
  const follower = stream.json().read({ from: 5, follow: true, onInvalid: 'skip' });
  const waiting = follower.next();
  await follower.return(undefined);
  assert.equal((await waiting).done, true);
});

/** As an instance of a class with getters: spreading it gives nothing. */
function instance<const T extends object>(fields: T): T {
  const getters = Object.entries(fields).map(([name, value]) => [name, { get: (): unknown => value }] as const);
  return Object.create(Object.defineProperties({}, Object.fromEntries(getters))) as T;
}

test('a wrapper that is typed from the view may read the value of every record', async (t) => {
  const orders = (await (await openStore(t)).stream('orders')).json<Order>();
  const wrapper: Pick<typeof orders, 'appendMany'> = {
    appendMany: (records) => orders.appendMany([...records].filter(({ value }) => value.item !== '')),
  };
  await wrapper.appendMany([{ value: { item: '' } }, { value: { item: 'rye' } }]);
  assert.deepEqual((await orders.get(0))?.value, { item: 'rye' });
});

test('tombstones and onInvalid lose no field that is a getter', async (t) => {
  const orders = (await (await openStore(t)).stream('orders')).json();
  await orders.append(0);
  await orders.append(TOMBSTONE, instance({ key: 'k', timestamp: 1 }));
  await orders.appendMany([instance({ key: 'k', value: TOMBSTONE, timestamp: 2 })]);
  const conflict = orders.append(TOMBSTONE, instance({ key: 'k', expectedOffset: 0 }));
  await assert.rejects(conflict, { code: 'ERR_MILLRACE_OFFSET_CONFLICT' });
  assert.deepEqual(
    (await collect(orders.read(instance({ from: 1, onInvalid: 'skip' })))).map(({ timestamp }) => timestamp),
    [1, 2],
  );
});
