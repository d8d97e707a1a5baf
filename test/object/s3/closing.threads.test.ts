/** A request that nobody awaits must not keep the process of a closed store alive. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Sleep } from '../../../src/object/retry.ts';
import { S3ObjectStore } from './loaded-store.ts';
import { coded, collect } from '../../support/test-store.ts';
import { openGateway } from './gateway-fixture.ts';
import { impatient } from './s3-fixture.ts';

for (const moment of ['request', 'pause']) {
  test(`no pause outlasts a close during a ${moment}`, async (t) => {
    const gateway = await openGateway(t, { attempts: 6 });
    let outlasting = 0;
    const sleep: Sleep = async (_milliseconds, signal) => {
      await objects.close();
      if (signal?.aborted !== true) outlasting += 1;
    };
    const objects = new S3ObjectStore(gateway.options, { ...impatient, sleep });
    gateway.fault = () => {
      if (moment === 'request') void objects.close();
      return { status: 503 };
    };
    await assert.rejects(collect(objects.list()), coded('ERR_MILLRACE_CLOSED'));
    assert.equal(outlasting, 0);
  });
}

test('a last attempt that closing cuts off is no outage', async (t) => {
  const gateway = await openGateway(t, { attempts: 1 });
  const objects = new S3ObjectStore(gateway.options, impatient);
  gateway.fault = () => void objects.close();
  await assert.rejects(collect(objects.list()), coded('ERR_MILLRACE_CLOSED'));
});
