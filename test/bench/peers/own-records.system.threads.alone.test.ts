import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { allPeers } from '../../../bench/peers/adapters.ts';
import { millrace } from '../../../bench/peers/adapters/millrace.ts';
import type { Values } from '../../../bench/workload.ts';
import { readPool, writePool } from '../../../bench/peers/corpora.ts';
import { Followers } from '../../../bench/peers/following.ts';
import { Producer } from '../../../bench/peers/ingest.ts';
import { parsePeerOptions } from '../command.ts';
import { ownWorkloads } from '../../../bench/peers/own-workloads.ts';
import { type Peer, unreadable } from '../../../bench/peers/peer.ts';
import { bytesOf } from '../../../bench/peers/reading.ts';
import { readRecordFile, USED_MAX } from '../../../bench/peers/record-file.ts';
import { warmUp } from '../../../bench/peers/run-length.ts';
import { jobFor, PEER_WORKLOADS, roundsFor, takesPart } from '../../../bench/peers/workloads.ts';
import { runChild } from '../../../bench/processes.ts';
import { rotated } from '../../../bench/rounds.ts';
import { open } from '../../../src/index.ts';
import { KIB, MIB } from '../../../src/limits/limits.ts';
import { atEnd } from '../../support/at-end.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

function fileOf(t: TestContext, content: string | Buffer): string {
  const directory = temporaryDirectory();
  atEnd(t, () => directory.remove());
  writeFileSync(join(directory.path, 'lines'), content);
  return join(directory.path, 'lines');
}

const read = (path: string) => readRecordFile(path, () => undefined);

