import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { benchmark } from '../../bench/benchmark.ts';
import { atLeast, atMost, isMet, type Row, rowsText } from '../../bench/output.ts';
import { SOURCES } from '../../bench/paths.ts';
import { inRounds } from '../../bench/rounds.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { bench } from './command.ts';

suite('npm run bench', () => {
  test('alone lists every benchmark, and each has its help', () => {
    const { code, stdout } = bench([]);
    const listed = stdout.match(/(?<=^ {2})\S+/gm)!;
    const folders = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })
      .filter((path) => !path.includes('node_modules'))
      .flatMap((path) => /([\w-]+).main\.ts$/.exec(path)?.[1] ?? []);
    assert.deepEqual([code, listed.toSorted()], [0, folders.toSorted()]);
    for (const name of listed) assert.match(bench([name, '--help']).stdout, /^usage: npm [^]*\n {2}--\w/, name);
  });

  for (const [args, message] of [
    [['fastest'], /there is no benchmark "fastest"\nusage: [^]* peers /],
    [['--quick'], /the name of a benchmark must come before "--quick"/],
    [['sim', '--fast'], /^npm run bench -- sim: Unknown option '--fast'[^]*--help/],
    [['sim', 'peers'], /Unexpected argument 'peers'/],
    [['kafka', '--only', 'fetch'], /--only must be one of produce, /],
    [['peers', '--publish', '--rounds', '2'], /--publish needs 3 rounds/],
  ] as const) {
    test(`refuses ${args.join(' ')}`, () => {
      const { code, stderr } = bench(args);
      assert.equal(code, 2);
      assert.match(stderr, message);
    });
  }

  test('prints only the results with --json -, marks a quick run, and leaves nothing behind', (t) => {
    const directory = temporaryDirectory();
    t.after(() => directory.remove());
    const args = ['objects', '--quick', '--only', 'coordinator', '--runs', '100', '--json', '-'];
    const { code, stdout, stderr } = bench([...args, '--dir', join(directory.path, 'work')]);
    assert.equal(code, 0, stderr);
    const { command, rows } = JSON.parse(stdout) as { command: string; rows: Row[] };
    assert.ok(command.startsWith(`npm run bench -- ${args.join(' ')}`));
    assert.deepEqual(
      rows.map(({ target }) => target?.limit),
      [0.49, undefined, 0.93],
    );
    assert.match(stderr, /^processor [^]*JSON log[^]*its figures are meaningless/);
    assert.deepEqual(readdirSync(join(directory.path, 'work')), []);
  });

  test('fails on a missed target that is enforced, unless the run is quick', async () => {
    const exitCodeOf = async (value: number, quick: boolean): Promise<unknown> => {
      const before = process.exitCode;
      process.exitCode = 0;
      const rows: Row[] = [{ what: 'time', unit: 'ms', value, target: atMost(1) }];
      await benchmark({ about: '', place: 'nowhere', flags: {}, run: (_, { enforce }) => enforce(rows) }).run(
        { quick },
        '',
      );
      const { exitCode } = process;
      process.exitCode = before;
      return exitCode;
    };
    assert.deepEqual([await exitCodeOf(1, false), await exitCodeOf(2, false), await exitCodeOf(2, true)], [0, 1, 0]);
  });
});

test('each side goes first in turn, and keeps its own samples', async () => {
  let order = '';
  const samples = await inRounds(['a', 'b', 'c'], 3, (side, round) => {
    order += side;
    return side + String(round);
  });
  assert.equal(order, 'abcbcacab');
  assert.deepEqual(samples.map(String), ['a1,a2,a3', 'b1,b2,b3', 'c1,c2,c3']);
});

test("a row is judged by its median, or by that of its rounds' ratios", () => {
  const time: Row = { what: 'time', unit: 'ms', value: [30, 10, 20], target: atMost(20) };
  const rate: Row = {
    what: 'rate',
    unit: 'records/s',
    value: [10, 40, 60],
    baseline: [10, 10, 30],
    target: atLeast(3),
  };
  assert.deepEqual([time, rate].map(isMet), [true, false]);
  const text = rowsText([time, rate]);
  assert.match(text, /time +- +20\.0 ms \(10\.0-30\.0\) +- +<= 20\.0 ms +met/);
  assert.match(text, /2\.00x \(1\.00-4\.00\) +>= 3\.00x +missed/);
});
