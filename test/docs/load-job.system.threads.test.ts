/** The CI job of the guide to load tests passes for its service, and fails if that is slow, stuck, dead or throws. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test, type TestContext } from 'node:test';
import type { LoadResult } from '../../src/products/load/index.ts';
import { StoreFolder } from '../support/test-store.ts';
import { fileNameOf, pageAt, ROOT } from './snippets.ts';

const GUIDE = 'docs/guides/load-testing.md';
const SERVICE = pageAt(GUIDE).snippets.find(({ code }) => fileNameOf(code) === 'service.mjs')!.code;
/** The job's step with a shorter load, whose rate a busy machine need not reach. */
const STEP = /- run: \|\n(.*?)\n +- if:/s
  .exec(readFileSync(join(ROOT, GUIDE), 'utf8'))![1]!
  .replace('--rate 2000', '--rate 100 --seconds 1 --warm-up 0 --connections 2')
  .replace('rate>=1900', 'rate>0');
const PRELUDE = `trap 'kill $(jobs -p); wait' EXIT
node() { exec '${process.execPath}' "$@"; }
npx() { shift; '${process.execPath}' '${join(ROOT, 'dist/bundle/cli.js')}' "$@"; }
`;
const HANDLER = 'console.log(value)';
const BROKEN = {
  slow: SERVICE.replace(HANDLER, 'new Promise((resolve) => setTimeout(resolve, 100))'),
  stuck: SERVICE.replace('{ value }', '{ offset }').replace(HANDLER, 'offset < 5 || new Promise(() => {})'),
  dead: SERVICE.replace('await consume(', 'if (false) await consume('),
  throwing: SERVICE.replace(`${HANDLER})`, 'value.no.field, { attempts: 1, failed() {} })'),
};

async function runJob(t: TestContext, service: string, step: string, baseline = '') {
  const { parent: cwd } = new StoreFolder(t);
  const probe = createServer();
  await once(probe.listen(0, '127.0.0.1'), 'listening');
  const port = String((probe.address() as AddressInfo).port);
  await once(probe.close(), 'close');
  mkdirSync(join(cwd, 'node_modules'));
  symlinkSync(ROOT, join(cwd, 'node_modules/millrace'));
  writeFileSync(join(cwd, 'service.mjs'), service.replace('6455', port));
  writeFileSync(join(cwd, 'events.ndjson'), '{"celsius":180}\n');
  writeFileSync(join(cwd, 'load.baseline.json'), baseline);
  const child = spawn('bash', ['-ec', PRELUDE + step.replaceAll('6455', port)], { cwd });
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
  return {
    code: child.exitCode,
    output: stdout + stderr,
    read: (name: string) => readFileSync(join(cwd, name), 'utf8'),
  };
}

test('the job guards its service', { concurrency: true }, async (t) => {
  // The sound service gets more time, so that a busy machine does not fail it.
  const patient = STEP.replace('drain<2s', 'drain<60s');
  const first = await runJob(t, SERVICE, patient.replace(/--baseline .*/, '--json > load.baseline.json'));
  assert.equal(first.code, 0, first.output);
  const made = JSON.parse(first.read('load.baseline.json')) as LoadResult;
  const baseline = JSON.stringify({ ...made, latency: { ...made.latency, p99: 60_000 } });
  const sound = t.test('a sound one passes', async (inner) => {
    const { code, output, read } = await runJob(inner, SERVICE, patient, baseline);
    assert.equal(code, 0, output);
    assert.match(read('load.html'), /<figcaption>Consumer lag/);
  });
  const broken = Object.entries(BROKEN).map(([name, service]) =>
    t.test(`a ${name} one fails`, async (inner) => {
      const { code, output } = await runJob(inner, service, STEP, baseline);
      assert.equal(code, 4, output);
      assert.match(output, name === 'throwing' ? /failures==0 +100 attempts +missed/ : /drain<2s .* missed/);
    }),
  );
  await Promise.all([sound, ...broken]);
});
