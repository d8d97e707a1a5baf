/** Appends through the Kafka listener, with a client that only sends batches that are already encoded. */
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import type * as Kafka from '../../src/products/kafka/index.ts';
import { APIS } from '../../src/products/kafka/network/messages.ts';
import { SocketInput } from '../../src/products/kafka/network/socket-input.ts';
import { WireReader } from '../../src/products/kafka/wire/reader.ts';
import { int16, int32, string } from '../../src/products/kafka/wire/schema.ts';
import { WireWriter } from '../../src/products/kafka/wire/writer.ts';
import { batchOf } from '../../test/kafka/records/batches.ts';
import { inputsOf } from './records.ts';
import { HOST, type Job, load, type Session, storedIn, streamNames } from './session.ts';

/** Below the listener's default limit on a batch. */
const BATCH_BYTES = 1e6;
const RECORD_OVERHEAD_BYTES = 12;
/** Both requests have this version, in which headers have no tags. */
const VERSION = 4;
const TIMEOUT = 60_000;

interface Produced {
  readonly responses: readonly { readonly partitionResponses: readonly { readonly errorCode: number }[] }[];
}

/** A call is a Produce request. What exceeds one batch goes to further partitions, as it does in a real client. */
export async function startKafka(job: Job): Promise<Session> {
  const batchRecords = Math.min(job.records, Math.floor(BATCH_BYTES / (job.recordBytes + RECORD_OVERHEAD_BYTES)));
  const numPartitions = Math.ceil(job.records / batchRecords);
  const next = inputsOf(job, String, (values) => {
    const encode = (count: number): Buffer => batchOf(values.slice(0, count), { timestamp: Date.now() });
    const full = encode(batchRecords);
    return Array.from({ length: numPartitions }, (_, index) => {
      const left = values.length - index * batchRecords;
      return { index, records: left < batchRecords ? encode(left) : full };
    });
  });
  const store = await (await load(job)).open(job.dir);
  const broker = await (await load<typeof Kafka>(job, 'kafka')).serveKafka(store, { host: HOST, port: 0 });
  const calls = streamNames(job).map(async (name) => {
    const ask = clientOf(Number(broker.address.split(':').at(-1)));
    const topic = { name, numPartitions, replicationFactor: 1, assignments: [], configs: [] };
    await ask('CreateTopics', { topics: [topic], timeoutMs: TIMEOUT });
    return async (): Promise<void> => {
      const topicData = [{ name, partitionData: next() }];
      const { responses } = (await ask('Produce', { acks: -1, timeoutMs: TIMEOUT, topicData })) as Produced;
      const failed = responses[0]!.partitionResponses.find(({ errorCode }) => errorCode !== 0);
      if (failed !== undefined) throw new Error(`Kafka error ${failed.errorCode}`);
    };
  });
  return { store, calls: await Promise.all(calls), stored: () => storedIn(store) };
}

/** A connection with one request in flight. */
function clientOf(port: number): (name: string, fields: object) => Promise<unknown> {
  const socket = connect({ host: HOST, port, noDelay: true });
  const input = new SocketInput(socket);
  const read = async (bytes: number): Promise<Buffer> =>
    (await input.read(bytes)) ?? assert.fail('the listener closed the connection');
  return async (name, fields) => {
    const api = APIS.find((each) => each.name === name)!;
    const writer = new WireWriter();
    int16.write(writer, api.key);
    int16.write(writer, VERSION);
    int32.write(writer, 0);
    string.write(writer, 'sweep');
    writer.version = VERSION;
    api.request.write(writer, fields);
    socket.cork();
    for (const chunk of writer.frame()) socket.write(chunk);
    socket.uncork();
    const reader = new WireReader(await read((await read(4)).readInt32BE()));
    int32.read(reader);
    reader.version = VERSION;
    return api.response.read(reader);
  };
}
