import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import type { LoadResult } from '../../src/products/load/result.ts';
import { open } from '../../src/index.ts';
import { runCli, succeed } from './cli-process.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { storeWith } from './store-fixture.ts';

suite('millrace load', () => {
  const directory = temporaryDirectory();
  const folder = directory.path;
  after(() => {
    directory.remove();
  });
  // With a threshold on speed, the exit code does not depend on how busy the machine is.
  const diskless = '--seconds 1 --warm-up 0 --rate 500 --size 200 --threshold rate>0'.split(' ');
  const short = [...diskless, '--slots', '2', '--slot-bytes', '1MiB'];

  test('sends, acknowledges and reads what its rate says, and writes a page that needs nothing else', async () => {
    const [dir, report] = [join(folder, 'store'), join(folder, 'load.html')];
    const cast = ['--streams', '3', '--producers', '2', '--publishers', '--followers', '3', '--keys', '50'];
    const { code, stdout, stderr } = await runCli(['load', dir, ...short, ...cast, '--report', report, '--json']);
    const result = JSON.parse(stdout) as LoadResult;
    assert.deepEqual([code, JSON.parse(stderr)], [0, { note: `the report is ${report}` }]);
    assert.deepEqual(
      [result.sent, result.acknowledged, result.received, result.followersCaughtUp, result.unsent],
      [500, 500, 500, 3, 0],
    );
    assert.equal(result.latency.count, 500);
    const page = readFileSync(report, 'utf8');
    assert.equal(result.verdict.askedRate, 500);
    assert.match(page, /"met">The test passed/);
    assert.ok(page.includes(result.verdict.keptUp === true ? 'Verdict: kept up' : 'Verdict: did not keep up'));
    assert.doesNotMatch(page, /(src|href)=|@import|url\(|https?:\/\/|NaN|Infinity|undefined/);
    for (const title of ['Memory', 'Ring', 'Compaction backlog', 'By percentile', 'Records per second']) {
      assert.ok(page.includes(`<figcaption>${title}`), title);
    }
    assert.match(await succeed(['ls', dir]), /load-00002/);
    // The next test finds the publishers' ids and goes on behind them.
    const again = await succeed(['load', dir, ...short, ...cast]);
    assert.match(again, /acknowledged +500 records[^]*verdict +(kept up|did not keep up): /);
    assert.match(await succeed(['verify', dir]), /ok|intact|no damage/i);
  });

  test('threads share the rate and the streams, and what they send is read', async () => {
    const cast = ['--streams', '4', '--threads', '2', '--followers', '4', '--batch', '4'];
    const stdout = await succeed(['load', join(folder, 'threads'), ...short, ...cast, '--json', '--remove']);
    const result = JSON.parse(stdout) as LoadResult;
    assert.deepEqual(
      [result.sent, result.acknowledged, result.received, result.latency.count, result.unsent],
      [500, 500, 500, 500, 0],
    );
  });

  test('--preallocate gives the WAL files the size of their slots', async () => {
    const dir = join(folder, 'preallocated');
    await succeed(['load', dir, ...short, '--preallocate']);
    const sizes = readdirSync(join(dir, 'wal')).map((name) => statSync(join(dir, 'wal', name)).size);
    assert.equal(sizes.filter((size) => size === 1_048_576).length, 2);
  });

  test('--remove deletes the directory that it made', async () => {
    const dir = join(folder, 'removed');
    await succeed([
      'load',
      dir,
      ...short,
      '--profile',
      'burst',
      '--period',
      '1',
      '--batch',
      '8',
      '--followers',
      '0',
      '--remove',
    ]);
    assert.ok(!existsSync(dir));
  });

  test('a report that cannot be written is refused before the test, and makes no store', async () => {
    const [dir, report] = [join(folder, 'unreported'), join(folder, 'no', 'such', 'folder.html')];
    const { code, stderr } = await runCli(['load', dir, ...short, '--report', report]);
    assert.equal(code, 2);
    assert.match(
      stderr,
      /ERR_MILLRACE_INVALID_ARGUMENT: the report cannot be written .*ENOENT.*: pass a writable file/,
    );
    assert.ok(!existsSync(dir));
  });

  test('a diskless store is detected and stays diskless', async () => {
    const dir = join(folder, 'diskless');
    await (await open({ dir, wal: false })).close();
    const refused = await runCli(['load', dir, ...short]);
    assert.equal(refused.code, 2);
    assert.match(refused.stderr, /is diskless: omit --slots/);
    const { code, stdout, stderr } = await runCli(['load', dir, ...diskless, '--json']);
    assert.equal(code, 0, stderr);
    const result = JSON.parse(stdout) as LoadResult;
    assert.deepEqual([result.acknowledged, result.received], [500, 500]);
    await (await open({ dir, wal: false })).close();
  });

  for (const other of ['audit', 'orders']) {
    test(`a store with the stream ${other} is left alone`, async () => {
      const fixture = await storeWith({ 'load-00000': [], 'load-\uffff': [], [other]: ['a'] });
      const { code, stderr } = await runCli(['load', fixture.store, ...short]);
      assert.equal(code, 2);
      assert.match(stderr, new RegExp(`INVALID_ARGUMENT: .* holds the stream "${other}".*: use another directory`));
      assert.ok(existsSync(fixture.store));
      fixture.remove();
    });
  }
});
