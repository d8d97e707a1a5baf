/** Times, sizes and durations in requests. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { serve } from '../../src/server.ts';
import { coded } from '../support/test-store.ts';
import { served } from './server-fixture.ts';

const TEN = Date.UTC(2026, 11, 1, 10);
const RECORDS = '/v1/streams/s/records?limit=1&from=';

suite('times in a query', () => {
  test('a plus may arrive as a space', async (t) => {
    const client = await served(t);
    const stream = await client.store.stream('s');
    await stream.appendMany([TEN - 1, TEN, TEN + 1].map((timestamp) => ({ timestamp, value: 'v' })));
    for (const time of [
      '2026-12-01T11:00:00+01:00',
      '2026-12-01T11:00:00%2B01:00',
      '2026-12-01+15:30:00.000+0530',
      '2026-12-01+10:00+UTC',
      '+002026-12-01T11:00+01',
      '2026-12-01T11:00:00.000000001+01:00[Europe/Paris]',
      '2026-12-01T11:00:00+01:00[+01:00]',
      'Tue,%2001%20Dec%202026%2011:00:00%20+0100',
      'Tue+Dec+1+14:00:00++04+2026',
      'Tue+Dec+1+11:00:00+2026++0100',
      'Tue+Dec+01+2026+11:00:00+GMT+0100+(Central+European+Standard+Time)',
    ]) {
      assert.equal((await client.read(`${RECORDS}@${time}`))[0]?.timestamp, TEN, time);
    }
  });

  test('a range and a follower refuse doubtful dates and seconds', async (t) => {
    const client = await served(t);
    await (await client.store.stream('s')).append('v');
    for (const path of [RECORDS, '/v1/streams/s/follow?limit=1&from=']) {
      for (const time of [
        '2026-02-30',
        'Dec+1+10:00',
        'Dec+1+10:00+1000',
        '2026-12-01+25:00',
        '01.12.2020',
        '1798114164',
        '20260131120000',
      ]) {
        const { status, code, text } = await client.get(`${path}@${time}`);
        assert.deepEqual({ status, code }, { status: 400, code: 'ERR_MILLRACE_BAD_REQUEST' }, time);
        assert.match(text, /@2026-01-/);
      }
      for (const time of ['0', '100000000000', '1970-01-02']) {
        assert.match((await client.get(`${path}@${time}`)).text, /"offset":0/, time);
      }
    }
  });
});

suite('settings in a body', () => {
  const base = { compression: 'zstd', cleanup: 'delete' };

  test('take the strings of the command line', async (t) => {
    const client = await served(t);
    const json = { retention: { maxBytes: '1.5 GB', maxAge: '7D' }, deletionDeadline: '1h30m' };
    assert.deepEqual((await client.ask('PUT', '/v1/streams/s', { json })).json(), {
      name: 's',
      config: { ...base, retention: { maxBytes: 1.5e9, maxAge: 604_800_000 }, deletionDeadline: 5_400_000 },
    });
    const lifted = { retention: { maxBytes: 'none', maxAge: 604_800_000 }, deletionDeadline: 'none' };
    assert.deepEqual((await client.ask('PATCH', '/v1/streams/s', { json: lifted })).json(), {
      name: 's',
      config: { ...base, retention: { maxAge: 604_800_000 } },
    });
  });

  test('must have a unit where a number is whole days in seconds', async (t) => {
    const client = await served(t);
    const put = (retention: object) => client.ask('PUT', '/v1/streams/s', { json: { retention } });
    const ages = [86_400, 604_800, 2_592_000, 8_640_000, 31_536_000, '604800000'].map((maxAge) => ({ maxAge }));
    for (const retention of [...ages, { maxBytes: '10' }, { maxBytes: '1G' }]) {
      const { status, text } = await put(retention);
      assert.deepEqual([status, /retention.max\w+ cannot be .*unit/.test(text)], [400, true], text);
    }
    assert.deepEqual(await client.store.streams(), []);
    assert.equal((await put({ maxAge: '30ms', maxBytes: '10B' })).status, 201);
    for (const maxAge of [90_000, 3_600_000, 999_999_999]) assert.equal((await put({ maxAge })).status, 200);
  });

  test('are believed with a unit, and so are dates in January 1970', async (t) => {
    const client = await served(t);
    const json = { deletionDeadline: '604800ms', keyCompaction: { tombstoneRetention: '0' } };
    for (const method of ['PUT', 'PATCH']) {
      const { config } = (await client.ask(method, '/v1/streams/s', { json })).json<{ config: object }>();
      assert.partialDeepStrictEqual(config, { deletionDeadline: 604_800, keyCompaction: { tombstoneRetention: 0 } });
    }
    await (await client.store.stream('s')).append('a', { timestamp: Date.UTC(1970, 0, 21) });
    const query = 'from=@1970-01-20&since=1970-01-20&until=1970-01-22';
    assert.equal((await client.read(`/v1/streams/s/records?${query}`)).length, 1);
  });

  test('are taken as the server has returned them, also after an operator has changed them', async (t) => {
    const client = await served(t);
    const ifNew = {
      retention: { maxAge: 1_500, maxBytes: 10 },
      keyCompaction: { maxLag: 7 },
      deletionDeadline: 7_200_000,
    };
    const stream = await client.store.stream('s', { ifNew });
    const { config } = (await client.get('/v1/streams/s')).json<{ config: object }>();
    await stream.configure({ retention: null, keyCompaction: null, deletionDeadline: null });
    assert.equal((await client.ask('PUT', '/v1/streams/s', { json: config })).status, 200);
    assert.deepEqual((await client.ask('PATCH', '/v1/streams/s', { json: config })).json(), { name: 's', config });
    const json = { ...config, retention: { maxAge: 604_800 } };
    assert.equal((await client.ask('PATCH', '/v1/streams/s', { json })).status, 400);
  });

  test('are taken as the stream has them, even where they look like seconds', async (t) => {
    const client = await served(t);
    const ifNew = { retention: { maxAge: '86400ms' }, keyCompaction: { maxLag: '86400ms' }, deletionDeadline: '72m' };
    await client.store.stream('s', { ifNew });
    const { config } = (await client.get('/v1/streams/s')).json<{ config: object }>();
    for (const method of ['PUT', 'PATCH']) {
      assert.deepEqual((await client.ask(method, '/v1/streams/s', { json: config })).json(), { name: 's', config });
      const json = { ...config, deletionDeadline: 8_640_000 };
      assert.equal((await client.ask(method, '/v1/streams/s', { json })).status, 400);
    }
  });

  test('may be a merge patch, which merges the metadata too', async (t) => {
    const client = await served(t);
    const stream = await client.store.stream('s', { metadata: { owner: { name: 'ann', team: 'a' }, tier: 1 } });
    const headers = { 'content-type': 'application/merge-patch+json' };
    const send = (method: string, metadata: unknown, compression = 'lz4') =>
      client.ask(method, '/v1/streams/s', { headers, body: JSON.stringify({ compression, metadata }) });
    const config = {
      ...base,
      compression: 'lz4',
      retention: {},
      metadata: { owner: { name: 'ann' }, tier: 1, tags: [1] },
    };
    assert.deepEqual((await send('PATCH', { owner: { team: null }, tags: [1] })).json(), { name: 's', config });
    for (const wrong of ['text', [], { long: 'x'.repeat(16_360) }])
      assert.equal((await send('PATCH', wrong, 'none')).status, 400);
    assert.equal((await send('PUT', null)).status, 415);
    assert.deepEqual({ ...stream.config }, config);
    await send('PATCH', null);
    assert.equal(stream.config.metadata, undefined);
  });

  test('are merged by field, and only a PATCH changes a limit', async (t) => {
    const client = await served(t);
    const send = (method: string, json: object) => client.ask(method, '/v1/streams/s', { json });
    // A reader has come first.
    const stream = await client.store.stream('s');
    const config = { ...base, retention: { maxAge: 90 * 86_400_000 } };
    const limits = [{ retention: { maxAge: '90d' } }, { retention: { maxAge: '7d' } }, { retention: null }];
    for (const json of [...limits, { cleanup: 'compact' }, { deletionDeadline: '1d' }])
      assert.deepEqual((await send('PUT', json)).json(), { name: 's', config });
    assert.deepEqual((await send('PATCH', { retention: {} })).json(), { name: 's', config });
    await send('PATCH', { retention: { maxBytes: '1GB' } });
    assert.deepEqual(stream.config, { ...base, retention: { maxBytes: 1e9, maxAge: 90 * 86_400_000 } });
    await send('PATCH', { retention: { maxAge: null } });
    assert.deepEqual(stream.config.retention, { maxBytes: 1e9 });
  });
});

test('serve takes readable sizes and durations', async (t) => {
  const client = await served(t, { maxBodyBytes: '1KiB' });
  const body = `${'x'.repeat(1_024)}\n`;
  const { status } = await client.ask('POST', '/v1/streams/s/records?create=true&format=lines', { body });
  assert.equal(status, 413);
  const times = { idleTimeout: Temporal.Duration.from({ minutes: 2 }), heartbeatInterval: '3m' };
  await assert.rejects(serve(client.store, times), /\(180000\) must be less than idleTimeout \(120000\)/);
  await assert.rejects(serve(client.store, { idleTimeout: '60' }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'unit'));
});

test('a misspelt parameter or header is answered with the nearest one', async (t) => {
  const client = await served(t);
  assert.match((await client.get('/v1/streams?limt=1')).text, /write limit/);
  const headers = { 'millrace-histroy': 'new' };
  assert.match((await client.ask('GET', '/v1/streams/s', { headers })).text, /write millrace-history/);
});

test('deleteWhenEmpty is set and shown, and an append with create makes the stream anew', async (t) => {
  const client = await served(t);
  const path = '/v1/streams/order';
  assert.equal((await client.ask('PUT', path, { json: { retention: { deleteWhenEmpty: true } } })).status, 400);
  await client.ask('PUT', path, { json: { retention: { maxAge: '1h', deleteWhenEmpty: true } } });
  const { config } = (await client.get(path)).json<{ config: { retention: object } }>();
  assert.deepEqual(config.retention, { maxAge: 3_600_000, deleteWhenEmpty: true });
  await (await client.store.stream('order')).append('old', { timestamp: 1e11 });
  await client.store.flush();
  await client.store.compact();
  const record = { body: 'new', headers: { 'content-type': 'text/plain' } };
  assert.equal((await client.ask('POST', `${path}/records`, record)).code, 'ERR_MILLRACE_STREAM_NOT_FOUND');
  await client.ask('POST', `${path}/records?create=true`, record);
  assert.equal(String((await (await client.store.stream('order')).get(0))?.value), 'new');
});

test('a time without a zone is refused all year where local time is not always UTC', async (t) => {
  const before = process.env.TZ;
  t.after(() => (before === undefined ? delete process.env.TZ : (process.env.TZ = before)));
  process.env.TZ = 'Europe/London';
  const client = await served(t);
  const path = '/v1/streams/s/records';
  await client.ask('POST', `${path}?create=true&format=lines&timestampField=t&dateOrder=dmy`, {
    lines: [{ t: '04/07/2026 12:00' }],
  });
  assert.equal((await client.read(path))[0]?.timestamp, Date.UTC(2026, 6, 4, 12));
  for (const name of ['from', 'since', 'until']) {
    const ask = (time: string) => client.get(`${path}?${name}=@${time}`);
    for (const time of ['2026-07-04T12:00', '2026-01-04T12:00'])
      assert.match((await ask(time)).text, new RegExp(`"status":400.*${name} cannot be .*add Z`));
    for (const time of ['2026-07-04', '2026-07-04T12:00+01:00']) assert.equal((await ask(time)).status, 200, time);
  }
});

test('a query that is not UTF-8 is refused', async (t) => {
  const client = await served(t);
  const record = { body: 'v', headers: { 'content-type': 'text/plain' } };
  const append = (key: string) => client.ask('POST', `/v1/streams/s/records?create=true&key=${key}`, record);
  for (const key of ['caf%E9', 'a%ED%A0%BC']) assert.equal((await append(key)).status, 400, key);
  assert.deepEqual(await client.store.streams(), []);
  await append('caf%C3%A9+100%');
  assert.equal(String((await (await client.store.stream('s')).get(0))?.key), 'café 100%');
});
