import assert from 'node:assert/strict';
import { finished } from 'node:stream/promises';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { coded, collect, openStore, texts } from '../support/test-store.ts';

test('every way to append reads each field once', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const reads: string[][] = [];
  const watched = <T extends object>(target: T): T => {
    const names: string[] = [];
    reads.push(names);
    return new Proxy(target, { get: (_, name): unknown => names.push(String(name)) && Reflect.get(target, name) });
  };
  const fields = { key: 'k', timestamp: 5 };
  await stream.append('1', watched({ ...fields, signal: new AbortController().signal }));
  await stream.appendMany(watched([watched({ ...fields, value: '1' })]));
  await stream.json().appendMany(watched([watched({ ...fields, value: 1 })]));
  await stream.publisher('p').append(0, '1', watched(fields));
  await stream.publisher('p').appendMany(watched([watched({ ...fields, value: '1', publishingId: 1 })]));
  await finished(stream.writable().end(watched({ ...fields, value: '1' })));
  for (const names of reads) assert.deepEqual(names, [...new Set(names)]);
  const stored = (await collect(stream.read())).map(({ key, timestamp, value }) => [key, timestamp, value].join());
  assert.deepEqual(stored, new Array(6).fill('k,5,1'));
});

test('bytes of a subclass or another realm are stored as they are', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  class Odd extends Uint8Array {}
  Object.defineProperty(Odd.prototype, 'length', { get: () => 1_000 });
  await stream.append(new Odd([97]));
  await stream.appendMany([runInNewContext('new Uint8Array([98])') as Uint8Array]);
  assert.deepEqual(await texts(stream.read()), ['a', 'b']);
});

test('a call with bytes that cannot be read stores nothing', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const detached = new Uint8Array(8);
  structuredClone(detached, { transfer: [detached.buffer] });
  for (const record of [detached, { key: detached, value: 'v' }, new Proxy(Buffer.from('v'), {})]) {
    await assert.rejects(stream.appendMany(['first', record]), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  }
  assert.equal(await stream.append(Buffer.alloc(0)), 0);
});

test('an append whose getter closes the store is refused', async (t) => {
  const store = await openStore(t);
  const options = {
    get key() {
      void store.close();
      return 'k';
    },
  };
  await assert.rejects((await store.stream('s')).append('v', options), coded('ERR_MILLRACE_CLOSED'));
});

test('a writable stores what a reused buffer held at each write, and fails at an invalid record', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const buffer = Buffer.alloc(1);
  const writable = stream.writable();
  for (const text of 'abc') writable.write(buffer.fill(text));
  writable.write({ value: null });
  writable.end({ value: buffer.fill('d') });
  buffer.fill('?');
  await finished(writable);
  await assert.rejects(
    finished(stream.writable().end({ valeu: 'e' })),
    coded('ERR_MILLRACE_INVALID_ARGUMENT', 'valeu'),
  );
  assert.deepEqual(await texts(stream.read()), ['a', 'b', 'c', undefined, 'd']);
});
