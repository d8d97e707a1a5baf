import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, renameSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { open } from '../../../src/index.ts';
import { s3 } from '../../../src/s3.ts';
import { openGateway } from '../../object/s3/gateway-fixture.ts';
import { sharedStores } from '../../support/shared-stores.ts';
import { steered } from '../../support/steered-object-store.ts';
import { coded } from '../../support/test-store.ts';
import { assertWhole, fill, filled, Site } from './ownership-site.ts';

const OCCUPIED = coded('ERR_MILLRACE_NOT_OWNER', "another store's segments, such as segments/", 'location of its own');

for (const kind of ['bucket', 'directory', 'custom object store', 'diskless store']) {
  test(`a lost directory does not start empty beside the segments of its ${kind}`, async (t) => {
    const site = new Site(t);
    const options = {
      ...(kind === 'bucket' && { objects: s3((await openGateway(t)).options) }),
      ...(kind === 'custom object store' && { objects: steered(site.objects) }),
      ...(kind === 'diskless store' && { wal: false as const, diskless: { interval: 1 } }),
    };
    await fill(site.open(options));
    renameSync(site.dir, site.beside('unmounted'));
    await assert.rejects(site.open(options), OCCUPIED);
    assert.equal(existsSync(site.dir), false);
    renameSync(site.beside('unmounted'), site.dir);
    await assertWhole(site.open(options));
  });
}

test('a temporary store, and one that was there before the segments, open beside them', async (t) => {
  const site = new Site(t);
  const early = { dir: site.beside('early') };
  await (await site.open(early)).close();
  await fill(site.open());
  await fill(site.open(early));
  await fill(open({ temporary: true, objects: site.objects }));
  for (const options of [{}, early]) await assertWhole(site.open(options));
});

test('an empty coordinator is refused beside segments, and changes nothing there', async (t) => {
  const site = await filled(t);
  const before = site.files();
  await assert.rejects(open({ ...(await sharedStores()).options, objects: site.objects }), OCCUPIED);
  assert.deepEqual(site.files(), before);
});

test('an outage keeps out only a new store, and one that may not list opens', async (t) => {
  let status = 503;
  const server = createServer((_request, response) => {
    response.writeHead(status).end(`<Error><Code>${status === 403 ? 'AccessDenied' : 'SlowDown'}</Code></Error>`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const credentials = { accessKeyId: 'dummy', secretAccessKey: 'dummy' };
  const options = { objects: s3({ bucket: 'bucket', endpoint, credentials, attempts: 1 }) };
  const site = new Site(t);
  await assert.rejects(site.open(options), coded('ERR_MILLRACE_UNAVAILABLE'));
  status = 403;
  await (await site.open(options)).close();
  status = 503;
  const store = await site.open(options);
  assert.deepEqual(await store.streams(), []);
  await store.close();
});
