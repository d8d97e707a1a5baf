/** Copies of a directory whose objects are in a bucket. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { after, before, suite, test } from 'node:test';
import { s3 } from '../../src/s3/index.ts';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { BUCKET, freshOptions } from '../object/s3/s3-fixture.ts';
import { type S3Server, startCeph, whyNoCeph } from '../support/ceph-server.ts';
import { assertNotOwner, assertWhole, deleteAll, fill, owns, Site } from './ownership/ownership-site.ts';

suite('the owner of a bucket prefix', { skip: whyNoCeph() ?? false }, () => {
  let server: S3Server;
  before(async () => {
    server = await startCeph();
    await server.createBucket(BUCKET);
  });
  after(() => server.stop());

  for (const hasClaims of [true, false]) {
    test(`${hasClaims ? 'with' : 'without'} claims, a copy deletes only its own until it takes over`, async (t) => {
      const site = new Site(t, systemEnvironment);
      const objects = s3(freshOptions(server));
      const bucket = await objects.open();
      t.after(() => bucket.close());
      /** Without the copy's note of what it has written. */
      const keys = async (prefix: string): Promise<string[]> => {
        const found: string[] = [];
        for await (const { key } of bucket.list(prefix)) if (!key.includes('/written-')) found.push(key);
        return found;
      };
      await fill(site.open({ objects }));
      if (!hasClaims) {
        rmSync(site.path('OWNER'));
        await bucket.delete(await keys('owners/'));
      }
      const [dir, untouched] = [site.copy(), await keys('')];
      await assertNotOwner(site.open({ objects, dir }));
      await deleteAll(site.open({ objects, dir }));
      assert.deepEqual(await keys(''), untouched);
      assert.equal(await owns(site.open({ objects })), hasClaims);
      await assertWhole(site.open({ objects, readOnly: true }));
      assert.ok(await owns(site.open({ objects, dir, takeOver: true })));
      assert.deepEqual(await keys('segments/'), []);
    });
  }
});
