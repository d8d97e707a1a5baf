import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { logLines } from '../../bench/peers/logs/lines.ts';
import { findIn, unpack } from '../deletion/stored-bytes.ts';
import { collect, StoreFolder } from '../support/test-store.ts';
import { type Service, startExample } from './service.ts';

interface Line {
  readonly time: number;
  readonly level: number;
  readonly tenant: string;
  readonly reqId: string;
  readonly req?: { readonly method: string };
  readonly res?: { readonly statusCode: number };
  readonly err?: { readonly message: string };
}

const DAY = 86_400_000;
const NOW = Date.now();
const TEXTS = [...logLines(3_000, NOW - 20 * DAY, NOW)].map(({ text }) => text);
const NEWEST_FIRST = TEXTS.map((text) => JSON.parse(text) as Line).reverse();

async function fill(service: Service): Promise<void> {
  for (let at = 0; at < TEXTS.length; at += 500) {
    const answer = await service.ask('/logs', TEXTS.slice(at, at + 500).join('\n'));
    assert.deepEqual(answer, { status: 200, lines: [{ records: 500 }] });
  }
}

const lineOf = (tenant: string, more: object = {}): string => JSON.stringify({ time: NOW, tenant, ...more });

test('the log service finds its lines after a kill, also those of one tenant whose name begins others', async (t) => {
  const { dir } = new StoreFolder(t);
  const killed = await startExample(t, 'logs', dir);
  await fill(killed);
  await killed.end('SIGKILL');
  const service = await startExample(t, 'logs', dir);
  const { reqId } = NEWEST_FIRST[1_000]!;
  const until = new Date(NOW - DAY);
  for (const [path, matches, limit = 100] of [
    [`?reqId=${reqId}`, (line) => line.reqId === reqId],
    ['?level=40&limit=7', (line) => line.level >= 40, 7],
    ['?res.statusCode=500', (line) => line.res?.statusCode === 500],
    ['?contains=ETIMEDOUT', (line) => /ETIMEDOUT/.test(line.err?.message ?? '')],
    [`?until=${until.toISOString()}`, (line) => line.time < until.getTime()],
    ['/t1?limit=1000', (line) => line.tenant === 't1', 1_000],
    [
      '/t0?since=30d&req.method=PUT&req.method=DELETE',
      (line) => line.tenant === 't0' && /PUT|DEL/.test(line.req?.method ?? ''),
    ],
  ] as [string, (line: Line) => boolean, number?][]) {
    const lines = NEWEST_FIRST.filter(matches).slice(0, limit);
    assert.ok(lines.length > 0, path);
    assert.deepEqual(await service.ask(`/logs${path}`), { status: 200, lines }, path);
  }
  assert.deepEqual(await service.ask('/logs/nobody'), { status: 200, lines: [] });
});

test('the log service refuses bad requests, and stores nothing of a body with a bad line', async (t) => {
  const service = await startExample(t, 'logs', new StoreFolder(t).dir);
  const manyTenants = Array.from({ length: 1_001 }, (_, index) => lineOf(`new-${index}`)).join('\n');
  for (const [status, message, path, body] of [
    [400, /line 2.*tenant/, '/logs', `${lineOf('ann')}\n{"time":${NOW}}`],
    [400, /line 2.*time/, '/logs', `${lineOf('ann')}\n{"tenant":"ann"}`],
    [400, /line 1/, '/logs', 'plain text'],
    [400, /1,?000/, '/logs', manyTenants],
    [400, /since/, '/logs?since=recently'],
    [400, /limit/, '/logs/self?limit=all'],
    [400, /level/, '/logs/self/tail?level=error'],
    [400, /malformed/, '/logs/%'],
    [404, /no lines/, '/logs/ann/tail'],
    [404, /use \/logs/, '/'],
    [405, /POST \/logs/, '/logs/ann', lineOf('ann')],
  ] as const) {
    const answer = await service.ask(path, body);
    assert.equal(answer.status, status, `${path} ${body?.slice(0, 80)}`);
    assert.match(JSON.stringify(answer.lines), message);
  }
  assert.deepEqual((await service.ask('/logs?tenant=ann')).lines, []);
});

test('the log service tails a tenant, and has stored its own last line when it has stopped', async (t) => {
  const folder = new StoreFolder(t);
  const service = await startExample(t, 'logs', folder.dir);
  await service.ask('/logs', lineOf('ann', { level: 50, msg: 'old' }));
  const tail = await fetch(`${service.url}/logs/ann/tail?level=50&limit=2`);
  const endless = await fetch(`${service.url}/logs/ann/tail`);
  const lines = createInterface(Readable.fromWeb(tail.body!))[Symbol.asyncIterator]();
  for (const msg of ['first', 'second']) {
    const wanted = lineOf('ann', { level: 60, msg });
    await service.ask('/logs', [lineOf('ann', { level: 30 }), wanted, lineOf('anna', { level: 50 })].join('\n'));
    assert.equal((await lines.next()).value, wanted);
  }
  assert.equal((await lines.next()).done, true);
  assert.deepEqual(await service.end('SIGTERM'), [[0, null], '']);
  await assert.rejects(endless.text());
  const own = await (await folder.open({ readOnly: true })).stream('logs.self');
  const messages = (await collect(own.json<{ msg: string }>().read())).map(({ value }) => value?.msg);
  assert.deepEqual(messages, ['started', 'stopped']);
});

test('the log service erases a tenant from every file, and keeps lines for 30 days', async (t) => {
  const { dir } = new StoreFolder(t);
  const service = await startExample(t, 'logs', dir);
  const storedUsers = (): string[] => {
    const entries = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    const paths = entries.map(({ parentPath, name }) => join(parentPath, name));
    const files = paths.map((path) => unpack(path, readFileSync(path)));
    return [...findIn(files, /"u[12]-0"/g).keys()].sort();
  };
  await fill(service);
  await service.ask('/logs', `${lineOf('old', { time: NOW - 40 * DAY })}\n${lineOf('kept', { time: NOW - 29 * DAY })}`);
  assert.deepEqual(storedUsers(), ['"u1-0"', '"u2-0"']);
  assert.deepEqual(await service.ask('/logs/t1', undefined, 'DELETE'), { status: 200, lines: [{ erased: 't1' }] });
  assert.deepEqual(storedUsers(), ['"u2-0"']);
  const countOf = async (tenant: string) => (await service.ask(`/logs?tenant=${tenant}`)).lines.length;
  assert.deepEqual(await Promise.all(['t1', 'old', 'kept', 't2'].map(countOf)), [0, 0, 1, 100]);
});
