import assert from 'node:assert/strict';
import { after, suite, test } from 'node:test';
import type { StreamInfo } from '../../src/index.ts';
import { numbered } from '../support/test-store.ts';
import { CliHost } from './cli-process.ts';
import { storeWith, withStore } from './store-fixture.ts';

const host = new CliHost();
after(() => {
  host.end();
});

suite('ls', () => {
  test('lists streams by name with what they hold', async () => {
    const fixture = await storeWith({ b: ['12345', '1'], a: [] });
    const { streams } = JSON.parse(await host.succeed(['ls', fixture.store, '--json'])) as { streams: StreamInfo[] };
    assert.deepEqual(
      streams.map(({ name, records, userBytes, nextOffset }) => ({ name, records, userBytes, nextOffset })),
      [
        { name: 'a', records: 0, userBytes: 0, nextOffset: 0 },
        { name: 'b', records: 2, userBytes: 6, nextOffset: 2 },
      ],
    );
    const [heading, first, second, ...rest] = (await host.succeed(['ls', fixture.store])).split('\n');
    assert.match(heading ?? '', /^stream +records/);
    assert.match(first ?? '', /^a +0 +0 +0 +0 B/);
    assert.match(second ?? '', /^b +2 +0 +2 +6 B/);
    assert.deepEqual(rest, ['']);
    fixture.remove();
  });

  test('takes a prefix and pages, and names the next page beside the listing', async () => {
    const fixture = await storeWith({ a: [], 'b 1': [], "b's": [], b2: [], c: [] });
    const ls = ['ls', fixture.store, '--prefix', 'b', '--limit'];
    const page = async (...args: string[]): Promise<unknown[]> => {
      const text = await host.succeed([...ls, ...args, '--json']);
      const { streams, next } = JSON.parse(text) as { streams: StreamInfo[]; next?: string };
      return [streams.map(({ name }) => name), next];
    };
    assert.deepEqual(await page('2'), [['b 1', "b's"], "b's"]);
    assert.deepEqual(await page('2', '--after', "b's"), [['b2'], undefined]);
    assert.deepEqual(await page('3'), [['b 1', "b's", 'b2'], undefined]);
    assert.deepEqual(await page('3', '--after', 'b2'), [[], undefined]);
    const { code, stdout, stderr } = await host.run([...ls, '2']);
    assert.match(stdout, /^stream .*\nb 1 .*\nb's .*\n$/);
    assert.deepEqual([code, stderr], [0, "millrace: note: more streams follow: continue with --after 'b'\\''s'\n"]);
    assert.equal((await host.run([...ls, '0'])).code, 2);
    fixture.remove();
  });

  test('a list that is printed in pieces is one JSON object, or one table', async () => {
    const fixture = await storeWith({});
    const names = numbered(10_001, 's', 10_000);
    await withStore({ dir: fixture.store }, (store) => Promise.all(names.map((name) => store.stream(name))));
    const text = await host.succeed(['ls', fixture.store, '--json', '--limit', '2001']);
    const { streams, next } = JSON.parse(text) as { streams: StreamInfo[]; next?: string };
    assert.deepEqual([streams.map(({ name }) => name), next], [names.slice(0, 2_001), names[2_000]]);
    const lines = (await host.succeed(['ls', fixture.store])).split('\n');
    assert.deepEqual(
      lines.map((line) => line.split(' ')[0]),
      ['stream', ...names, ''],
    );
    fixture.remove();
  });

  test('says that a store is empty', async () => {
    const fixture = await storeWith({});
    assert.equal(await host.succeed(['ls', fixture.store]), 'no streams\n');
    assert.deepEqual(JSON.parse(await host.succeed(['ls', fixture.store, '--json'])), {
      directory: fixture.store,
      streams: [],
      unflushedRecords: 0,
    });
    fixture.remove();
  });

  test('prints no colours and no control characters', async () => {
    const fixture = await storeWith({ 'stream with spaces': ['x'] });
    for (const args of [['ls'], ['info', 'stream with spaces'], ['verify']]) {
      const [command = '', ...rest] = args;
      assert.doesNotMatch(await host.succeed([command, fixture.store, ...rest]), /[^\P{Cc}\n]/u);
    }
    fixture.remove();
  });
});

suite('info', () => {
  test('prints what the library says of the stream', async () => {
    const fixture = await storeWith({ values: ['one', 'three'] });
    const expected = await withStore({ dir: fixture.store, readOnly: true }, async (store) =>
      (await store.stream('values')).info(),
    );
    assert.deepEqual(JSON.parse(await host.succeed(['info', fixture.store, 'values', '--json'])), {
      ...expected,
      consumers: 0,
      unflushedRecords: 0,
    });
    assert.equal(expected.records, 2);
    fixture.remove();
  });

  test('prints names and values for people', async () => {
    const fixture = await storeWith({ values: [{ value: 'one', timestamp: 0 }] });
    await withStore({ dir: fixture.store }, async (store) => {
      await (
        await store.stream('values')
      ).configure({
        retention: { maxBytes: 5_000_000, maxAge: 4_000_000_000_000 },
        cleanup: 'compact',
      });
    });
    const text = await host.succeed(['info', fixture.store, 'values']);
    assert.match(text, /^stream +values$/m);
    assert.match(text, /^first timestamp +1970-01-01T00:00:00.000Z$/m);
    assert.match(text, /^retention +5MB, 4000000000s$/m);
    assert.match(text, /^cleanup +compact$/m);
    fixture.remove();
  });
});
