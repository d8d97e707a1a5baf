/** Whatever is at the other end of a URL, the command ends with a coded error that says what to do. */
import assert from 'node:assert/strict';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { test, type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.ts';
import { type Call, Client } from '../../../src/products/client/client.ts';
import { RemoteStore } from '../../../src/products/cli/remote/remote-store.ts';
import { serve } from '../../../src/server.ts';
import { served } from '../../server/server-fixture.ts';
import { atEnd } from '../../support/at-end.ts';
import { makeCertificate } from '../../support/certificates.ts';
import { ScriptedServer } from '../../support/scripted-server.ts';
import { StoreFolder } from '../../support/test-store.ts';
import { runCli } from '../cli-process.ts';
import { proxiedStream } from './remote-fixture.ts';
import { stagedOf } from '../../support/staged-records.ts';

const TOKEN = 'a-token-of-enough-length';

async function list(url: string, token: string = TOKEN, silenceMax?: number): Promise<void> {
  const client = new Client(url, token, silenceMax);
  try {
    await client.json<{ streams: unknown }>({ path: '/v1/streams' }, 'streams');
  } finally {
    client.close();
  }
}

async function listening(t: TestContext, server: Server, scheme: string = 'http'): Promise<string> {
  server.on('connection', (socket: Socket) => {
    socket.on('error', () => undefined);
    atEnd(t, () => socket.destroy());
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  atEnd(t, () => server.close());
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('a server that has stopped, or never answers, is unavailable', async (t) => {
  const { server } = await served(t);
  await server.close();
  await assert.rejects(list(server.url), { code: 'ERR_MILLRACE_UNAVAILABLE', message: /cannot connect.*ECONNREFUSED/ });
  const silent = await listening(t, createServer());
  await assert.rejects(list(silent, TOKEN, 50), { code: 'ERR_MILLRACE_UNAVAILABLE', message: /no answer for 0.05 s/ });
});

test('a connection is used again only while it is too fresh for a server to close it', async (t) => {
  let now = 0;
  t.mock.method(systemClock, 'monotonic', () => now);
  const ports: unknown[] = [];
  const server = createHttpServer((request, response) => {
    ports.push(request.socket.remotePort);
    response.writeHead(200, { 'content-type': 'application/json' }).end('{"streams":[]}');
  });
  const client = new Client(await listening(t, server), '');
  atEnd(t, () => client.close());
  for (now of [0, 100, 1_000]) await client.json<{ streams: unknown }>({ path: '/v1/streams' }, 'streams');
  assert.deepEqual([ports[1] === ports[0], ports[2] === ports[1]], [true, false]);
});

test('a missing, wrong or malformed token names the variable and not the token', async (t) => {
  const { server } = await served(t, { token: TOKEN });
  await list(server.url);
  for (const token of ['', 'wrong-secret']) {
    const message = /^(?!.*secret).*set MILLRACE_TOKEN/;
    await assert.rejects(list(server.url, token), { code: 'ERR_MILLRACE_UNAUTHORIZED', message });
  }
  await assert.rejects(list(server.url, 'secret\n'), { message: /^(?!.*secret)MILLRACE_TOKEN must/ });
});

test('other services are told from millrace, and redirects are not followed', async (t) => {
  const other = new ScriptedServer();
  const url = await other.listen();
  atEnd(t, () => other.close());
  const json = { 'content-type': 'application/json' };
  for (const [answer, code, message] of [
    [{ body: '<html>' }, 'REFUSED', /does not answer as a millrace server/],
    [{ headers: json, body: 'null' }, 'REFUSED', /does not answer as a millrace server/],
    [{ status: 404, headers: json, body: '{"code":"toString"}' }, 'REFUSED', /404 Not Found: check that it is the URL/],
    [{ status: 307, headers: { location: `${url}/moved?secret` } }, 'REFUSED', /moved" is not followed/],
    [{ status: 502 }, 'UNAVAILABLE', /502 Bad Gateway/],
  ] as const) {
    other.script(() => answer);
    await assert.rejects(list(url), { code: `ERR_MILLRACE_${code}`, message });
    assert.equal(other.received.length, 1);
  }
  const noHttp = await listening(
    t,
    createServer((socket) => socket.write('SSH-2.0-x\r\n')),
  );
  await assert.rejects(list(noHttp), { code: 'ERR_MILLRACE_REFUSED', message: /not HTTP/ });
});

test('a method or a parameter that the server lacks fails with its code and its words', async (t) => {
  const client = new Client((await served(t)).server.url, '');
  atEnd(t, () => client.close());
  const send = (call: Partial<Call>): Promise<unknown> =>
    client.json<{ streams: unknown }>({ path: '/v1/streams', ...call }, 'streams');
  const code = 'ERR_MILLRACE_BAD_REQUEST';
  await assert.rejects(send({ method: 'PATCH' }), { code, message: /PATCH/ });
  await assert.rejects(send({ query: { later: 'true' } }), { code, message: /query parameter .?later/ });
  await assert.rejects(send({ query: { limit: 0 } }), { message: /^query parameter limit must be/ });
});

test('more offset changes than a request holds apply none, and the error says what to do', async (t) => {
  const { local, remote } = await proxiedStream(t);
  await local.append('a');
  const set = Object.fromEntries(Array.from({ length: 600 }, (_, index) => [String(index).padEnd(255, 'x'), 0]));
  await assert.rejects(remote.changeOffsets({ set, delete: [] }), {
    code: 'ERR_MILLRACE_BAD_REQUEST',
    message: /nothing was changed: split --set and --delete over several commands/,
  });
  assert.deepEqual(await local.offsets(), []);
});

test('info shows no timestamps without records, and those of records that are not flushed', async (t) => {
  const site = await served(t);
  const { url } = site.server;
  const stream = await site.store.stream('s');
  assert.match((await runCli(['info', url, 's'])).stdout, /first timestamp +-\nlast timestamp +-\n/);
  await stream.append('a', { timestamp: Date.UTC(2026, 11, 1) });
  assert.match((await runCli(['info', url, 's'])).stdout, /(timestamp +2026-12-01.*\n.*){2}/);
});

test('https needs a certificate that is trusted', async (t) => {
  const certificate = await makeCertificate(new StoreFolder(t).parent, 'server');
  const secure = createTlsServer(certificate, (_request, response) => {
    response.writeHead(200, { 'content-type': 'application/json' }).end('{"streams":[]}');
  });
  const url = await listening(t, secure, 'https');
  await assert.rejects(list(url), { code: 'ERR_MILLRACE_REFUSED', message: /self-signed.*NODE_EXTRA_CA_CERTS/ });
  const plain = (await served(t)).server.url.replace('http', 'https');
  await assert.rejects(list(plain), { code: 'ERR_MILLRACE_REFUSED', message: /check that it serves https/ });
  process.env['NODE_EXTRA_CA_CERTS'] = certificate.certFile;
  const trusted = runCli(['ls', url]);
  delete process.env['NODE_EXTRA_CA_CERTS'];
  assert.deepEqual(await trusted, { code: 0, stdout: 'no streams\n', stderr: '' });
});

test('a read-only server refuses every change, and says where to go', async (t) => {
  const folder = new StoreFolder(t);
  const writer = await folder.open();
  await (await writer.stream('s')).append('a');
  await writer.close();
  const server = await serve(await folder.open({ readOnly: true }), { port: 0 });
  atEnd(t, () => server.close());
  const store = new RemoteStore(server.url);
  atEnd(t, () => store[Symbol.asyncDispose]());
  const stream = await store.findStream('s');
  assert.ok(stream !== undefined);
  for (const change of [
    () => store.stream('new', {}),
    () => stream.trim(1),
    () => stream.configure({ cleanup: 'compact' }),
    () => stream.changeOffsets({ set: { a: 0 }, delete: [] }),
    () => stream.appendOrThrow(stagedOf(['b'])),
  ]) {
    await assert.rejects(change, { code: 'ERR_MILLRACE_READ_ONLY', message: /server of the process that writes/ });
  }
});
