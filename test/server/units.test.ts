/** Times, sizes and durations in requests. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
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
      'Tue,%2001%20Dec%202026%2011:00:00%20+0100',
      'Tue+Dec+1+14:00:00++04+2026',
      'Tue+Dec+1+11:00:00+2026++0100',
      'Tue+Dec+01+2026+11:00:00+GMT+0100+(Central+European+Standard+Time)',
    ]) {
      assert.equal((await client.read(`${RECORDS}@${time}`))[0]?.timestamp, TEN, time);
    }
  });

  test('a range and a follower refuse doubtful dates, and warn of seconds', async (t) => {
    const client = await served(t);
    await (await client.store.stream('s')).append('v');
    for (const path of [RECORDS, '/v1/streams/s/follow?limit=1&from=']) {
      for (const time of ['2026-02-30', 'Dec+1+10:00', 'Dec+1+10:00+1000', '2026-12-01+25:00']) {
        const { status, code, text } = await client.get(`${path}@${time}`);
        assert.deepEqual({ status, code }, { status: 400, code: 'ERR_MILLRACE_BAD_REQUEST' }, time);
        assert.match(text, /@2026-01-/);
      }
      const dotted = await client.get(`${path}@01.12.2020`);
      assert.match(String(dotted.headers['millrace-warning']), /read as 1 December 2020/);
      const seconds = await client.get(`${path}@1798114164`);
      assert.match(seconds.text, /"offset":0/);
      assert.match(String(seconds.headers['millrace-warning']), /seconds, but means 1970-01-21T/);
      for (const time of ['0', '100000000000', '1970-01-02']) {
        assert.equal((await client.get(`${path}@${time}`)).headers['millrace-warning'], undefined);
      }
    }
  });
});

suite('settings in a body', () => {
  const base = { compression: 'lz4', cleanup: 'delete' };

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

  test('apply a bare number with a warning, and nothing of a body that is refused', async (t) => {
    const client = await served(t);
    const retention = { maxBytes: '10', maxAge: 30 };
    const answer = await client.ask('PUT', '/v1/streams/s', { json: { retention } });
    const { config, warnings } = answer.json<{ config: object; warnings: string[] }>();
    assert.deepEqual(config, { ...base, retention: { maxBytes: 10, maxAge: 30 } });
    assert.match(warnings.join('\n'), /^retention.maxBytes 10 has no unit.*\nretention.maxAge 30 .* milliseconds/);
    const refused = await client.ask('PATCH', '/v1/streams/s', { json: { retention: { maxBytes: '1G' } } });
    assert.deepEqual([refused.status, refused.code], [400, 'ERR_MILLRACE_INVALID_ARGUMENT']);
    assert.match(refused.text, /retention.maxBytes cannot be .*1GB .* 1GiB/);
    assert.deepEqual((await client.store.stream('s')).config, config);
  });
});

test('a date with the month first is read so, and the answer names the reading', async (t) => {
  const client = await served(t);
  const days = [1, 2].map((day) => ({ value: `Dec ${day}`, timestamp: Date.UTC(2026, 11, day, 12) }));
  await (await client.store.stream('days')).appendMany(days);
  for (const route of ['records', 'follow']) {
    const { text, headers } = await client.get(`/v1/streams/days/${route}?limit=1&from=@12/02/2026+UTC`);
    assert.match(text, /"value":"Dec 2"/);
    assert.match(String(headers['millrace-warning']), /^from is read as 2 December 2026/);
  }
});

test('deleteWhenEmpty is set and shown, and an append with create makes the stream anew', async (t) => {
  const client = await served(t);
  const path = '/v1/streams/order';
  assert.equal((await client.ask('PUT', path, { json: { retention: { deleteWhenEmpty: true } } })).status, 400);
  await client.ask('PUT', path, { json: { retention: { maxAge: '1h', deleteWhenEmpty: true } } });
  const { config } = (await client.get(path)).json<{ config: { retention: object } }>();
  assert.deepEqual(config.retention, { maxAge: 3_600_000, deleteWhenEmpty: true });
  await (await client.store.stream('order')).append('old', { timestamp: 1 });
  await client.store.flush();
  await client.store.compact();
  const record = { body: 'new', headers: { 'content-type': 'text/plain' } };
  assert.equal((await client.ask('POST', `${path}/records`, record)).code, 'ERR_MILLRACE_STREAM_NOT_FOUND');
  await client.ask('POST', `${path}/records?create=true`, record);
  assert.equal(String((await (await client.store.stream('order')).get(0))?.value), 'new');
});

test('a time without a zone is named where it is not the instant that an append stores', async (t) => {
  const before = process.env.TZ;
  t.after(() => (before === undefined ? delete process.env.TZ : (process.env.TZ = before)));
  process.env.TZ = 'Europe/London';
  const client = await served(t);
  const path = '/v1/streams/s/records';
  await client.ask('POST', `${path}?create=true&format=lines&timestampField=t&dateOrder=dmy`, {
    lines: [{ t: '04/07/2026 12:00' }],
  });
  assert.equal((await client.read(path))[0]?.timestamp, Date.UTC(2026, 6, 4, 12));
  for (const name of ['from', 'to', 'since', 'until']) {
    const warning = async (time: string) => (await client.get(`${path}?${name}=@${time}`)).headers['millrace-warning'];
    assert.match(String(await warning('2026-07-04T12:00')), new RegExp(`^${name} is read as 2026-07-04T11:00:00.000Z`));
    for (const time of ['2026-01-04T12:00', '2026-07-04', '2026-07-04T12:00+01:00'])
      assert.equal(await warning(time), undefined, time);
  }
});
