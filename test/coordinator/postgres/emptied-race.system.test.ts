/** The deletion of emptied streams beside the commits of another process. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { postgres } from '../../../src/postgres.ts';
import { atEnd } from '../../support/at-end.ts';
import { openStreamsOf } from '../../support/open-streams.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { coded, StoreFolder, texts } from '../../support/test-store.ts';

const found = findPostgres();

test(
  'of a commit and a deletion, the first to lock the stream wins',
  { skip: 'missing' in found && found.missing },
  async (t) => {
    assert.ok('bin' in found);
    const server = await PostgresServer.start(found.bin);
    atEnd(t, () => server.stop());
    const folder = new StoreFolder(t);
    const options = {
      wal: false,
      diskless: { interval: 1 },
      coordinator: postgres({ ...server.options, schema: 'race' }),
    } as const;
    const [writer, cleaner] = [await folder.open(options), await folder.open(options)];
    const client = await server.connect();
    atEnd(t, () => client.end());
    // Only the deletion below may wait for the lock.
    const deleteEmptied = openStreamsOf(cleaner).deleteEmptied.bind(openStreamsOf(cleaner));
    for (const store of [writer, cleaner])
      t.mock.method(openStreamsOf(store), 'deleteEmptied', () => Promise.resolve());

    for (const order of [
      ['append', 'delete'],
      ['delete', 'append'],
    ]) {
      const stream = await writer.stream(order.join('-'));
      await stream.append('old');
      await stream.trim(1);
      await stream.configure({ retention: { maxAge: 86_400_000, deleteWhenEmpty: true } });
      const isStored = order[0] === 'append';
      const append = (): Promise<unknown> =>
        isStored ? stream.append('new') : assert.rejects(stream.append('new'), coded('ERR_MILLRACE_STREAM_NOT_FOUND'));
      await client.query(`BEGIN; SELECT FROM race.streams WHERE stream_id = ${stream.streamId} FOR UPDATE`);
      const calls: Promise<unknown>[] = [];
      for (const call of order) {
        calls.push(call === 'append' ? append() : deleteEmptied([stream]));
        let waiting = 0;
        while (waiting < calls.length)
          waiting = (await client.query('SELECT FROM pg_locks WHERE NOT granted')).rows.length;
      }
      await Promise.all([...calls, client.query('COMMIT')]);
      const left = await cleaner.findStream(stream.name);
      assert.deepEqual(left && (await texts(left.read())), isStored ? ['new'] : undefined);
    }
    assert.deepEqual((await cleaner.verify()).problems, []);
  },
);
