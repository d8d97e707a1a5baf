import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { deflateSync } from 'node:zlib';
import { allPeers } from '../../../bench/peers/adapters.ts';
import { openOptions } from '../../../bench/peers/adapters/millrace.ts';
import { poolOf, REAL_RECORD_BYTES } from '../../../bench/peers/corpora.ts';
import { parsePeerOptions } from '../command.ts';
import { AGAINST, type PeerLog, unreadable } from '../../../bench/peers/peer.ts';
import { scanAll } from '../../../bench/peers/reading.ts';
import { isOver, type RunLength } from '../../../bench/peers/run-length.ts';
import {
  jobFor,
  JUDGED_WORKLOADS,
  lengthText,
  PEER_WORKLOADS,
  roundsFor,
  takesPart,
  workloadsFor,
} from '../../../bench/peers/workloads.ts';
import { CHECKOUT } from '../../../bench/paths.ts';
import type { PeerWorkload } from '../../../bench/peers/job.ts';

const PEERS = allPeers(CHECKOUT);

function workloadOf(name: string): PeerWorkload {
  return PEER_WORKLOADS.find((workload) => workload.name === name)!;
}

/** As the child process receives it. */
function lengthOf(engine: string, workload: string, ...args: string[]): RunLength | undefined {
  const job = jobFor(
    PEERS.find(({ name }) => name === engine)!,
    workloadOf(workload),
    '',
    parsePeerOptions(args),
  );
  return (JSON.parse(JSON.stringify(job)) as typeof job).timed;
}

function enginesOf(workload: string, ...args: string[]): string[] {
  return PEERS.filter((peer) => takesPart(peer, workloadOf(workload), parsePeerOptions(args))).map(({ name }) => name);
}

suite('judged runs', () => {
  test('need both 5 s and either 1 GB or 5 million records', () => {
    const large = lengthOf('millrace', 'ingest-1k-4096')!;
    assert.deepEqual(
      [isOver(large, 1e9, 4.9), isOver(large, 976_562, 60), isOver(large, 976_563, 5)],
      [false, false, true],
    );
    const small = lengthOf('millrace', 'ingest-100-4096')!;
    assert.deepEqual([isOver(small, 4_999_999, 60), isOver(small, 5e6, 5)], [false, true]);
    assert.ok(isOver(lengthOf('millrace', 'ingest-1k-1')!, 1, 5));
    assert.ok(isOver(lengthOf('millrace', 'ingest-1k-8')!, 1, 5));
  });

  test('stop other engines at the cap, which the output states', () => {
    assert.ok(isOver(lengthOf('lmdb', 'ingest-1k-64', '--cap', '7')!, 1, 7));
    assert.ok(!isOver(lengthOf(AGAINST, 'ingest-1k-64', '--cap', '7')!, 1, 7));
    assert.match(lengthText(parsePeerOptions(['--cap', '7'])), /Other engines stop at 7 s/);
  });

  test('give way to --seconds, and other workloads stay short', () => {
    assert.equal(lengthOf('millrace', 'ingest-1k-4096', '--seconds', '2'), undefined);
    assert.match(lengthText(parsePeerOptions(['--seconds', '2'])), /at most 2 s, not the length/);
    assert.equal(lengthOf('millrace', 'ingest-16k-4096'), undefined);
  });

  test('have the engines that can decide them, unless --peers is given', () => {
    assert.deepEqual(enginesOf('ingest-1k-64', '--judged'), ['millrace', AGAINST, 'lmdb', 'better-sqlite3']);
    assert.deepEqual(enginesOf('reopen', '--judged'), ['millrace', AGAINST]);
    assert.ok(enginesOf('reopen', '--judged', '--peers', 'lmdb').includes('lmdb'));
    for (const [workload, engines] of JUDGED_WORKLOADS) {
      assert.ok(enginesOf(workload, '--judged').includes(AGAINST), workload);
      assert.ok(
        PEER_WORKLOADS.some(({ name }) => name === workload),
        workload,
      );
      for (const engine of engines)
        assert.ok(
          PEERS.some(({ name }) => name === engine),
          engine,
        );
    }
  });

  test('can give other engines fewer rounds, and run the trickle once', () => {
    const engines = PEERS.filter(({ name }) => ['millrace', AGAINST, 'lmdb'].includes(name));
    const rounds = (workload: string, ...args: string[]): number[] =>
      engines.map((peer) => roundsFor(peer, workloadOf(workload), parsePeerOptions(args)));
    assert.deepEqual(rounds('topic'), [3, 3, 3]);
    assert.deepEqual(rounds('topic', '--peer-rounds', '2'), [3, 3, 2]);
    assert.deepEqual(rounds('trickle'), [1, 1, 1]);
  });

  test('include HTTP with 128 connections, beside a server without storage', () => {
    const names = (...args: string[]): string[] => workloadsFor(parsePeerOptions(args)).map(({ name }) => name);
    assert.deepEqual(names('--judged', '--only', 'inbox'), ['http-inbox-128']);
    assert.deepEqual(names('--only', 'inbox', '--skip', '128'), ['http-inbox-8', 'http-inbox-slow']);
    assert.deepEqual(enginesOf('http-inbox-128', '--judged'), ['no storage', ...enginesOf('topic')]);
    assert.ok(!enginesOf('ingest-1k-64').includes('no storage'));
  });

  test('scan in whole passes', async () => {
    const log: PeerLog = {
      ...unreadable('the fake'),
      append: () => undefined,
      scan: async (visit) => {
        for (let index = 0; index < 4; index += 1) visit(new Uint8Array(2));
      },
      close: async () => undefined,
    };
    const length = { records: Infinity, seconds: Infinity, enough: { records: 9, seconds: 0 } };
    assert.equal((await scanAll(log, 4, [new Uint8Array(2)], length)).records, 12);
    assert.equal((await scanAll(log, 4, [new Uint8Array(2)])).records, 4);
  });
});

