import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { DirectoryObjectStore } from '../../../src/object/directory-object-store.ts';
import type { ObjectEntry } from '../../../src/object/object-store.ts';
import { s3 } from '../../../src/s3.ts';
import { openGateway } from '../../object/s3/gateway-fixture.ts';
import { until } from '../../support/child-processes.ts';
import { SINGLE_THREAD } from '../../support/single-thread.ts';
import { assertWhole, fill, Site } from './ownership-site.ts';

for (const kind of ['bucket', 'directory']) {
  test(`only a new store warns of another store's segments in its ${kind}`, async (t) => {
    const objects = kind === 'bucket' ? { objects: s3((await openGateway(t)).options) } : {};
    const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
    const warnings = (): string[] =>
      mock.calls.map((call) => JSON.stringify(call.arguments)).filter((text) => text.includes('FOREIGN_SEGMENTS'));
    const site = new Site(t);
    await fill(site.open(objects));
    assert.deepEqual(warnings(), []);
    const second = { ...objects, dir: site.beside('second') };
    const store = await site.open(second);
    await until('the warning', async () => warnings().length > 0);
    await fill(Promise.resolve(store));
    for (const options of [objects, second]) await assertWhole(site.open(options));
    assert.equal(warnings().length, 1);
    assert.match(warnings().join(), /another store's segments, such as segments\//);
  });
}

test('open and close do not wait for the listing, which still tells own segments from foreign ones', async (t) => {
  const foreign = 'segments/0000000000000009-000000000000.seg';
  // A bounded wait would never end.
  const site = new Site(t, { ...SINGLE_THREAD, timers: { ...SINGLE_THREAD.timers, after: () => () => undefined } });
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  const events = new EventEmitter();
  async function* lateListing(): AsyncGenerator<ObjectEntry> {
    await once(events, 'closed');
    for (const key of [...site.segments(), foreign]) yield { key, bytes: 4096, modifiedAt: 0 };
  }
  t.mock.method(DirectoryObjectStore.prototype, 'list', lateListing, { times: 1 });
  await fill(site.open());
  events.emit('closed');
  await until('the warning', async () => mock.callCount() > 0);
  assert.ok(String(mock.calls[0]?.arguments[0]).includes(foreign));
});

test('a listing that hangs is given up, so that it does not keep the process alive', async (t) => {
  const waits: (() => void)[] = [];
  const after = (_delay: number, end: () => void) => (waits.push(end), () => undefined);
  const site = new Site(t, { ...SINGLE_THREAD, timers: { ...SINGLE_THREAD.timers, after } });
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const asked = once(server, 'request');
  await site.open({ objects: s3({ ...(await openGateway(t)).options, endpoint, requestTimeout: 600_000 }) });
  const [{ socket }] = (await asked) as [IncomingMessage];
  server.on('request', (_request, response) => response.writeHead(403).end());
  assert.notEqual(waits.length, 0);
  for (const end of waits.splice(0)) end();
  await until('the end of the connection', async () => socket.destroyed);
});
