/** Simulated processes of a shared store that stand by, take over and stop. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { consume } from '../../src/products/consume/index.ts';
import { SEED } from '../support/seed.ts';
import { coded, texts } from '../support/test-store.ts';
import { Machine } from './machine.ts';
import { fail, start } from './running.ts';

test('a standby that starts in an outage waits for its end', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const { store, service } = await machine.boot();
  const [stream, seen] = [await machine.finish(store.stream('s')), [] as string[]];
  await machine.finish(stream.append('x'));
  service.setRates({ unavailable: 1 });
  machine.time.after(90_000, () => service.setRates({}));
  await machine.finish(
    consume(stream, 'c', ({ value }) => seen.push(String(value)), { standby: true, untilIdle: true }),
  );
  assert.deepEqual(seen, ['x']);
});

test('a stop in an outage ends 15 s after the last handler, and the consumer can start again', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const [{ store, service }, { time }, stop] = [await machine.boot(), machine, new AbortController()];
  const stream = await machine.finish(store.stream('s'));
  await machine.finish(stream.append('x'));
  let endedAt = Infinity;
  const handler = async () => {
    service.setRates({ unavailable: 1 });
    stop.abort();
    await time.sleep(20_000);
    endedAt = time.now();
  };
  await assert.rejects(
    machine.finish(consume(stream, 'c', handler, { signal: stop.signal })),
    coded('ERR_MILLRACE_UNAVAILABLE'),
  );
  assert.equal(Math.round((time.now() - endedAt) / 1_000), 15);
  service.setRates({});
  await machine.finish(consume(stream, 'c', String, { standby: true, untilIdle: true }));
  assert.equal((await machine.finish(stream.offsets()))[0]?.lag, 0);
});

test('dead letters go to a new stream when another process has deleted theirs', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const [{ store }, operator] = [await machine.boot(), await machine.boot()];
  const stream = await machine.finish(store.stream('s'));
  await machine.finish(stream.append('x'));
  const batch = store.batch.bind(store);
  const deleteAtNextSave = () => {
    t.mock.method(
      store,
      'batch',
      () => {
        void operator.store.deleteStream('dead.s.c');
        return batch();
      },
      { times: 1 },
    );
    fail();
  };
  await machine.finish(start(t, stream, deleteAtNextSave, { attempts: 1, untilIdle: true }).ended);
  assert.deepEqual(await machine.finish(store.stream('dead.s.c').then((dead) => texts(dead.read()))), ['x']);
});