suite('millrace in the comparison', () => {
  test('has default options unless the window needs a longer queue', () => {
    const tuned = PEER_WORKLOADS.filter((workload) => openOptions({ ...workload, dir: '' }).wal !== undefined);
    assert.deepEqual(
      tuned.map(({ name }) => name),
      ['ingest-16k-4096'],
    );
  });

  test('is compared only with a checkout that is built', () => {
    assert.equal(parsePeerOptions(['--against', CHECKOUT]).against, CHECKOUT);
    assert.throws(() => parsePeerOptions(['--against', import.meta.dirname]), /must be a built millrace checkout/);
    assert.ok(allPeers(undefined).every(({ name }) => name !== AGAINST));
  });
});

suite('corpora', () => {
  test('random records are repeatable and incompressible', () => {
    const bytes = Buffer.concat(poolOf('random', 1_024));
    assert.ok(bytes.equals(Buffer.concat(poolOf('random', 1_024))));
    assert.ok(deflateSync(bytes).length >= bytes.length);
  });

  test('real records have the stated mean size', () => {
    const pool = poolOf('real', REAL_RECORD_BYTES);
    assert.equal(Math.round(Buffer.concat(pool).length / pool.length), REAL_RECORD_BYTES);
  });
});

test('with a live heap, scanning, following and the inbox server are judged, and all engines get that heap', () => {
  const args = ['--publish', '--heap', '300MiB'];
  const options = parsePeerOptions(args);
  const names = workloadsFor(options).map(({ name }) => name);
  assert.deepEqual(names, ['http-inbox-128', 'follow-1k', 'read-1k']);
  assert.deepEqual(enginesOf('follow-1k', ...args).toSorted(), ['better-sqlite3', 'lmdb', 'millrace', AGAINST]);
  assert.equal(lengthOf('millrace', 'follow-1k', ...args)?.enough?.seconds, 5);
  for (const peer of PEERS) assert.equal(jobFor(peer, workloadOf('read-1k'), '', options).heapBytes, 300 * 2 ** 20);
  assert.match(lengthText(options), /holds 300 MiB of live objects/);
  assert.throws(() => parsePeerOptions(['--heap', 'much']), /--heap must be a size/);
});
