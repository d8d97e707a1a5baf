import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { pino } from 'pino';
import { warningsOf } from '../support/coded-warnings.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { coded, openStore, StoreFolder } from '../support/test-store.ts';
import { BY_TENANT, contents, line, WITH_ODD } from './lines.ts';

for (const kind of ['local', 'shared']) {
  test(`${kind}: pino logs on after odd lines, and flush, deletion and close follow its lines`, async (t) => {
    warningsOf(t, 'MILLRACE_ODD_LINE');
    const folder = new StoreFolder(t);
    const options = kind === 'shared' ? (await sharedStores()).options : {};
    const store = await folder.open(options);
    const destination = await store.destination({ ...WITH_ODD, timestampField: 'time', timestampUnit: 'ms' });
    const logger = pino(destination);
    logger.info('no tenant');
    logger.info({ tenant: 'a', time: 'soon' }, 'bad time');
    logger.info({ tenant: 'a' }, 'one');
    await promisify(logger.flush.bind(logger))();
    assert.equal((await contents(store))['logs.a']?.length, 1);
    for (const tenant of ['a', 'erased', 'b', 'again']) logger.info({ tenant }, 'two');
    const deletions = [store.deleteStream('logs.erased'), store.deleteStream('logs.again')];
    logger.info({ tenant: 'again' }, 'three');
    assert.deepEqual(await Promise.all(deletions), [true, true]);
    for (const tenant of ['a', 'c']) logger.info({ tenant }, 'four');
    await store.close();
    const messages = Object.entries(await contents(await folder.open(options))).map(
      ([name, lines]) => `${name}: ${lines.map((text) => (JSON.parse(text ?? '') as { msg: string }).msg).join()}`,
    );
    const expected = ['logs.a: one,two,four', 'logs.again: three', 'logs.b: two', 'logs.c: four'];
    assert.deepEqual(messages, [...expected, 'odd: no tenant,bad time']);
    logger.info('too late');
    coded('ERR_MILLRACE_CLOSED')((await once(destination, 'error'))[0]);
  });
}

test('chunks may end anywhere, and the rest of an oversized line chooses no stream', async (t) => {
  warningsOf(t, 'MILLRACE_ODD_LINE');
  const oversized = `${'x'.repeat(120)}${' '.repeat(120)}${line('forged')}`;
  const bytes = Buffer.from([line('é', 1), oversized, '', line('é', 2), line('b')].join('\n'));
  for (const size of [1, 7, 120, 1_000]) {
    const store = await openStore(t, { maxRecordBytes: 100 });
    const destination = await store.destination(WITH_ODD);
    const reused = Buffer.alloc(size);
    for (let at = 0; at < bytes.length; at += size) {
      const chunk = reused.subarray(0, bytes.copy(reused, 0, at));
      await new Promise((resolve) => destination.write(chunk, resolve));
    }
    await once(destination.end(), 'close');
    const { odd, ...others } = await contents(store);
    assert.deepEqual(others, { 'logs.b': [line('b')], 'logs.é': [line('é', 1), line('é', 2)] });
    assert.equal(odd?.join(''), oversized);
  }
});

test('a burst may create any number of streams, and a source is held back', async (t) => {
  const store = await openStore(t, { wal: { slotBytes: 4 << 20 } });
  const destination = await store.destination(WITH_ODD);
  let backlog = 0;
  function* source(): Generator<string> {
    for (let at = 0; at < 1_200; at += 1) {
      backlog = Math.max(backlog, destination.writableLength);
      yield `${line(at, 'x'.repeat(8_000))}\n`;
    }
  }
  await pipeline(Readable.from(source()), destination);
  assert.equal((await store.streams({ prefix: 'logs.' })).length, 1_200);
  assert.ok(backlog < destination.writableHighWaterMark + 10_000, `${backlog} bytes waited`);
});

test('a destination needs a stream for odd lines, and keeps an unfinished line when it is destroyed', async (t) => {
  warningsOf(t, 'MILLRACE_ODD_LINE');
  const store = await openStore(t);
  await assert.rejects(store.destination(BY_TENANT as never), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'oddStream'));
  const destination = await store.destination(WITH_ODD);
  destination.write('{"tenant":');
  await once(destination.destroy(), 'close');
  assert.deepEqual(await contents(store), { odd: ['{"tenant":'] });
});
