/** Options without an effect get a warning, and the command works as it would without them. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { CliHost, runCli, succeed } from './cli-process.ts';
import { storeWith } from './store-fixture.ts';

const host = new CliHost();
const fixture = await storeWith({ s: ['a', 'b'] });
const { store } = fixture;
after(() => {
  host.end();
  fixture.remove();
});

test('an option that does not apply, or whose value is replaced, is named', async () => {
  const target = join(fixture.path, 'backups');
  await host.succeed(['backup', store, target]);
  const { objects } = JSON.parse(await host.succeed(['objects', store, '--json'])) as { objects: [{ key: string }] };
  for (const [command, extra, warning] of [
    [['backups', target], ['--backup', '7'], '--backup is ignored without --verify'],
    [['objects', store, '--key', objects[0].key], ['--state', 'gone'], '--state is ignored with --key'],
    [['dump', join(store, 'STORE')], ['--frames'], '--frames is ignored without a write-ahead log file'],
    [['read', store, 's', '--limit', '1'], ['--limit', '2'], '--limit is repeated: only the last one counts'],
  ] as const) {
    const [name, ...rest] = command;
    assert.deepEqual(await host.run([name, ...extra, ...rest]), {
      code: 0,
      stdout: await host.succeed(command),
      stderr: `millrace: warning: ${warning}\n`,
    });
  }
});

test('options that add up are not repeats', async () => {
  assert.match(await succeed(['offsets', store, 's', '--set', 'a=0', '--set', 'b=1']), /a +0.*b +1/s);
});

test('load names the options of other profiles', async () => {
  const options = '--slots 2 --slot-bytes 1MiB --rate 10 --seconds 1 --warm-up 0 --low-rate 1 --period 2'.split(' ');
  const { code, stderr } = await runCli(['load', join(fixture.path, 'load'), ...options]);
  assert.equal(code, 0);
  assert.match(stderr, /--low-rate is ignored .*\n.*--period is ignored /);
});
