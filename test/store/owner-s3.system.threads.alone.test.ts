/** Copies of a directory whose objects are in a bucket. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { after, before, suite, test } from 'node:test';
import { s3 } from '../../src/s3.ts';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { putOnce } from '../../src/store/ownership/claim-objects.ts';
import { filesBelow } from '../golden/fixtures.ts';
import { collect } from '../support/test-store.ts';
import { backups, verifyBackup } from '../../src/index.ts';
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

  test('segments that were moved to it are erased by their store, and not by a copy', async (t) => {
    const site = new Site(t, systemEnvironment);
    const objects = s3(freshOptions(server));
    const bucket = await objects.open();
    t.after(() => bucket.close());
    await fill(site.openPlain());
    for (const key of filesBelow(site.path('objects')))
      await putOnce(bucket, key, readFileSync(site.path(`objects/${key}`)));
    rmSync(site.path('objects'), { recursive: true });
    await assertNotOwner(site.open({ objects, dir: site.copy() }));
    await deleteAll(site.open({ objects }));
    assert.deepEqual(await collect(bucket.list('segments/')), []);
  });

  test('an older copy spares the newer backups in it', async (t) => {
    t.mock.method(process, 'emitWarning', () => undefined);
    const site = new Site(t);
    const target = s3(freshOptions(server));
    await fill(site.openPlain());
    const older = site.copy();
    for (const dir of [site.dir, older, older]) {
      await fill(site.openPlain({ dir }));
      await (await site.openPlain({ dir, readOnly: true })).backup(target, { keep: 1 });
    }
    const listed = (await backups(target)).map(({ backup, spared }) => `${backup} ${spared === true}`);
    assert.deepEqual(listed, ['1 true', '3 false']);
    assert.deepEqual((await verifyBackup(target, { backup: 1 })).problems, []);
  });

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
