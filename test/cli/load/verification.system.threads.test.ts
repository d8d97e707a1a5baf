/** `--verify` against a server that breaks its promises, and against a real one that is killed. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { load, type LoadResult } from '../../../src/products/load/index.ts';
import { Ledger } from '../../../src/products/load/ledger.ts';
import type { Call } from '../../../src/products/load/makers.ts';
import type { Stored } from '../../../src/products/load/targets.ts';
import { Verifier } from '../../../src/products/load/verification.ts';
import { atEnd } from '../../support/at-end.ts';
import { ScriptedServer } from '../../support/scripted-server.ts';
import { StoreFolder } from '../../support/test-store.ts';
import { nextLines, runCli, startCli } from '../cli-process.ts';

/** It acknowledges every line, and applies `fault` to them before the first read. */
async function faultyServer(t: TestContext, fault: (values: string[]) => unknown, readStatus = 200) {
  const server = new ScriptedServer();
  const values: string[] = [];
  const json = (body: object) => ({ headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
  server.script(({ method, url, body }) => {
    if (url === '/v1/feeds') return json({ feeds: [] });
    if (method === 'PUT') return json({ config: {} });
    if (method === 'POST') {
      const lines = String(body).split('\n').slice(0, -1);
      const records = lines.length;
      return json({ records, ranges: [{ firstOffset: values.push(...lines) - records, records }] });
    }
    const from = /records\?from=(\d+)/.exec(url)?.[1];
    if (from === undefined) return { status: 404 };
    if (from === '0') fault(values);
    const lines = values.map((value, offset) => `${JSON.stringify({ offset, timestamp: 1, key: null, value })}\n`);
    const page = lines.slice(Number(from), Number(from) + 64).join('');
    return { status: readStatus, headers: { 'content-type': 'application/x-ndjson' }, body: page };
  });
  atEnd(t, () => server.close());
  return server.listen();
}

/** With a threshold on speed, the outcome does not depend on how busy the machine is. */
const SHORT = { rate: 200, seconds: 1, warmUp: 0, followers: 0, verify: true, thresholds: ['rate>=0'] };

test('each kind of fault is found, and taken for no other', async (t) => {
  const cases: [(values: string[]) => unknown, number[]][] = [
    [() => undefined, [0, 0, 0]],
    [(values) => values.splice(50, 3), [3, 0, 0]],
    [(values) => values.pop(), [1, 0, 0]],
    [(values) => values.splice(0), [200, 0, 0]],
    [(values) => values.splice(90, 0, values[7]!, values[8]!), [0, 2, 0]],
    [(values) => values.splice(64, 0, ...values.splice(63, 1)), [0, 0, 1]],
    [(values) => values.unshift(values.pop()!), [0, 0, 1]],
    [(values) => (values[5] = values[4]!), [1, 1, 0]],
    [(values) => (values[5] = 'x'), [1, 0, 0]],
  ];
  const runs = cases.map(async ([fault, expected], index) => {
    const { verification, outcome } = await load({ ...SHORT, target: await faultyServer(t, fault) });
    const { acknowledged, lost, repeated, outOfOrder } = verification!;
    assert.deepEqual([acknowledged, lost, repeated, outOfOrder], [200, ...expected], String(fault));
    assert.equal(outcome, index === 0 ? 'passed' : 'failed');
  });
  await Promise.all(runs);
});

test('a fault exits with 1 even beside a missed threshold, and is in the text and the report', async (t) => {
  const report = join(new StoreFolder(t).parent, 'load.html');
  const flags = '--rate 200 --seconds 1 --warm-up 0 --followers 0 --connections 1 --verify --threshold rate>1M';
  const url = await faultyServer(t, (values) => values.splice(9, 1));
  const { code, stdout } = await runCli(['load', url, ...flags.split(' '), '--report', report]);
  assert.equal(code, 1);
  assert.match(stdout, /Verification: 1 lost, 0 repeated and 0 out of order[^]*\nlost +load-\w+-00000 +9\n/);
  assert.match(readFileSync(report, 'utf8'), /"missed">The test failed: see the verification[^]*"missed">1 lost/);
});

test('an answer that counts too few records acknowledges none', async (t) => {
  const server = new ScriptedServer();
  server.script(() => ({
    headers: { 'content-type': 'application/json' },
    body: '{"feeds":[],"config":{},"records":0}',
  }));
  atEnd(t, () => server.close());
  const { failed } = await load({ ...SHORT, verify: false, target: await server.listen() });
  assert.deepEqual(failed, { ERR_MILLRACE_REFUSED: 200 });
});

test('own records are not verified in streams that an earlier test left compacted', async (t) => {
  const options = { ...SHORT, rate: 1, target: new StoreFolder(t).dir };
  await load({ ...options, keys: 5 });
  await assert.rejects(load({ ...options, record: String }), /verify needs another directory/);
});

test('records that cannot be read back fail the test, which keeps its figures', async (t) => {
  const result = await load({ ...SHORT, target: await faultyServer(t, () => undefined, 403) });
  assert.deepEqual([result.outcome, result.acknowledged], ['failed', 200]);
  assert.match(result.verification!.error!, /403/);
});

test('the acknowledged offsets decide the order, and only a later record of its key excuses a missing one', async () => {
  let overlap = true;
  const check = async (keys: number, answers: Stored[], ...streams: number[][]) => {
    const ledger = new Ledger(6, { streams: streams.length, threads: 0 });
    const calls: Promise<unknown>[] = [];
    for (const [at, stored] of answers.entries()) {
      calls.push(ledger.watching(0, async () => stored)({ firstId: 2 * at, length: 2 } as Call));
      if (!overlap) await calls[at];
    }
    await Promise.all(calls);
    const readers = streams.map((ids) => ({
      name: 's',
      async *read() {
        yield { ids, offsets: [...ids.keys()], nextOffset: ids.length };
      },
    }));
    const found = await new Verifier(ledger, readers, { keys, threads: 0 }).verify(new AbortController().signal);
    return (['lost', 'repeated', 'outOfOrder', 'unacknowledged', 'compacted'] as const).map((name) => found[name]);
  };
  const split = [0, 3].map((firstOffset) => ({ firstOffset, records: 1 }));
  assert.deepEqual(await check(0, [2, 0], [2, 3, 0, 1]), [0, 0, 0, 0, 0]);
  assert.deepEqual(await check(0, [2, 0], [0, 1, 2, 3]), [0, 0, 1, 0, 0]);
  assert.deepEqual(await check(0, [0], [1, 0]), [0, 0, 1, 0, 0]);
  assert.deepEqual(await check(0, [split, 1], [0, 2, 3, 1]), [0, 0, 0, 0, 0]);
  assert.deepEqual(await check(0, [0, []], [0, 1, 2, 4, 4]), [1, 1, 0, 1, 0]);
  assert.deepEqual(await check(0, [0], [0], [1]), [1, 0, 0, 1, 0]);
  assert.deepEqual(await check(2, [0, 2], [1, 2]), [1, 0, 0, 0, 1]);
  assert.deepEqual(await check(2, [2], [4, 5]), [2, 0, 0, 2, 0]);
  assert.deepEqual(await check(2, [0], [1, 4]), [0, 0, 0, 1, 1]);
  // A request that is sent after an acknowledgement comes later, whatever the answers say.
  overlap = false;
  assert.deepEqual(await check(0, [2, 0], [2, 3, 0, 1]), [0, 0, 1, 0, 0]);
  assert.deepEqual(await check(0, [[], []], [2, 3, 0, 1]), [0, 0, 1, 0, 0]);
});

test('a server that is killed and restarted loses nothing, and publishers get every record through', async (t) => {
  const { dir } = new StoreFolder(t);
  const start = async (port: string) => {
    const child = startCli('serve', dir, '--port', port, '--json');
    atEnd(t, () => child.kill('SIGKILL'));
    return { child, ...(JSON.parse((await nextLines(child, 1))[0]!) as { url: string }) };
  };
  const { child, url } = await start('0');
  const restarted = once(child, 'exit').then(() => start(new URL(url).port));
  const begun = new Set<boolean>();
  const run = (publishers: boolean): Promise<LoadResult> =>
    load({
      ...{ target: url, rate: 1_000, seconds: 5, warmUp: 0, size: 100, streams: 2, verify: true, publishers },
      // The restart delays records by more than the verdict allows.
      thresholds: ['rate>0'],
      progress: ({ acknowledged }) => acknowledged > 0 && begun.add(publishers).size === 2 && child.kill('SIGKILL'),
    });
  const [plain, published] = await Promise.all([run(false), run(true), restarted]);
  assert.ok(plain.failed['ERR_MILLRACE_UNAVAILABLE']! > 0);
  assert.deepEqual([plain.verification!.ok, plain.verification!.acknowledged], [true, plain.acknowledged]);
  assert.deepEqual([published.outcome, published.verification!.read], ['passed', 5_000]);
  assert.deepEqual([plain.outcome, plain.followersCaughtUp, published.followersCaughtUp], ['failed', 1, 1]);
});