suite('--records', () => {
  test('takes the lines of a file, also a compressed one, and hands them on unchanged', async (t) => {
    const path = fileOf(t, gzipSync('a\nbcd\né'));
    const { records, meanBytes, summary } = await read(path);
    writePool(path, records);
    assert.deepEqual([readPool(path).map(String), meanBytes, bytesOf(records, 4)], [['a', 'bcd', 'é'], 2, 7]);
    assert.match(summary, /the lines of .* \(3\), .* with 2 B on average\. Repeating so few/);
  });

  test('uses the start of a long file, and says so', async (t) => {
    const { records, summary } = await read(fileOf(t, 'a record\n'.repeat(70_000)));
    assert.equal(records.length, USED_MAX.lines);
    assert.match(summary, /\(the first 65,536 of 70,000\).* average\.$/);
  });

  test('names a file that is missing, empty or has an oversized line, even a late one', async (t) => {
    await assert.rejects(read(`${fileOf(t, '')}.txt`), /--records .*lines\.txt: ENOENT/);
    for (const content of ['', '\n\n']) await assert.rejects(read(fileOf(t, content)), /lines: it has no line with/);
    const oversized = `${'a\n'.repeat(70_000)}${'b'.repeat(16 * MIB + 1)}\n`;
    await assert.rejects(read(fileOf(t, oversized)), /--records .*lines: .*line 70,?001/);
  });

  test('finds a relative path from where npm was called, and takes - for standard input', () => {
    const before = process.env['INIT_CWD'];
    process.env['INIT_CWD'] = tmpdir();
    const paths = ['lines', '-'].map((path) => parsePeerOptions(['--records', path]).records);
    if (before === undefined) delete process.env['INIT_CWD'];
    else process.env['INIT_CWD'] = before;
    assert.deepEqual(paths, [join(tmpdir(), 'lines'), '-']);
  });

  test('runs beside SQLite and lmdb, with fewer in flight where records are large', () => {
    const options = parsePeerOptions(['--records', 'lines']);
    for (const workload of ownWorkloads('pool', 100)) {
      const engines = allPeers(undefined).filter((peer) => takesPart(peer, workload, options));
      assert.deepEqual(
        engines.map(({ name }) => name),
        ['millrace', 'lmdb', 'better-sqlite3', 'node:sqlite'],
      );
    }
    assert.deepEqual(
      ownWorkloads('pool', MIB).map(({ window }) => window),
      [16, 16, 16, 1, 16, 16, 16],
    );
  });

  /** Runs a workload's child with a pool of one 1 KiB record. */
  async function measure(t: TestContext, name: string, ...args: string[]) {
    const pool = fileOf(t, '');
    writePool(pool, [Buffer.alloc(KIB, 'a')]);
    const workload = ownWorkloads(pool, KIB).find((one) => one.name === name)!;
    const dir = join(dirname(pool), 'store');
    const job = {
      ...jobFor(millrace, workload, dir, parsePeerOptions(['--records', pool, ...args])),
      step: workload.kind,
    };
    return { dir, values: await runChild<Values>('peers/child.js', job, { timeout: 120_000 }) };
  }

  test('the first 128 MiB are timed in a new store, however short the other workloads are', async (t) => {
    const { dir, values } = await measure(t, 'first-128-mib', '--seconds', '0.001');
    const store = await open(dir, { readOnly: true });
    atEnd(t, () => store.close());
    const { nextOffset } = await (await store.stream('stream-0')).info();
    assert.equal(nextOffset, values['records']);
    assert.ok(nextOffset === 128 * KIB || values['duration']! >= 10);
  });

  test('the size at rest is that of each record once, without the WAL', async (t) => {
    const { dir, values } = await measure(t, 'at-rest');
    assert.equal(values['text'], KIB + 1);
    assert.ok(values['bytes at rest']! > 0 && values['bytes at rest']! < MIB && values['reserved']! > MIB);
    await using store = await open(dir, { readOnly: true });
    assert.equal((await (await store.stream('stream-0')).info()).nextOffset, 1);
  });

  test('the steady rate is timed after a warm-up in which the WAL did not grow', async () => {
    const sizes = [1, 2, 3, 3, 3, 3];
    let runs = 0;
    await warmUp({ walBytes: () => sizes[runs]! }, async () => (runs += 1));
    assert.equal(runs, 3);
  });

  /** It cannot follow, and shows records before it acknowledges them. */
  const polled: Peer['open'] = async ({ streams, acknowledged }) => {
    const stored = Array.from({ length: streams }, (): Buffer[] => []);
    return {
      ...unreadable('the fake'),
      append: (values, first) => {
        values.forEach((value, index) => stored[(first + index) % streams]!.push(value));
        setImmediate(acknowledged, values.length);
      },
      range: (stream, from, to, visit) => stored[stream]!.slice(from, to).forEach(visit),
      close: async () => undefined,
    };
  };
  test('an engine that blocks is read after each commit', async () => {
    const steps: string[] = [];
    const blocking: Peer['open'] = async ({ acknowledged }) => ({
      ...unreadable('the fake'),
      append: () => {
        steps.push('commit');
        acknowledged(1);
      },
      range: (_stream, from, to, visit) => {
        steps.push(`read ${to - from}`);
        for (let index = from; index < to; index += 1) visit(Buffer.from('a'));
      },
      close: async () => undefined,
    });
    const [producer, followers] = [new Producer([Buffer.from('a')]), new Followers(1)];
    const limits = { window: 1, streams: 1, groups: 1, records: 2, seconds: Infinity } as const;
    await producer.run(
      await followers.open(blocking, { ...limits, dir: '', recordBytes: 1, ...producer.answers }),
      limits,
    );
    assert.deepEqual(steps, ['commit', 'read 1', 'commit', 'read 1']);
  });

  for (const [name, openLog] of Object.entries({ millrace: millrace.open, 'an engine that is polled': polled })) {
    test(`readers follow ${name} to its last record`, async (t) => {
      const producer = new Producer(['a', 'bc', 'def'].map((text) => Buffer.from(text)));
      const followers = new Followers(4);
      const limits = { window: 7, streams: 4, groups: 1, records: 101, seconds: Infinity } as const;
      const dir = join(dirname(fileOf(t, '')), 'store');
      const log = await followers.open(openLog, { ...limits, dir, recordBytes: 2, ...producer.answers });
      atEnd(t, () => log.close());
      for (let run = 0; run < 2; run += 1) {
        await producer.run(log, limits);
        const { p50, p99 } = await followers.caughtUp();
        assert.ok(p50 > 0 && p99 >= p50);
      }
    });
  }
});

suite('--publish', () => {
  test('gives every engine three rounds of each judged workload', () => {
    const options = parsePeerOptions(['--publish']);
    const rounds = allPeers(undefined).flatMap((peer) => PEER_WORKLOADS.map((each) => roundsFor(peer, each, options)));
    assert.deepEqual([options.judged, options.minutes, new Set(rounds)], [true, Infinity, new Set([3])]);
  });

  test('refuses what would make a run partial', () => {
    for (const args of [['--quick'], ['--only=topic'], ['--peer-rounds', '2'], ['--records', 'lines']])
      assert.throws(() => parsePeerOptions(['--publish', ...args]), /must not be combined/);
  });
});

test('each engine goes first in turn', () => {
  assert.deepEqual(
    [1, 2, 3, 4].map((round) => rotated(['a', 'b', 'c'], round).join('')),
    ['abc', 'bca', 'cab', 'abc'],
  );
});
