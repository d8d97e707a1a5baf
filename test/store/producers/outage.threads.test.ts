import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { attachProducer } from '../../../src/index.ts';
import { until } from '../../support/child-processes.ts';
import { behindOutages } from '../../support/outage-object-store.ts';
import { StoreFolder } from '../../support/test-store.ts';

test("in an outage, a producer's lane seals one old slot, and the next when the outage ends", async (t) => {
  const folder = new StoreFolder(t);
  const outage = join(folder.parent, 'outage');
  const objects = behindOutages({ root: join(folder.parent, 'objects'), outage });
  const store = await folder.open({ objects, wal: { flushInterval: 1 } });
  const reasons: unknown[] = [];
  store.on('flush', ({ reason }) => reasons.push(reason));
  const producer = await attachProducer(await store.producer());
  const stream = await producer.stream('a');
  writeFileSync(outage, '');
  for (let count = 1; count <= 3; count += 1) {
    await stream.append('x');
    const { retries } = store.stats().flush!;
    await until('a further attempt', async () => store.stats().flush!.retries > retries);
  }
  assert.equal(store.stats().flush?.waiting, 1);
  rmSync(outage);
  await until('the flush of all records', async () => store.stats().flush?.records === 3);
  assert.deepEqual(reasons, ['age', 'age']);
  await producer.close();
});
