import assert from 'node:assert/strict';
import { test } from 'node:test';
import { measure } from '../../bench/shared/measure.ts';
import { command } from '../../bench/shared/main.ts';
import { parseFlags } from '../../bench/options.ts';
import { sharedText } from '../../bench/shared/output.ts';
import type { Sample } from '../../bench/shared/scenario.ts';
import { ONLY_IF_LONG } from '../support/length.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';

const programs = findPostgres();
const skip = ONLY_IF_LONG || ('missing' in programs && programs.missing);

test('the benchmark of shared stores counts round trips and bucket requests', { skip }, async (t) => {
  assert.ok('bin' in programs);
  const server = await PostgresServer.start(programs.bin);
  t.after(() => server.stop());
  const results = await measure(server, { rounds: 1, writers: [64], warmUp: 0, duration: 0 }, () => undefined);
  const appends = results.appends.flatMap(({ rounds }) => rounds);
  assert.deepEqual(
    appends.map(({ ownRequests }) => ownRequests > 0),
    [false, true, true, false],
  );
  assert.equal(appends[0]?.roundTrips, 64);
  assert.ok(appends.every(({ operations, roundTrips }) => operations === 64 && roundTrips > 0));
  const [writer, cold] = results.reads.flatMap(({ rounds }) => rounds);
  assert.deepEqual([writer?.ownRequests, cold?.ownRequests], [0, 100]);
});

test('inline commits are judged beside INSERT and another build, without the requests of merges', () => {
  const timed = { from: 0, to: 1_000, operations: 100, p50: 1, p99: 2, roundTrips: 100 };
  const insert: Sample = { ...timed, ownRequests: 0, mergeRequests: 0, otherRequests: 0 };
  const verdicts = (near: Partial<Sample>, far: Partial<Sample>): unknown => {
    const cases = [
      { writers: 1, delay: 0 },
      { writers: 1, delay: 1 },
      { writers: 64, delay: 0 },
    ];
    const appends = cases.flatMap((each) => [
      { ...each, contender: 'INSERT' as const, rounds: [insert] },
      { ...each, contender: 'other build' as const, rounds: [{ ...insert, p50: 2.2, operations: 76.5 }] },
      { ...each, contender: 'inline: true' as const, rounds: [{ ...insert, ...(each.delay === 0 ? near : far) }] },
    ]);
    return sharedText({ appends, reads: [] }).match(/\b(met|missed)$/gm);
  };
  assert.deepEqual(verdicts({ p50: 6, mergeRequests: 3 }, { p50: 1.5 }), Array(6).fill('met'));
  assert.deepEqual(verdicts({ p50: 6.1, operations: 99, ownRequests: 1 }, { p50: 1.6 }), Array(6).fill('missed'));
});

test('the benchmark of shared stores names a wrong option', () => {
  for (const option of ['--rounds', '--seconds', '--warm-up', '--writers']) {
    assert.throws(() => parseFlags(command.flags, [option, 'x']), new RegExp(`${option} must be`));
  }
});
