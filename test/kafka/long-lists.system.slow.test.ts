/** Each list of each request at the limit of elements, against a server with the heap of a small container. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { test } from 'node:test';
import { APIS } from '../../src/products/kafka/network/messages.ts';
import { ELEMENTS_MAX, WireReader } from '../../src/products/kafka/wire/reader.ts';
import { MAIN, nextLines } from '../cli/cli-process.ts';
import { atEnd } from '../support/at-end.ts';
import { type Fields, rawClient } from '../support/kafka.ts';
import { shortOrLong } from '../support/length.ts';
import { StoreFolder } from '../support/test-store.ts';
import { batchOf } from './records/batches.ts';

const INDEX = /^(partition|partitionIndex|index)$/;
const CONCURRENT = ['Fetch', 'ListOffsets', 'OffsetForLeaderEpoch', 'DeleteGroups'];
const BATCH = batchOf(['x']);

/** Gives a schema zeros, the name `t`, and lists of one. */
class Sample extends WireReader {
  override take = (): number => 0;
  override text = (): string => 't';
  override length = (): number => 1;
}

function elementsIn(value: Fields): number {
  if (typeof value !== 'object' || Buffer.isBuffer(value) || value === null) return 0;
  return Object.values(value).reduce<number>((sum, each) => sum + elementsIn(each), Array.isArray(value) ? 1 : 0);
}

function distinct(value: Fields, index: number): Fields {
  if (typeof value !== 'object') return typeof value === 'string' ? `t${index}` : index;
  const copy = { ...value };
  for (const key in copy) if (typeof copy[key] === 'string' && key !== 'topicId') copy[key] = `t${index}`;
  for (const key in copy) if (INDEX.test(key)) copy[key] = index;
  return copy;
}

/** The request once for each of its lists, with that one as long as it may be. */
function* stretched(fields: Fields): Generator<[path: string, fields: Fields]> {
  for (const [key, list] of Object.entries<Fields>(fields ?? {})) {
    if (!Array.isArray(list) || list.length === 0) continue;
    const length = Math.floor((ELEMENTS_MAX - 10) / elementsIn(list));
    yield [key, { ...fields, [key]: Array.from({ length }, (_, index) => distinct(list[0], index)) }];
    for (const [path, inner] of stretched(list[0])) yield [`${key}.${path}`, { ...fields, [key]: [inner] }];
  }
}

test('every request is answered at the limit of elements, within a heap of 256 MiB', async (t) => {
  const flags = ['--host', '127.0.0.1', '--port', '0', '--kafka', '0', '--json'];
  const server = spawn(process.execPath, ['--max-old-space-size=256', MAIN, 'serve', new StoreFolder(t).dir, ...flags]);
  atEnd(t, () => server.kill('SIGKILL'));
  server.stderr.resume();
  const { kafka, url } = JSON.parse((await nextLines(server, 1))[0]!);
  const ask = async (name: string, version: number, path: string, fields: Fields): Promise<void> => {
    await fetch(`${url}/v1/streams/t`, { method: 'PUT', headers: { connection: 'close' } });
    const client = await rawClient(t, kafka);
    client.send(name, version, { ...fields, acks: 1 });
    await assert.doesNotReject(client.frame(), `${name} with many ${path}`);
    client.socket.destroy();
  };
  for (const { name, versions, request } of shortOrLong(
    APIS.filter(({ name }) => CONCURRENT.includes(name)),
    APIS,
  )) {
    // Later versions of Fetch name topics by id.
    const version = Math.min(versions[1], 12);
    const sample: Fields = request.read(Object.assign(new Sample(Buffer.alloc(16)), { version }));
    for (const [path, fields] of stretched(sample)) await ask(name, version, path, fields);
  }
  const topics = Array.from({ length: 120_000 }, (_, index) => ({ name: `t${index}`, partitions: [{}] }));
  await Promise.all([1, 2, 3, 4].map(() => ask('ListOffsets', 1, 'topics on four connections', { topics })));
  const partitionData = Array.from({ length: ELEMENTS_MAX - 1 }, () => ({ index: 0, records: BATCH }));
  await ask('Produce', 9, 'batches', { topicData: [{ name: 't', partitionData }] });
});
