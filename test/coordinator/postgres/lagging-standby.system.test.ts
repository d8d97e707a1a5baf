/** A reader that is moved to a standby that is behind, as during a failover, takes the lag for no removal. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isMillraceError, open } from '../../../src/index.ts';
import { postgres } from '../../../src/postgres.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { PostgresProxy } from '../../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const programs = findPostgres();
const skip = 'missing' in programs && programs.missing;
const BEHIND = { code: 'ERR_MILLRACE_UNAVAILABLE', details: { reason: 'standby behind' } };

async function nextValue(reading: AsyncIterator<{ value: unknown }>): Promise<string> {
  const next = await reading.next();
  return next.done === true ? 'the end' : String(next.value.value);
}

test('what a standby has yet to replay is an outage for whoever has seen it', { skip }, async (t) => {
  assert.ok('bin' in programs);
  const objects = temporaryDirectory();
  atEnd(t, () => objects.remove());
  const primary = await PostgresServer.start(programs.bin);
  atEnd(t, () => primary.stop());
  const place = { wal: false, objects: objects.path, coordinator: postgres(primary.options) } as const;
  const writer = await open({ ...place, compaction: false, diskless: { interval: 1 } });
  atEnd(t, () => writer.close());
  const append = async (name: string, ...values: string[]): Promise<void> => {
    for (const value of values) await (await writer.stream(name)).append(value);
  };
  for (const name of ['grown', 'replaced']) await append(name, 'a', 'b');
  const standby = await primary.startStandby();
  atEnd(t, () => standby.stop());
  await standby.script('SELECT pg_wal_replay_pause()');
  await append('grown', 'c', 'd');
  await writer.deleteStream('replaced');
  for (const name of ['replaced', 'new']) await append(name, 'x');

  const address = new PostgresProxy(primary.options.port);
  await address.listen();
  atEnd(t, () => address.close());
  const coordinator = postgres({ ...primary.options, port: address.port, maxConnections: 1 });
  const reader = await open({ ...place, coordinator, readOnly: true });
  atEnd(t, () => reader.close());
  const names = ['grown', 'replaced', 'new'];
  const streams = await Promise.all(names.map((name) => reader.stream(name)));
  const [grown, ...changed] = streams;
  const followers = streams.map((stream) => stream.read({ from: 'last', follow: true }));
  const backwards = grown!.read({ reverse: true });
  for (const reading of [...followers, backwards]) await reading.next();
  const next = followers.map((follower) => nextValue(follower).catch(String));
  const reasons = new Set<unknown>();
  reader.on('followFailed', (error) => reasons.add(isMillraceError(error) && error.details['reason']));

  address.target = standby.options.port;
  address.plan(() => 'cutBefore');
  await assert.rejects(grown!.info(), { code: 'ERR_MILLRACE_UNAVAILABLE' });
  address.plan(() => 'pass');
  await until('the standby', async () => (await grown!.info().catch(() => undefined))?.nextOffset === 2);
  assert.equal(await nextValue(grown!.read()), 'a');
  await assert.rejects(backwards.next(), BEHIND);
  for (const from of [2, 3, 4]) await assert.rejects(grown!.read({ from, reverse: true }).next(), BEHIND);
  await assert.rejects(grown!.read({ from: 3 }).next(), BEHIND);
  await assert.rejects(grown!.read({ from: 5 }).next(), { code: 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE' });
  for (const stream of changed) {
    await assert.rejects(stream.read().next(), BEHIND);
    await assert.rejects(stream.info(), BEHIND);
  }
  for (const name of ['replaced', 'new']) await assert.rejects(reader.stream(name), BEHIND);
  await assert.rejects(reader.stream('absent'), { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' });
  await until('a look of the followers', async () => reasons.has(BEHIND.details.reason));

  for (const name of names) await append(name, name);
  await standby.script('SELECT pg_wal_replay_resume()');
  assert.deepEqual(await Promise.all(next), names);
});
