/** The producer numbers each partition's records from 0, so a lost or repeated record has the wrong offset. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { open } from '../../../src/index.ts';
import type { CliProcess } from '../../cli/cli-process.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { shortOrLong } from '../../support/length.ts';
import { StoreFolder, texts } from '../../support/test-store.ts';
import { kcat, kill, serve, startPython, whyNoKafkaClients } from './programs.ts';

const KILLS = shortOrLong(2, 4);
const STREAMS = ['numbers', 'numbers@1', 'numbers@2'];

interface ClientEvent {
  readonly event: 'acknowledged' | 'read' | 'committed';
  readonly partition: number;
  readonly offset: number | null;
  readonly value: number;
}

/** How far the clients have come in each partition, and every promise that was broken to them. */
class Progress {
  readonly acknowledged = STREAMS.map(() => 0);
  readonly read = STREAMS.map(() => 0);
  readonly committed = STREAMS.map(() => 0);
  readonly problems: string[] = [];

  /** Resolves when the client has ended. */
  async watch(client: CliProcess): Promise<void> {
    createInterface(client.stdout).on('line', (line) => {
      const problem = this.#note(JSON.parse(line) as ClientEvent);
      if (problem !== undefined) this.problems.push(`${problem}: ${line}`);
    });
    const [errors] = await Promise.all([text(client.stderr), once(client, 'close')]);
    if (client.exitCode !== 0) this.problems.push(`a client failed: ${errors}`);
  }

  until(what: string, done: () => boolean): Promise<void> {
    return until(what, () => {
      assert.deepEqual(this.problems.slice(0, 5), []);
      return Promise.resolve(done());
    });
  }

  #note({ event, partition, offset, value }: ClientEvent): string | undefined {
    if (event === 'committed') {
      this.committed[partition] = offset!;
      return undefined;
    }
    // A retry of a batch from before the kill may be acknowledged without its offset.
    if (offset !== null && offset >= 0 && offset !== value) return 'wrong offset';
    if (event === 'acknowledged') {
      this.acknowledged[partition]!++;
      return undefined;
    }
    if (value < this.committed[partition]!) return 'read again after its commit';
    if (value > this.read[partition]!) return 'earlier records were skipped';
    this.read[partition] = Math.max(this.read[partition]!, value + 1);
    return undefined;
  }
}

test('kill -9 loses and repeats no acknowledged record or commit', { skip: whyNoKafkaClients() }, async (t) => {
  const { dir } = new StoreFolder(t);
  const flags = ['--kafka-partitions', String(STREAMS.length), '--kafka'];
  let server = await serve(t, dir, ...flags, '0');
  const { address } = server;
  const restart = async (): Promise<void> => {
    await kill(server.child);
    server = await serve(t, dir, ...flags, address.split(':')[1]!);
  };
  const progress = new Progress();
  const producer = startPython(t, 'kill_clients.py', 'produce', address);
  const produced = progress.watch(producer);
  await progress.until('the first acknowledgement', () => progress.acknowledged[0]! > 0);
  const consumer = startPython(t, 'kill_clients.py', 'consume', address);
  const consumed = progress.watch(consumer);

  for (let kills = 0; kills < KILLS; kills++) {
    // More than the producer keeps in flight, so both clients are at work again when the next kill comes.
    const goals = progress.acknowledged.map((count) => count + 300);
    await progress.until('new commits', () => goals.every((goal, index) => progress.committed[index]! >= goal));
    await restart();
  }
  producer.stdin.end();
  await produced;
  await progress.until('the last commit', () => isDeepStrictEqual(progress.committed, progress.acknowledged));
  consumer.stdin.end();
  await consumed;
  assert.deepEqual(progress.problems, []);
  assert.deepEqual(progress.read, progress.acknowledged);

  await restart();
  assert.deepEqual(await kcat(t, address, '-G counters -e -X auto.offset.reset=earliest numbers'), []);
  await kill(server.child);
  const store = await open(dir);
  atEnd(t, () => store.close());
  for (const [partition, name] of STREAMS.entries()) {
    const values = await texts((await store.stream(name)).read());
    assert.equal(values.length, progress.acknowledged[partition]);
    assert.equal(
      values.findIndex((value, index) => Number(value) !== index),
      -1,
    );
  }
  t.diagnostic(`records in each partition: ${progress.acknowledged.join(', ')}`);
});
