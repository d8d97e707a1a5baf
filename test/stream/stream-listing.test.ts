import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import type { ListStreamsOptions } from '../../src/index.ts';
import { streamPages } from '../../src/stream/stream-listing.ts';
import { coded, numbered, openStore } from '../support/test-store.ts';

/** In the order of UTF-16 code units, which for the last two is not that of UTF-8. */
const NAMES = ['B', 'a', 'a%', 'a-1', 'a-10', 'a-2', 'a_', 'b', '😀', '\uffff'];

suite('listing streams', () => {
  test('prefix, after and limit select from the whole list, in its order', async (t) => {
    const store = await openStore(t);
    for (const name of [...NAMES.toReversed(), 'a-0']) await store.stream(name);
    await store.deleteStream('a-0');
    const names = async (options?: ListStreamsOptions): Promise<string[]> =>
      (await store.streams(options)).map(({ name }) => name);
    assert.deepEqual(await names(), NAMES);
    for (const prefix of [undefined, '', 'a', 'a-', 'a%', 'c', '\ud83d', 'a/\0']) {
      for (const after of [undefined, '', 'A', 'a', 'a-0', 'a-10', '😀', '\uffff']) {
        for (const limit of [undefined, 0, 1, 3]) {
          const expected = NAMES.filter((name) => name.startsWith(prefix ?? '') && name > (after ?? ''));
          const options = { prefix, after, limit };
          assert.deepEqual(await names(options), expected.slice(0, limit), JSON.stringify(options));
        }
      }
    }
  });

  test('bad options are refused by name', async (t) => {
    const store = await openStore(t);
    const bad = { prefix: [1, null], after: [{}], limit: [-1, 1.5, NaN, '3'], prefx: ['a'] };
    for (const [name, values] of Object.entries(bad)) {
      for (const value of values) {
        await assert.rejects(store.streams({ [name]: value }), coded('ERR_MILLRACE_INVALID_ARGUMENT', name));
      }
    }
    for (const options of [null, 'a', []]) {
      await assert.rejects(store.streams(options as never), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'options object'));
    }
  });

  test('a walk in pages lets the event loop turn between them, and stops at its limit', async (t) => {
    const store = await openStore(t);
    const names = numbered(2_200, 's', 1_000);
    await Promise.all(names.map((name) => store.stream(name)));
    const events: (number | string)[] = [];
    const seen: string[] = [];
    for await (const page of streamPages(store, { after: 's1009', limit: 2_100 })) {
      events.push(page.length);
      seen.push(...page.map(({ name }) => name));
      setImmediate(() => events.push('turn'));
    }
    assert.deepEqual(events, [1_000, 'turn', 1_000, 'turn', 100]);
    assert.deepEqual(seen, names.slice(10, 2_110));
  });
});
