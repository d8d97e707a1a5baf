/** Proxies, tunnels and idle connections. Every address is on the loopback interface. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { type AddressInfo, connect, createServer as createRawServer, type Server, type Socket } from 'node:net';
import { test, type TestContext } from 'node:test';
import { inspect, promisify } from 'node:util';
import { environmentProxies, isExempt } from '../../../src/backends/s3/proxy-rules.ts';
import { s3 } from '../../../src/s3.ts';
import { atEnd } from '../../support/at-end.ts';
import { makeCertificate } from '../../support/certificates.ts';
import { hasProgram, until } from '../../support/child-processes.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { coded, openStore } from '../../support/test-store.ts';
import { openGateway } from './gateway-fixture.ts';

const AUTHORIZATION = `Basic ${btoa('me:hunter@2')}`;
const withPassword = (url = ''): string => url.replace('//', '//me:hunter%402@');

async function listen(t: TestContext, server: Server, scheme = 'http'): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  atEnd(t, () => void server.close());
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function relay(socket: Socket, address = ''): void {
  const onward = connect(Number(address.split(':').at(-1)), '127.0.0.1').on('error', () => socket.destroy());
  socket
    .on('error', () => onward.destroy())
    .pipe(onward)
    .pipe(socket);
}

test('the variables count only after an opt-in, and lower case comes first', () => {
  const [upper, lower] = ['http://127.0.0.1:1', 'http://127.0.0.1:2'];
  const env = { HTTP_PROXY: upper, http_proxy: lower, HTTPS_PROXY: 'socks5://127.0.0.1', no_proxy: '', NO_PROXY: 'a' };
  const [enabled, rules] = [
    { ...env, NODE_USE_ENV_PROXY: '1' },
    { http: lower, https: undefined, except: 'a' },
  ];
  assert.equal(environmentProxies(env), undefined);
  assert.equal(environmentProxies(enabled, false), undefined);
  assert.deepEqual(environmentProxies(enabled), rules);
  assert.deepEqual(environmentProxies(env, true), rules);
  assert.throws(
    () => environmentProxies({ ...enabled, http_proxy: 'http://' }),
    coded('ERR_MILLRACE_INVALID_ARGUMENT'),
  );
});

test('NO_PROXY matches as in Node', () => {
  const cases = [
    ['s3.a.test', ['*', 'x, S3.A.test', 's3.a.test:443', '.a.test', '.s3.a.test', '*.a.test'], true],
    ['s3.a.test', ['', 'a.test', 's3.a.test:80', '.3.a.test', '*.s3.a.test'], false],
    ['127.0.0.10', ['127.0.0.10', '127.0.0.9-127.0.1.1'], true],
    ['127.0.0.10', ['127.0.0.1', '127.0.0.1-127.0.0.9', '127.0.0.0/8'], false],
  ] as const;
  for (const [host, lists, expected] of cases) {
    for (const except of lists) assert.equal(isExempt({ except }, host, 443), expected, except);
  }
});

test('the option is checked, and its password is never shown', () => {
  const component = s3({ bucket: 'bucket', proxy: withPassword('http://127.0.0.1') });
  assert.doesNotMatch(inspect(component) + JSON.stringify(component), /hunter/);
  assert.throws(() => s3({ bucket: 'bucket', proxy: withPassword('ftp://127.0.0.1') }), {
    message: /^(?!.*hunter).*proxy must/,
  });
});

test('all threads take the proxy of the option or the environment, unless it is turned off', async (t) => {
  const [direct, proxy] = [await openGateway(t), await openGateway(t)];
  const url = withPassword(proxy.options.endpoint);
  const { env } = process;
  process.env = { NODE_USE_ENV_PROXY: '1', HTTP_PROXY: url };
  const [byVariable, off] = [s3(direct.options), s3({ ...direct.options, proxy: false })];
  process.env['NO_PROXY'] = '127.0.0.1';
  const [byOption, exempt] = [s3({ ...direct.options, prefix: 'p/', proxy: url }), s3(direct.options)];
  process.env = env;
  for (const objects of [byVariable, byOption]) {
    const store = await openStore(t, { wal: false, objects, diskless: { interval: 1 } });
    await (await store.stream('s')).append('a');
    await store.close();
  }
  assert.equal(direct.server.received.length, 0);
  for (const request of proxy.server.received.splice(0)) {
    assert.ok(request.url.startsWith(`${direct.options.endpoint}/bucket`));
    assert.equal(request.headers['proxy-authorization'], AUTHORIZATION);
  }
  for (const component of [off, exempt]) {
    const objects = await component.open();
    await objects.size('k').finally(() => objects.close());
  }
  assert.equal(proxy.server.received.length, 0);
});

const CLIENT = `
  import { s3 } from ${JSON.stringify(new URL('../../../src/s3.ts', import.meta.url))};
  // As on a busy machine, a server has the time to answer before the request gets its socket.
  const tls = process.getBuiltinModule('node:tls');
  const { connect } = tls;
  tls.connect = (...given) => [connect(...given), Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)][0];
  process.getBuiltinModule('node:module').syncBuiltinESMExports();
  const credentials = { accessKeyId: 'dummy-id', secretAccessKey: 'dummy-secret' };
  for (const [endpoint, proxy] of JSON.parse(process.argv[1])) {
    const store = await s3({ bucket: 'bucket', endpoint, proxy, credentials }).open();
    const writer = await store.create('k');
    await writer.write(new Uint8Array(1_000_000));
    console.log(await writer.commit().then(String, ({ code }) => code));
    await store.close();
  }`;
const skip = !hasProgram('openssl') && 'openssl is not installed';

test('TLS goes through one tunnel, which checks the certificate and carries no proxy password', { skip }, async (t) => {
  const directory = temporaryDirectory();
  atEnd(t, () => directory.remove());
  const trusted = await makeCertificate(directory.path, 'trusted', 'IP:127.0.0.1');
  const answer: RequestListener = (request, response) => {
    assert.equal(request.headers['proxy-authorization'], undefined);
    const length = request.method === 'HEAD' ? 1_000_000 : 0;
    request.resume().on('end', () => response.setHeader('content-length', length).end());
  };
  const tunnels: unknown[] = [];
  const tunnel = ({ url, headers }: IncomingMessage, socket: Socket): void => {
    tunnels.push(headers['proxy-authorization']);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    relay(socket, url);
  };
  const good = await listen(t, createSecureServer(trusted, answer), 'https');
  const bad = await listen(t, createSecureServer(await makeCertificate(directory.path, 'stranger'), answer), 'https');
  const plain = await listen(t, createServer().on('connect', tunnel));
  const secure = await listen(t, createSecureServer(trusted).on('connect', tunnel), 'https');
  const routes = JSON.stringify([
    [good, withPassword(plain)],
    [good, secure],
    [bad, plain],
  ]);
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: trusted.certFile };
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', CLIENT, routes], {
    env,
  });
  assert.equal(stdout, '1000000\n1000000\nERR_MILLRACE_REFUSED\n');
  assert.deepEqual(tunnels, [AUTHORIZATION, undefined, undefined]);
});

test('a proxy that refuses, fails or stays silent gives a coded error and keeps no connection', async (t) => {
  const outage = coded('ERR_MILLRACE_UNAVAILABLE');
  for (const [status, error] of [
    [407, coded('ERR_MILLRACE_REFUSED', 'proxy')],
    [404, outage],
    [0, outage],
  ] as const) {
    const closed: Promise<unknown>[] = [];
    const server = createRawServer((socket) => {
      closed.push(once(socket, 'close'));
      socket.on('data', () => status === 0 || socket.write(`HTTP/1.1 ${status} No\r\n\r\n`));
    });
    const proxy = await listen(t, server);
    const endpoint = proxy.replace('http', 'https');
    const { objects } = await openGateway(t, { proxy, endpoint, requestTimeout: status === 0 ? 200 : 30_000 });
    await assert.rejects(objects.read('k', 0, 1), error);
    await Promise.all(closed);
  }
});

test('errors name the proxy without its password, and give advice about it', async (t) => {
  const refusing = (status: number): Promise<string> =>
    listen(
      t,
      createServer((_, response) => response.writeHead(status).end()),
    );
  for (const [url, advice] of [
    [
      await listen(
        t,
        createServer(({ socket }) => socket.destroy()),
      ),
      'ECONNRESET',
    ],
    [await refusing(403), "the proxy's user"],
    [await refusing(407), "the proxy's user"],
    [(await refusing(403)).replace('http', 'https'), 'http:// URL for a proxy'],
  ]) {
    const { objects } = await openGateway(t, { proxy: withPassword(url) });
    await assert.rejects(objects.read('k', 0, 1), new RegExp(`through the proxy ${url} failed: .*${advice}`));
  }
  assert.throws(() => s3({ bucket: 'bucket', proxy: new URL('http://127.0.0.1') as never }), /must be a string/);
});

test('an idle worker lets go of a connection that the server has ended', async (t) => {
  const { options } = await openGateway(t);
  const sockets: Socket[] = [];
  const endpoint = await listen(
    t,
    createRawServer((socket) => {
      sockets.push(socket);
      relay(socket, options.endpoint);
    }),
  );
  const store = await openStore(t, { wal: false, objects: s3({ ...options, endpoint }), compaction: false });
  const failures: unknown[] = [];
  store.on('flushFailed', (error) => failures.push(error));
  const stream = await store.stream('s');
  let threads = 0;
  const count = (): number => (threads += 1);
  await stream.append('first');
  process.on('worker', count);
  atEnd(t, () => void process.off('worker', count));
  const ended = sockets.map((socket) => socket.end());
  await until('the clients to close too', async () => ended.every(({ closed }) => closed));
  await stream.append('second');
  // A worker that had slept through it would have closed its connection only by ending.
  assert.deepEqual([failures, threads], [[], 0]);
});
