import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { attachProducer } from '../../src/index.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { coded, openStore, StoreFolder } from '../support/test-store.ts';
import { BY_TENANT, contents, line, WITH_ODD } from './lines.ts';

const PACKAGE = new URL('../../dist/bundle/index.js', import.meta.url).href;

function run(options: object, program: string, ...flags: string[]) {
  const start = `
    const store = await (await import(${JSON.stringify(PACKAGE)})).open(${JSON.stringify(options)});
    const destination = await store.destination(${JSON.stringify(WITH_ODD)});
    const log = (tenant, n = 0) => destination.write(JSON.stringify({ tenant, n }) + '\\n');`;
  return spawnSync(process.execPath, [...flags, '--input-type=module', '-e', start + program], { encoding: 'utf8' });
}

const LOGGED = `log('a'); await new Promise((resolve) => destination.flush(resolve));
  log('a', 1); log('new'); log('a', 2);`;
const ENDINGS = {
  'an end by itself': ['', { 'logs.new': [line('new')], odd: [] }],
  'process.exit': ['process.exit(0)', { odd: [line('new')] }],
  'an uncaught error': ['throw new Error("crash")', { odd: [line('new')] }],
  'an exit during close': ['store.close(); process.exit(0)', { odd: [line('new')] }],
  'a line without an end': [
    `destination.write('${line('new', 1)}')`,
    { 'logs.new': [line('new'), line('new', 1)], odd: [] },
  ],
  'a later listener of exit': [
    `process.on('exit', () => log('new', 1))`,
    { 'logs.new': [line('new'), line('new', 1)], odd: [] },
  ],
} as const;

for (const [name, [ending, others]] of Object.entries(ENDINGS)) {
  test(`every line is stored after ${name}`, async (t) => {
    const folder = new StoreFolder(t);
    const { stderr } = run({ dir: folder.dir }, LOGGED + ending);
    assert.doesNotMatch(stderr, /UNSAVED/);
    const expected = { 'logs.a': [line('a'), line('a', 1), line('a', 2)], ...others };
    assert.deepEqual(await contents(await folder.open()), expected, stderr);
  });
}

test('without a WAL, an exit warns of the lines that it cannot store', (t) => {
  const { stderr } = run({ dir: new StoreFolder(t).dir, wal: false }, `log('a'); process.exit(0)`);
  assert.match(stderr, /\[MILLRACE_LINES_UNSAVED\].*await store\.close\(\)/);
});

test('100,000 tenants fit a small heap', (t) => {
  const program = `
    for (let tenant = 0; tenant < 100_000; tenant += 1) {
      log(tenant);
      if (tenant % 1_000 === 999) await new Promise((resolve) => destination.flush(resolve));
    }
    await store.flush();
    console.log(store.stats().appends.records, (await (await store.stream('odd')).info()).records);
    process.exit(0);`;
  const { stdout, stderr } = run({ dir: new StoreFolder(t).dir }, program, '--max-old-space-size=128');
  assert.deepEqual({ stdout, stderr }, { stdout: '100000 0\n', stderr: '' });
});

test('the lines of a stream that a producer holds are odd', async (t) => {
  warningsOf(t, 'MILLRACE_ODD_LINE');
  const store = await openStore(t);
  const producer = await attachProducer(await store.producer());
  await (await producer.stream('logs.held')).append('own');
  const chunk = `${line('new')}\n${line('held')}`;
  await assert.rejects(store.appendLines(chunk, BY_TENANT), coded('ERR_MILLRACE_STREAM_HELD'));
  assert.deepEqual(await contents(store), { 'logs.held': ['own'] });
  await store.appendLines(chunk, WITH_ODD);
  assert.deepEqual(await contents(store), { 'logs.held': ['own'], 'logs.new': [line('new')], odd: [line('held')] });
  await producer.close();
});
