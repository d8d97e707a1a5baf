/** When a test opens and closes its connections, as a server sees it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { test, type TestContext } from 'node:test';
import { ConnectionPool } from '../../../src/products/load/connection-pool.ts';
import { load } from '../../../src/products/load/index.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { coded } from '../../support/test-store.ts';

/** With a threshold on speed, the outcome does not depend on how busy the machine is. */
const SHORT = { rate: 4, seconds: 1, warmUp: 0, batch: 1, followers: 0, thresholds: ['rate>0'] };

/** By default, it is like a proxy that has no route for pings. */
async function watched(
  t: TestContext,
  ping = (response: ServerResponse): unknown => response.writeHead(404).end('no'),
) {
  const requests = new Map<Socket, number>();
  const atAppends = new Set<string>();
  let followers = 0;
  const server = createServer((request, response) => {
    const { socket, method, url } = request.resume();
    requests.set(socket, (requests.get(socket) ?? 0) + 1);
    const open = [...requests.keys()].filter(({ destroyed }) => !destroyed);
    if (method === 'POST') atAppends.add(`${open.length} connections, ${followers} followers`);
    const subscribe = () => {
      followers += 1;
      response.setHeader('content-type', 'text/event-stream').write('retry: 2000\n\n');
    };
    if (url === '/healthz') ping(response);
    else if (url!.includes('/follow')) setTimeout(subscribe, 200);
    else if (method === 'DELETE') response.writeHead(204).end();
    else
      response
        .setHeader('content-type', 'application/json')
        .end('{"feeds":[],"config":{},"records":1,"durableOffset":0}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  atEnd(t, () => server.close());
  return { server, requests, atAppends, target: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

test('all connections and followers are answered before the first record, and closed in the end', async (t) => {
  const cases = [
    [{}, 11],
    [{ threads: 2, streams: 2 }, 11],
    [{ publishers: true, producers: 3 }, 6],
  ] as const;
  for (const [cast, count] of cases) {
    const { target, requests, atAppends } = await watched(t);
    await load({ ...SHORT, ...cast, target, connections: 8, followers: 2 });
    assert.deepEqual([...atAppends], [`${count} connections, 2 followers`]);
    await until('the closing', async () => [...requests.keys()].every(({ destroyed }) => destroyed));
  }
});

test('a search keeps its connections from trial to trial', async (t) => {
  const { target, requests } = await watched(t);
  await load({ ...SHORT, target, connections: 8, findMax: true, thresholds: ['p50<1us'], remove: true });
  // A trial may end while it asks for statistics, which closes that connection.
  assert.ok([...requests.values()].filter((count) => count >= 3).length >= 7);
  assert.ok(requests.size < 2 * 9, String(requests.size));
});

test('idle connections are pinged, and not replaced', async (t) => {
  const { target, requests } = await watched(t);
  const pool = new ConnectionPool({ url: target, token: '' });
  atEnd(t, () => pool.close());
  await pool.open(4, new AbortController().signal);
  await until('four pings each', async () => requests.size > 4 || [...requests.values()].every((count) => count > 3));
  assert.equal(requests.size, 4);
});

test('a server that keeps no connection is told from one that keeps them briefly', async (t) => {
  for (const [headers, isKept] of [
    [{ connection: 'close' }, false],
    [{ 'keep-alive': 'timeout=0' }, false],
    [{ 'keep-alive': 'timeout=1' }, true],
  ] as const) {
    const { target, requests } = await watched(t, (response) => response.writeHead(200, headers).end());
    const pool = new ConnectionPool({ url: target, token: '' });
    atEnd(t, () => pool.close());
    assert.equal((await pool.open(1, new AbortController().signal)) === undefined, isKept);
    if (isKept) await until('a reuse', async () => [...requests.values()].some((count) => count > 1));
  }
});

test('a server that limits its connections is tested with a warning', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  for (const threads of [0, 2]) {
    const { server, target } = await watched(t);
    // Just enough for the follower, the statistics and the first thread.
    server.maxConnections = 34;
    assert.equal((await load({ ...SHORT, target, threads, streams: 2, followers: 1 })).outcome, 'passed');
    assert.match(String(mock.calls[0]?.arguments[0]), /not all 66 connections stayed open.*lower connections/);
    mock.resetCalls();
  }
});

test('connections that get no answer hold up neither the test nor its signal', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  const stop = new AbortController();
  const { target } = await watched(t, () => stop.abort());
  await assert.rejects(load({ ...SHORT, target, signal: stop.signal }), coded('ERR_MILLRACE_ABORTED'));
  assert.equal((await load({ ...SHORT, target })).outcome, 'passed');
  assert.match(String(mock.calls[0]?.arguments[0]), /no answer for 5 s/);
});
