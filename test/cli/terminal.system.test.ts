/** What goes to a terminal and nowhere else, and readers of the output that leave early. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { type CliResult, finished, MAIN } from './cli-process.ts';
import { type StoreFixture, storeWith } from './store-fixture.ts';

const MILLRACE = `'${process.execPath}' '${MAIN}'`;
const ESCAPE: RegExp = new RegExp(String.fromCharCode(27));
const COLOUR: RegExp = new RegExp(`${ESCAPE.source}\\[[\\d;]*m`);
const noTerminal = spawnSync('script', ['--version']).error === undefined ? false : 'there is no `script` program here';

/** More than a pipe holds, so that whoever writes it notices that nobody reads. */
const MANY = Array.from({ length: 40_000 }, (_, index) => `record ${index}`);

let fixture: StoreFixture;
let segment: string;
before(async () => {
  fixture = await storeWith({ orders: MANY });
  const folder = join(fixture.store, 'objects', 'segments');
  segment = join(folder, readdirSync(folder).find((name) => name.endsWith('.seg')) ?? '');
});
after(() => {
  fixture.remove();
});

function shell(script: string, env: Readonly<Record<string, string>> = {}): Promise<CliResult> {
  const child = spawn('bash', ['-c', script], { env: { ...process.env, ...env } });
  child.stdin.end();
  return finished(child);
}

/** Both outputs of the command as a terminal gets them. */
async function onTerminal(command: string, env: Readonly<Record<string, string>>): Promise<string> {
  const { stdout } = await shell(`script --quiet --return --command "$COMMAND" /dev/null`, {
    COMMAND: command,
    ...env,
  });
  return stdout;
}

suite('output', () => {
  for (const [args, env] of [
    ['ls', { FORCE_COLOR: '1', TERM: 'xterm-256color' }],
    ['ingest --help', { FORCE_COLOR: '1', TERM: 'xterm-256color' }],
    ['nonsense', { FORCE_COLOR: '1', NO_COLOR: '1', TERM: 'xterm-256color' }],
  ] as const) {
    test(`in a pipe has no escapes: ${args}`, async () => {
      const { stdout, stderr } = await shell(`${MILLRACE} ${args} ${fixture.store}`, env);
      assert.doesNotMatch(stdout + stderr, ESCAPE);
      assert.notEqual(stdout + stderr, '');
    });
  }

  test('on a terminal has no colours, and long work shows how far it is', { skip: noTerminal }, async () => {
    const verified = await onTerminal(`${MILLRACE} verify ${fixture.store}`, { TERM: 'xterm', FORCE_COLOR: '1' });
    assert.match(verified, /verify {2}[#-]{30} {2}\d+ %/);
    assert.match(verified, /intact: 40,000 records/);
    assert.doesNotMatch(verified, COLOUR);
  });

  test('on a terminal separates the remaining time from the text before it', { skip: noTerminal }, async () => {
    const { href } = new URL('../../src/products/cli/progress.ts', import.meta.url);
    const PROGRAM = `const { loadProgress, startProgress } = await import('${href}');
      await loadProgress();
      const progress = startProgress('work', 2);
      progress.update(1, 'words');
      progress.end();`;
    const shown = await onTerminal(`'${process.execPath}' --input-type=module -e "$PROGRAM"`, {
      TERM: 'xterm',
      PROGRAM,
    });
    assert.match(shown, /words {2}\d+:\d\d left/);
  });

  test('of an export is progress on a terminal, and never Parquet', { skip: noTerminal }, async () => {
    const command = `${MILLRACE} export ${fixture.store} orders`;
    assert.match(
      await onTerminal(`${command} >/dev/null`, { TERM: 'xterm' }),
      /export {2}#{30} {2}100 %.*40,000 records/,
    );
    assert.match(await onTerminal(`${command} --format parquet`, {}), /Parquet is binary/);
  });

  test('on a terminal that cannot move its cursor has no progress', { skip: noTerminal }, async () => {
    const verified = await onTerminal(`${MILLRACE} verify ${fixture.store}`, { TERM: 'dumb' });
    assert.equal(verified.replaceAll('\r', '').split('\n').length, 2);
    assert.doesNotMatch(verified, ESCAPE);
  });
});

test('on a terminal a limit that removes records is refused without a question', { skip: noTerminal }, async () => {
  const shown = await onTerminal(`${MILLRACE} configure ${fixture.store} orders --max-age 1ms; echo "exit $?"`, {});
  assert.match(shown, /^millrace: .*remove 40,000 of the 40,000 records.*--yes.*\s+exit 1/);
});

test('a record cannot steer a terminal, and a pipe gets its bytes', { skip: noTerminal }, async () => {
  const value = 'a\tb \u001B]0;title\u0007 \u009B31m\rc';
  const own = await storeWith({ s: [{ key: value, value, headers: [['\u009B', value]] }] });
  for (const command of ['read', 'read --json', 'export', 'tail --limit 1']) {
    const shown = await onTerminal(`${MILLRACE} ${command} ${own.store} s`, {});
    assert.match(shown, /^[\t -~]*b \\u001b\]0;title\\u0007 \\u009b31m[\t -~]*\r\n$/, command);
  }
  assert.equal((await shell(`${MILLRACE} read ${own.store} s`)).stdout, `${value}\n`);
  own.remove();
});

test('neither can the name of a stream that a search finds', { skip: noTerminal }, async () => {
  const own = await storeWith({ 's\u202Ex': ['\u001B[31m'] });
  const shown = await onTerminal(`${MILLRACE} read ${own.store} --prefix s --json`, {});
  assert.match(shown, /^\{"stream":"s\\u202ex",[ -~]*\r\n$/);
  assert.equal(await onTerminal(`${MILLRACE} read ${own.store} --prefix s`, {}), '\\u001b[31m\r\n');
  own.remove();
});

suite('a reader that leaves early ends the command quietly', () => {
  for (const [command, reader] of [
    ['read STORE orders', 'head -1'],
    ['read STORE orders --json --follow', 'head -1'],
    ['read STORE --prefix ord', 'head -1'],
    ['tail STORE orders -n 40000', 'head -1'],
    ['ls STORE', 'true'],
    ['dump SEGMENT --json', 'head -c 1'],
    ['verify STORE', 'true'],
    ['--help', 'head -1'],
  ] as const) {
    test(`${command} | ${reader}`, async () => {
      const args = command.replace('STORE', fixture.store).replace('SEGMENT', segment);
      const script = `${MILLRACE} ${args} | ${reader} > /dev/null; echo "\${PIPESTATUS[@]}"`;
      const { stdout, stderr } = await shell(script);
      assert.deepEqual({ stdout, stderr }, { stdout: '0 0\n', stderr: '' });
    });
  }
});

test('an output that cannot be written is a failure with the reason', async (t) => {
  const { code: hasFull } = await shell('test -c /dev/full');
  if (hasFull !== 0) {
    t.skip('there is no /dev/full here');
    return;
  }
  const { code, stderr } = await shell(`${MILLRACE} ls ${fixture.store} > /dev/full`);
  assert.equal(code, 1);
  assert.match(stderr, /^millrace: ERR_MILLRACE_WRITE_FAILED: standard output: ENOSPC[^\n]+\n$/);
});
