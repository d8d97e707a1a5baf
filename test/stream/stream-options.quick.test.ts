import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StreamOptions } from '../../src/index.ts';
import { configOf } from '../../src/stream/stream-options.ts';
import { coded, openStore, StoreFolder } from '../support/test-store.ts';

const DEFAULTS = { compression: 'zstd', cleanup: 'delete', retention: {} };

test('a new stream takes the defaults for what is left out', async (t) => {
  const store = await openStore(t);
  assert.deepEqual((await store.stream('a')).config, DEFAULTS);
  const given = { compression: 'none', retention: { maxBytes: 5 }, cleanup: 'compact', deletionDeadline: 9 } as const;
  assert.deepEqual((await store.stream('b', { ifNew: given })).config, given);
});

test('an existing stream takes over the options given and keeps the others, also after a reopening', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  await store.stream('a', { cleanup: 'compact', ifNew: { retention: { maxAge: 1_000 } } });
  await store.stream('a');
  const stream = await store.stream('a', { compression: 'none' });
  const expected = { compression: 'none', retention: { maxAge: 1_000 }, cleanup: 'compact' };
  assert.deepEqual(stream.config, expected);
  await stream.configure({ retention: { maxBytes: 7 } });
  const configured = { ...expected, retention: { maxBytes: 7, maxAge: 1_000 } };
  assert.deepEqual(stream.config, configured);
  assert.deepEqual((await stream.info()).config, configured);
  await store.close();
  assert.deepEqual((await (await folder.open()).stream('a')).config, configured);
});

test('options that are given at once are all taken over, and one that is wrong keeps none of the others away', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('a', { ifNew: { deletionDeadline: 9 } });
  const settled = await Promise.allSettled([
    stream.configure({ compression: 'none' }),
    stream.configure({ cleanup: 'gone' } as unknown as StreamOptions),
    store.stream('a', { cleanup: 'compact' }),
    stream.configure({ retention: { maxBytes: 7 } }),
  ]);
  assert.deepEqual(
    settled.map(({ status }) => status),
    ['fulfilled', 'rejected', 'fulfilled', 'fulfilled'],
  );
  assert.deepEqual(stream.config, {
    ...DEFAULTS,
    compression: 'none',
    retention: { maxBytes: 7 },
    cleanup: 'compact',
    deletionDeadline: 9,
  });
});

test('the codec may change while records are in the ring, and all of them stay readable', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('a');
  for (const compression of ['lz4', 'none', 'lz4', 'none'] as const) {
    await stream.configure({ compression });
    await stream.appendMany(['x'.repeat(5_000), compression]);
    await store.flush();
  }
  const values: (string | undefined)[] = [];
  for await (const { value } of stream.read()) values.push(value?.toString());
  assert.deepEqual(
    values.filter((_, index) => index % 2 === 1),
    ['lz4', 'none', 'lz4', 'none'],
  );
  assert.deepEqual((await store.verify()).problems, []);
});

test('options that mean nothing are refused by name, and the stream is neither made nor changed', async (t) => {
  const store = await openStore(t);
  const wrong: [object, string][] = [
    [{ compresion: 'lz4' }, 'compresion'],
    [{ compression: 'gzip' }, 'compression'],
    [{ cleanup: 'both' }, 'cleanup'],
    [{ retention: { maxByte: 1 } }, 'retention.maxByte'],
    [{ retention: { maxBytes: 0 } }, 'retention.maxBytes'],
    [{ retention: { maxBytes: '1' } }, 'retention.maxBytes'],
    [{ retention: { maxAge: NaN } }, 'retention.maxAge'],
    [{ retention: { maxAge: 1.5 } }, 'retention.maxAge'],
    [{ retention: Temporal.Duration.from({ days: 7 }) }, 'maxAge'],
    [{ retention: new Map([['maxAge', 1]]) }, 'plain object'],
    [{ keyCompaction: '1h' }, 'minLag'],
    [{ retention: { maxAge: Temporal.Duration.from({ months: 1 }) } }, 'months'],
    [{ retention: 5 }, 'retention'],
    [{ deletionDeadline: -1 }, 'deletionDeadline'],
  ];
  const stream = await store.stream('existing');
  for (const [options, mention] of wrong) {
    const refused = coded('ERR_MILLRACE_INVALID_ARGUMENT', mention);
    await assert.rejects(store.stream('new', options), refused);
    await assert.rejects(store.stream('existing', options), refused);
    await assert.rejects(stream.configure(options), refused);
  }
  for (const options of [null, 5, 'lz4']) {
    const refused = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'options');
    await assert.rejects(store.stream('new', options as unknown as object), refused);
    await assert.rejects(stream.configure(options as unknown as object), refused);
  }
  assert.deepEqual(
    (await store.streams()).map(({ name, config }) => ({ name, config })),
    [{ name: 'existing', config: DEFAULTS }],
  );
});

