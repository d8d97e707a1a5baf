import assert from 'node:assert/strict';
import { readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import { open } from '../../src/index.ts';
import type { VerifyProblem } from '../../src/store/maintenance/verify.ts';
import { numbered, SMALL_WAL, StoreFolder } from '../support/test-store.ts';
import { CliHost } from './cli-process.ts';
import { blockOf, filesOf, firstFileOf, flipByte } from './corruption.ts';
import { startWriter, storeWith, type StoreFixture } from './store-fixture.ts';

const host = new CliHost();
after(() => {
  host.end();
});

interface Report {
  readonly intact: boolean;
  readonly objects: number;
  readonly records: number;
  readonly unflushedRecords: number;
  readonly problems: readonly VerifyProblem[];
}

async function reportOf(fixture: StoreFixture): Promise<Report & { readonly code: number | null }> {
  const { code, stdout, stderr } = await host.run(['verify', fixture.store, '--json']);
  assert.equal(stderr, '');
  return { code, ...(JSON.parse(stdout) as Report) };
}

suite('verify', () => {
  test('an intact store is intact', async () => {
    const fixture = await storeWith({ values: ['a', 'b'], others: ['c'] });
    const { code, intact, records, problems } = await reportOf(fixture);
    assert.deepEqual({ code, intact, records, problems }, { code: 0, intact: true, records: 3, problems: [] });
    assert.match(await host.succeed(['verify', fixture.store]), /^intact: 3 records in \d segments? /);
    fixture.remove();
  });

  test('it says that its count includes removed records', async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open({ compaction: false });
    for (const name of ['kept', 'deleted']) await (await store.stream(name)).appendMany(numbered(5));
    await store.flush();
    await store.deleteStream('deleted');
    await store.close();
    assert.match(await host.succeed(['verify', folder.dir]), /^intact: 10 records .*; this counts removed records/);
  });

  test('beside a running writer it counts what is in the log only', async () => {
    const fixture = await storeWith({});
    const writer = await startWriter(fixture.store, 'values', 2, 3);
    const { code, records, unflushedRecords, problems } = await reportOf(fixture);
    assert.deepEqual(
      { code, records, unflushedRecords, problems },
      { code: 0, records: 2, unflushedRecords: 3, problems: [] },
    );
    await writer.kill();
    fixture.remove();
  });

  test('it counts truncated and trimmed records in the log, which ls and info leave out', async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open({ wal: { ...SMALL_WAL, flushInterval: 3_600_000 } });
    const [truncated, trimmed] = [await store.stream('cut'), await store.stream('trimmed')];
    for (const stream of [truncated, trimmed]) await stream.appendMany(numbered(10));
    await truncated.truncate({ after: 1 });
    await truncated.append('again');
    await trimmed.trim(6);
    const json = async (...args: string[]): Promise<Report & { streams: Report[] }> =>
      JSON.parse(await host.succeed([...args, '--json'])) as Report & { streams: Report[] };
    const counts = ({ records, unflushedRecords }: Report): string => `${unflushedRecords} of ${records}`;
    const listed = await json('ls', folder.dir);
    assert.deepEqual([listed.unflushedRecords, ...listed.streams.map(counts)], [7, '3 of 3', '4 of 4']);
    assert.equal(counts(await json('info', folder.dir, 'cut')), '3 of 3');
    assert.equal((await json('verify', folder.dir)).unflushedRecords, 21);
    // The writer takes the counts from the files, as a reader does that cannot follow them.
    assert.deepEqual(Object.fromEntries(await store.unflushedRecords()), { cut: 3, trimmed: 4 });
  });

  test('a first block whose corrupt header claims to be flushed is found', async () => {
    const fixture = await storeWith({});
    await (await startWriter(fixture.store, 'values', 2, 10)).kill();
    const { file } = await blockOf(fixture, 4);
    const slotSequence = 4096 + 32;
    writeFileSync(file, readFileSync(file).fill(0, slotSequence, slotSequence + 8));
    const { code, problems, unflushedRecords } = await reportOf(fixture);
    assert.deepEqual([code, problems.length, unflushedRecords], [1, 1, 9]);
    const reader = await open({ dir: fixture.store, readOnly: true });
    const backup = reader.backup(`${fixture.store}-backups`).finally(() => reader.close());
    await assert.rejects(backup, /was acknowledged and is corrupt/);
    fixture.remove();
  });

  test('a corrupt byte in a segment is found, and named on a line', async () => {
    const fixture = await storeWith({ values: ['a'.repeat(1000)] });
    flipByte(firstFileOf(fixture.store, '.seg'), 200);
    const { code, stdout, stderr } = await host.run(['verify', fixture.store]);
    assert.deepEqual({ code, stderr }, { code: 1, stderr: '' });
    assert.match(stdout, /^damaged: segments\/[^\n]+\.seg: [^\n]+\n1 problem: /);
    const report = await reportOf(fixture);
    assert.deepEqual([report.code, report.intact, report.problems.length], [1, false, 1]);
    fixture.remove();
  });

  test('what a corrupt segment held is named: of many streams the first few, and all for programs', async () => {
    const streams = Array.from({ length: 10 }, (_, index) => `s${index}`);
    const fixture = await storeWith(Object.fromEntries(streams.map((name) => [name, ['a', 'b']])));
    truncateSync(firstFileOf(fixture.store, '.seg'), 100);
    const { stdout } = await host.run(['verify', fixture.store]);
    const named = streams.slice(0, 8).map((name) => `${name} 0 to 1`);
    assert.match(stdout, new RegExp(`; it held ${named.join(', ')}, 2 more ranges\n`));
    const { problems } = await reportOf(fixture);
    assert.deepEqual(
      problems[0]?.held,
      streams.map((stream) => ({ stream, firstOffset: 0, nextOffset: 2 })),
    );
    fixture.remove();
  });

  test('a corrupt segment of tracking alone held consumers', async () => {
    const fixture = await storeWith({ values: ['a', 'b'] });
    await host.succeed(['offsets', fixture.store, 'values', '--set', 'billing=1']);
    const [, tracking] = filesOf(fixture.store, '.seg');
    truncateSync(tracking as string, 100);
    assert.match((await host.run(['verify', fixture.store])).stdout, /; it held consumers of values\n/);
    fixture.remove();
  });

  test('a segment that is missing or cut is found', async () => {
    const fixture = await storeWith({ values: ['a'] });
    const segment = firstFileOf(fixture.store, '.seg');
    truncateSync(segment, 100);
    assert.equal((await reportOf(fixture)).code, 1);
    rmSync(segment);
    assert.equal((await reportOf(fixture)).code, 1);
    fixture.remove();
  });

  test('a missing, a cut and a corrupt slot file of the log are found', async () => {
    const fixture = await storeWith({ values: ['a'] });
    const slot = join(fixture.store, 'wal', 'lane-000-slot-001.wal');
    flipByte(slot, 20);
    assert.match((await reportOf(fixture)).problems[0]?.where ?? '', /slot-001/);
    truncateSync(slot, 5_000);
    assert.match((await reportOf(fixture)).problems[0]?.where ?? '', /slot-001/);
    rmSync(slot);
    const { code, problems } = await reportOf(fixture);
    assert.equal(code, 1);
    assert.match(problems[0]?.problem ?? '', /missing/);
    fixture.remove();
  });

  test('an acknowledged block that is corrupt in the log is found', async () => {
    const fixture = await storeWith({});
    const writer = await startWriter(fixture.store, 'values', 0, 10);
    await writer.kill();
    const { code, unflushedRecords } = await reportOf(fixture);
    assert.deepEqual([code, unflushedRecords], [0, 10]);
    const { file, position } = await blockOf(fixture, 4);
    flipByte(file, position + 100);
    const report = await reportOf(fixture);
    assert.deepEqual([report.code, report.problems.length], [1, 1]);
    assert.match(
      report.problems[0]?.problem ?? '',
      new RegExp(`^block \\d+ at ${position} was acknowledged and is corrupt`),
    );
    assert.equal(report.unflushedRecords, 9);
    for (const [command, ...rest] of [['ls'], ['info', 'values'], ['read', 'values'], ['export', 'values']] as const) {
      const refused = await host.run([command, fixture.store, ...rest]);
      assert.deepEqual([refused.code, refused.stdout], [1, ''], command);
      assert.match(refused.stderr, /^millrace: ERR_MILLRACE_WAL_CORRUPT: .*--salvage/);
    }
    fixture.remove();
  });

  test('a corrupt identity or manifest fails with its code', async () => {
    for (const [file, position] of [
      ['STORE', 9],
      ['CURRENT', 40],
    ] as const) {
      const fixture = await storeWith({ values: ['a'] });
      flipByte(firstFileOf(fixture.store, file), position);
      const { code, stderr } = await host.run(['verify', fixture.store]);
      assert.equal(code, 1);
      assert.match(stderr, /^millrace: ERR_MILLRACE_MANIFEST_CORRUPT: [^\n]+\n$/);
      fixture.remove();
    }
  });
});
