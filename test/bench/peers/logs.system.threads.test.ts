import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { allPeers } from '../../../bench/peers/adapters.ts';
import { linesIn, readInput, writeLogs, writeOwnLogs } from '../../../bench/peers/logs/input.ts';
import { logLines } from '../../../bench/peers/logs/lines.ts';
import { loadLogs, queryLogs } from '../../../bench/peers/logs/measure.ts';
import { LINE_BYTES, LOGS, ownLookup } from '../../../bench/peers/logs/workloads.ts';
import { recordsFor, roundsFor, takesPart } from '../../../bench/peers/workloads.ts';
import { atEnd } from '../../support/at-end.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { bench, parsePeerOptions } from '../command.ts';

const ENGINES = allPeers(undefined).filter((peer) => takesPart(peer, LOGS, parsePeerOptions([])));

function scratch(t: TestContext): string {
  const directory = temporaryDirectory();
  atEnd(t, () => directory.remove());
  return directory.path;
}

const placeIn = (dir: string) => ({ dir: mkdtempSync(join(dir, 'sample-')), window: LOGS.window });

suite('the logs', () => {
  test('are two million lines of the stated size, from 200 skewed tenants', () => {
    assert.equal(recordsFor(LOGS, parsePeerOptions([])), 2_000_000);
    const lines = [...logLines(20_000, 1.7e12, 1.8e12)];
    const meanBytes = lines.reduce((sum, { text }) => sum + text.length, 0) / lines.length;
    assert.ok(meanBytes >= LINE_BYTES && meanBytes < 1.03 * LINE_BYTES, `${meanBytes}`);
    const tenants = Map.groupBy(lines, ({ text }) => (JSON.parse(text) as { tenant: string }).tenant);
    assert.equal(tenants.size, 200);
    assert.equal(Math.round(lines.length / tenants.get('t0')!.length), 8);
  });

  test('go to three engines, of which SQLite runs once', () => {
    const rounds = ENGINES.map((peer) => [peer.name, roundsFor(peer, LOGS, parsePeerOptions([]))]);
    assert.deepEqual(Object.fromEntries(rounds), { millrace: 3, 'node:sqlite': 1, DuckDB: 3 });
  });

  for (const { name, logs, absence } of ENGINES) {
    const options = { skip: absence?.() ?? false };

    test(`give every figure in ${name}, which fails if it has lost a line that a query wants`, options, async (t) => {
      const dir = scratch(t);
      writeLogs(dir, 8_000);
      const place = placeIn(dir);
      const values = { ...(await loadLogs(logs!, place)), ...(await queryLogs(logs!, place)) };
      for (const figure of LOGS.figures) assert.ok(values[figure.name]! >= 0, figure.name);

      const { value } = readInput(dir).questions[0]!.query as { value: string };
      writeFileSync(linesIn(dir), readFileSync(linesIn(dir), 'utf8').replace(value, 'x'.repeat(value.length)));
      const damaged = placeIn(dir);
      await loadLogs(logs!, damaged);
      await assert.rejects(queryLogs(logs!, damaged), /must find \d+ lines with .*, but found \d+ lines/);
    });

    test(`may be the user's, in which ${name} finds long ids beside lines that are no JSON`, options, async (t) => {
      const dir = scratch(t);
      const lines = Array.from({ length: 240 }, (_, index) => {
        const id = 812345678901234560n + BigInt(index % 60);
        return `{"time":"noon","it's":{"id":${index < 60 ? `"${id}"` : id}},"é":${index}}`;
      });
      const records = ['plain text', '', '[1]', ...lines, '{"it\'s":null}'].map((line) => Buffer.from(line));
      writeOwnLogs(dir, records, "it's.id");
      const place = placeIn(dir);
      const values = { ...(await loadLogs(logs!, place)), ...(await queryLogs(logs!, place)) };
      for (const figure of ownLookup('').figures) assert.ok(values[figure.name]! >= 0, figure.name);
      assert.deepEqual([values['records'], values['matches']], [243, 4]);
    });
  }

  test('need a field that the records have', (t) => {
    const dir = scratch(t);
    const path = join(dir, 'lines');
    writeFileSync(path, '{"id":1.5}\n');
    for (const [args, message] of [
      [['--field', 'id'], /--field needs --records/],
      [['--records', path], /needs --field/],
      [['--records', path, '--field', 'id'], /none has id/],
    ] as const) {
      const { code, stderr } = bench(['peers', '--only', 'logs', ...args]);
      assert.equal(code, 2, stderr);
      assert.match(stderr, message);
    }
  });
});
