import assert from 'node:assert/strict';
import { suite, test, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { Lease } from '../../src/products/kafka/lease.ts';
import { Service } from '../../src/products/kafka/service.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { until } from '../support/child-processes.ts';
import { brokerContext, type RawClient, simulatedKafka } from '../support/kafka.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { coded, StoreFolder } from '../support/test-store.ts';

const { signal } = new AbortController();

async function twoStores(t: TestContext) {
  const { options, service } = await sharedStores();
  const folder = new StoreFolder(t);
  return { one: await folder.open(options), other: await folder.open(options), service };
}

/** Time stands still during each attempt, or a slow one would outlast its own term. */
function takesOver(t: TestContext, { broker, time }: Awaited<ReturnType<typeof simulatedKafka>>): Promise<void> {
  const steps = [t.mock.method(Lease.prototype, 'tryAcquire'), t.mock.method(Service, 'open')];
  return until('it serves', async () => {
    time.advance(2_000);
    await setImmediate();
    for (const { mock } of steps) {
      await mock.calls.at(-1)?.result?.catch(() => undefined);
      await setImmediate();
    }
    return broker.active;
  }).finally(() => t.mock.reset());
}

async function commit(client: RawClient, committedOffset: bigint): Promise<number> {
  const topics = [{ name: 'orders', partitions: [{ committedOffset }] }];
  const response = await client.call('OffsetCommit', 2, {
    groupId: 'g',
    generationIdOrMemberEpoch: -1,
    retentionTimeMs: -1,
    topics,
  });
  return response.topics[0].partitions[0].errorCode;
}

async function committed(client: RawClient): Promise<bigint> {
  const response = await client.call('OffsetFetch', 2, { groupId: 'g', topics: null });
  return response.topics[0].partitions[0].committedOffset;
}

suite('the lease of a shared store', () => {
  test('goes to one of two that ask at once, and stays while it is renewed', async (t) => {
    const { one, other } = await twoStores(t);
    const time = new SimulatedTime();
    const leases = [one, other].map((store) => new Lease(brokerContext(store, {}, { clock: time, timers: time })));
    const terms = await Promise.all(leases.map((lease) => lease.tryAcquire(signal)));
    const [term, ...more] = terms.filter((each) => each !== undefined);
    assert.ok(term !== undefined && more.length === 0);
    // The holder's duration counts, not that of the one who waits.
    const waiting = new Lease(brokerContext(other, { leaseDuration: 1_000 }, { clock: time, timers: time }));
    const objects = (await one.objects()).length;
    const sleep = t.mock.method(time, 'sleep');
    for (let round = 1; round <= 8; round += 1) {
      time.advance(1_500);
      assert.equal(await waiting.tryAcquire(signal), undefined);
      time.advance(500);
      await until('it is renewed', async () => sleep.mock.callCount() === round);
      assert.equal(await waiting.tryAcquire(signal), undefined);
    }
    assert.deepEqual([term.lost.aborted, (await one.objects()).length], [false, objects]);
    await term.release();
    assert.notEqual(await waiting.tryAcquire(signal), undefined);
  });

  test('passes from a frozen listener to the next, and fences its commits', async (t) => {
    const { one, other } = await twoStores(t);
    await (await one.stream('orders')).appendMany(['a', 'b', 'c']);
    const changes: boolean[] = [];
    const first = await simulatedKafka(t, one, { onActive: (active) => changes.push(active) });
    const second = await simulatedKafka(t, other);
    assert.deepEqual([first.broker.active, second.broker.active], [true, false]);
    await assert.rejects(async () => (await second.connect()).call('ApiVersions', 0));
    const old = await first.connect();
    assert.equal(await commit(old, 1n), 0);

    await takesOver(t, second);
    const client = await second.connect();
    assert.equal(await committed(client), 1n);
    assert.equal(await commit(client, 3n), 0);
    assert.equal(await commit(old, 2n), 16);
    first.time.advance(2_000);
    await old.closed;
    assert.deepEqual(changes, [true, false]);
    coded('ERR_MILLRACE_LEASE_LOST', 'another listener')(first.errors.at(-1));

    await second.broker.close();
    await takesOver(t, first);
    assert.equal(await committed(await first.connect()), 3n);
  });

  test('expires in an outage before another could take it, and is taken again afterwards', async (t) => {
    const { one, service } = await twoStores(t);
    const listener = await simulatedKafka(t, one);
    const client = await listener.connect();
    service.setRates({ unavailable: 1 });
    listener.time.advance(7_999);
    assert.equal(listener.broker.active, true);
    listener.time.advance(1);
    await client.closed;
    service.setRates({});
    coded('ERR_MILLRACE_LEASE_LOST', 'renewed in time')(listener.errors[0]);
    await takesOver(t, listener);
  });
});
