/** Kafka's producers expire by the time of their last write, and the application's publishers stay. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../src/base/clock.ts';
import { EXPIRY_MARKER, expiredProducers, PRODUCER_AGE } from '../../src/record/producer-expiry.ts';
import { TRANSIENT_PUBLISHER_PREFIX } from '../../src/record/tracking-eviction.ts';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { StoreFolder } from '../support/test-store.ts';

const producer = (name: string) => `${TRANSIENT_PUBLISHER_PREFIX}${name}`;

for (const options of [{}, { wal: false, diskless: { interval: 1 } }] as const) {
  test(`a producer is forgotten after a day or two without a write (${JSON.stringify(options)})`, async (t) => {
    let ahead = 0;
    const clock = { now: () => systemClock.now() + ahead, monotonic: () => systemClock.monotonic() + ahead };
    const folder = new StoreFolder(t, { ...systemEnvironment, clock });
    const names = ['named', ...['steady', '0', '1', '2', '3'].map(producer)];
    const known = [];
    for (const [day, writers] of [['0'], ['1'], ['2'], ['3', '0']].entries()) {
      const store = await folder.open(options);
      const stream = await store.stream('s');
      if (day === 0) await stream.publisher('named').append(0, 'x');
      // The timestamps of the records do not count.
      await Promise.all(
        ['steady', ...writers].map((name) => stream.publisher(producer(name)).append(day, 'x', { timestamp: 1 })),
      );
      await store.close();
      const reopened = await folder.open(options);
      const again = await reopened.stream('s');
      known.push(await Promise.all(names.map(async (name) => (await again.publisher(name).lastPublishingId()) ?? '-')));
      assert.equal(reopened.stats().tracking?.publishers, known[day]!.filter((id) => id !== '-').length);
      await reopened.close();
      ahead += PRODUCER_AGE * (day === 1 ? 0.5 : 1);
    }
    assert.deepEqual(
      known.map((ids) => ids.join('')),
      ['000---', '01-1--', '02-12-', '033-23'],
    );
  });
}

test('a marker from a clock that was far ahead is set again, and forgets nobody', () => {
  const lastIds = new Map([
    [producer('1'), { publishingId: 0, offset: 0 }],
    [EXPIRY_MARKER, { publishingId: 9 * PRODUCER_AGE, offset: 0 }],
  ]);
  assert.deepEqual(expiredProducers(lastIds, 2, PRODUCER_AGE), []);
});