test('an option given as undefined counts as left out', () => {
  const base = configOf({ compression: 'none', retention: { maxBytes: 5 } });
  const options = { compression: undefined, retention: undefined } as unknown as StreamOptions;
  assert.deepEqual(configOf(options, base), base);
});

test('limits and times change field by field, and null removes one or all', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('a', { ifNew: { retention: { maxAge: '1s', deleteWhenEmpty: true } } });
  await Promise.all([
    stream.configure({ retention: { maxBytes: '1KiB' }, keyCompaction: { minLag: '1m' } }),
    stream.configure({ keyCompaction: { maxLag: Temporal.Duration.from({ hours: 1 }) } }),
  ]);
  assert.deepEqual(stream.config.retention, { maxBytes: 1_024, maxAge: 1_000, deleteWhenEmpty: true });
  assert.deepEqual(stream.config.keyCompaction, { minLag: 60_000, maxLag: 3_600_000 });
  await assert.rejects(stream.configure({ keyCompaction: { maxLag: 1 } }), /minLag \(60000\) must be at most/);
  await stream.configure({ retention: { maxAge: null }, keyCompaction: { minLag: null } });
  assert.deepEqual(stream.config, {
    ...DEFAULTS,
    retention: { maxBytes: 1_024 },
    keyCompaction: { maxLag: 3_600_000 },
  });
  await stream.configure({ retention: null, keyCompaction: null, deletionDeadline: '2d' });
  assert.deepEqual(stream.config, { ...DEFAULTS, deletionDeadline: 172_800_000 });
});

test('opening refuses a cleanup that could remove records, unless the stream has never had one', async (t) => {
  const store = await openStore(t);
  const compacted = { cleanup: 'compact', retention: { maxBytes: 9 } } as const;
  for (const [ifNew, cleanup] of [
    [{ compression: 'lz4' }, 'compact'],
    [compacted, 'delete'],
  ] as const) {
    await store.stream(`empty-${cleanup}`, { ifNew });
    assert.equal((await store.stream(`empty-${cleanup}`, { cleanup })).config.cleanup, cleanup);
    const stream = await store.stream(cleanup, { ifNew });
    const { config } = stream;
    await stream.append('a', { key: 'k' });
    const refused = { code: 'ERR_MILLRACE_INVALID_ARGUMENT', details: { stream: cleanup, option: 'cleanup' } };
    await assert.rejects(store.stream(cleanup, { cleanup, compression: 'none' }), refused);
    assert.deepEqual((await store.stream(cleanup, { ifNew: { cleanup } })).config, config);
    await stream.configure({ cleanup });
    assert.equal(await store.stream(cleanup, { cleanup }), stream);
  }
  assert.equal((await store.stream('compact', { cleanup: 'delete' })).config.cleanup, 'delete');
});

test('an empty object or a field that is undefined changes nothing', async (t) => {
  const store = await openStore(t);
  const unset = { retention: { maxAge: undefined }, keyCompaction: { minLag: undefined } };
  const stream = await store.stream('a', { ifNew: unset });
  await stream.configure({ retention: { maxAge: 5 }, keyCompaction: { minLag: 5 } });
  await stream.configure({ retention: {}, keyCompaction: {} });
  await stream.configure(unset);
  assert.deepEqual(stream.config, { ...DEFAULTS, retention: { maxAge: 5 }, keyCompaction: { minLag: 5 } });
});

test('a refused limit says what to write, in the units of options', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('a');
  for (const maxAge of [Infinity, 0, 'none'])
    await assert.rejects(stream.configure({ retention: { maxAge } }), /null for no limit/);
  await assert.rejects(store.stream('a', { maxAge: 5 } as never), /write ifNew\.retention\.maxAge/);
  await assert.rejects(store.stream('a', { ifNew: { maxBytes: 5 } } as never), /write ifNew\.retention\.maxBytes/);
  await assert.rejects(stream.configure({ minLag: 5 } as never), /write keyCompaction\.minLag/);
});

test('the refusal of a limit beside ifNew shows a call that can be pasted', async (t) => {
  const store = await openStore(t);
  const options = {
    retention: { maxAge: Temporal.Duration.from({ hours: 1 }) },
    ifNew: { retention: { maxBytes: '1GB' } },
  };
  await assert.rejects(store.stream('s', options), {
    code: 'ERR_MILLRACE_INVALID_ARGUMENT',
    message: /write stream\('s', \{ ifNew: \{ retention: \{ maxBytes: '1GB', maxAge: 'PT1H' \} \} \}\)/,
  });
  const stream = await store.stream('s', { ifNew: { retention: { maxBytes: '1GB', maxAge: 'PT1H' } } });
  assert.deepEqual(stream.config.retention, { maxBytes: 1e9, maxAge: 3_600_000 });
});
