import assert from 'node:assert/strict';
import { it } from 'node:test';
import { gzipSync } from 'node:zlib';
import kafkajs from 'kafkajs';
import { attachProducer, MillraceError } from '../../../src/index.ts';
import { type CodeName, CODES } from '../../../src/products/kafka/errors.ts';
import * as format from '../../../src/products/kafka/records/batch-format.ts';
import { ENTRIES_MAX } from '../../../src/products/kafka/records/record-reader.ts';
import { type Fields, startKafka } from '../../support/kafka.ts';
import { collect, numbered, openStore, texts } from '../../support/test-store.ts';
import { batchOf } from '../records/batches.ts';
import { COMPRESSED_SAMPLES, SAMPLE_VALUES } from '../records/compressed-samples.ts';
import { produce, produceRequest } from './requests.ts';

/** Short fields are copied as floats: -0, a subnormal, and NaNs with payloads. */
const ODD_FLOATS = Buffer.from('00000000000000800100000000000000010000000000f07ffffff7fffffff7ff', 'hex');
const withByte = (at: number, byte: number): Buffer => batchOf(['a']).fill(byte, at, at + 1);
const withHeader = (name: string | Buffer | null, value = ''): Buffer => batchOf(['a', { headers: [[name, value]] }]);
const tooMany = { attributes: 1, count: ENTRIES_MAX + 1, body: () => gzipSync(Buffer.alloc(7 * ENTRIES_MAX + 7)) };

const REFUSED: [what: string, batch: Buffer | null, code: CodeName, version?: number][] = [
  ['null', null, 'INVALID_RECORD'],
  ['no record', batchOf([]), 'INVALID_RECORD'],
  ['two batches', Buffer.concat([batchOf(['a']), batchOf(['b'])]), 'INVALID_RECORD'],
  ['a cut batch', batchOf(['a']).subarray(0, -1), 'INVALID_RECORD'],
  ['a base offset', withByte(7, 1), 'INVALID_RECORD'],
  ['a wrong CRC', withByte(format.BATCH_HEADER_BYTES, 1), 'CORRUPT_MESSAGE'],
  ['magic 1', withByte(format.MAGIC_AT, 1), 'INVALID_RECORD'],
  ['magic 0', withByte(format.MAGIC_AT, 0), 'UNSUPPORTED_FOR_MESSAGE_FORMAT', 2],
  ['magic 3', withByte(format.MAGIC_AT, 3), 'CORRUPT_MESSAGE'],
  ['control', batchOf(['a'], { attributes: format.CONTROL }), 'INVALID_RECORD'],
  ['transactional', batchOf(['a'], { attributes: format.TRANSACTIONAL }), 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'],
  ['an unknown codec', batchOf(['a'], { attributes: 5 }), 'UNSUPPORTED_COMPRESSION_TYPE'],
  ['zstd too early', batchOf(['a'], { attributes: 4 }), 'UNSUPPORTED_COMPRESSION_TYPE', 6],
  ['no sequence', batchOf(['a'], { producer: 1, sequence: -1 }), 'INVALID_RECORD'],
  ['a record missing', batchOf(['a long value'], { count: 2 }), 'INVALID_RECORD'],
  ['a record too many', batchOf(['a', 'b'], { count: 1 }), 'INVALID_RECORD'],
  ['a wrong record length', batchOf(['a'], { body: (body) => body.fill(4, 0, 1) }), 'INVALID_RECORD'],
  ['a huge timestamp', batchOf(['a'], { timestamp: 2 ** 60 }), 'INVALID_TIMESTAMP'],
  ['a null header name', withHeader(null), 'INVALID_RECORD'],
  ['an empty header name', withHeader(''), 'INVALID_RECORD'],
  ['a binary header name', withHeader(Buffer.of(255)), 'INVALID_RECORD'],
  ['a long header name', withHeader('n'.repeat(256)), 'INVALID_RECORD'],
  ['large headers', withHeader('n', 'v'.repeat(65_536)), 'INVALID_RECORD'],
  ['a large key', batchOf(['a', { key: 'k'.repeat(65_537) }]), 'INVALID_RECORD'],
  ['a record larger than a slot', batchOf(['a', 'v'.repeat(70_000)]), 'INVALID_RECORD'],
  ['a large batch', batchOf(numbered(120, 'v'.repeat(10_000))), 'MESSAGE_TOO_LARGE'],
  ['millions of records', batchOf([], tooMany), 'MESSAGE_TOO_LARGE'],
];

it('stores nothing of an invalid batch, and the rest of its request', async (t) => {
  const { store, connect, errors } = await startKafka(t, {}, await openStore(t));
  const [stream, client] = [await store.stream('t'), await connect()];
  for (const [index, [what, batch, code, version = 9]] of REFUSED.entries()) {
    const { responses } = await client.call('Produce', version, produceRequest([batch, batchOf([what])]));
    const [refused, next] = responses[0].partitionResponses;
    assert.deepEqual([what, refused.errorCode, refused.baseOffset, next.baseOffset], [what, CODES[code], -1, index]);
    if (index === 0) assert.equal(errors.length, 0);
  }
  assert.equal((await produce(client, batchOf(['a']), 9, { acks: 2 })).errorCode, CODES.INVALID_REQUIRED_ACKS);
  assert.deepEqual(
    await texts(stream.read()),
    REFUSED.map(([what]) => what),
  );
  assert.equal(errors.length, 1);
  assert.match(String(errors), /topic t allows messages of 1048588 bytes/);
});

it('keeps nulls, empty fields, repeated headers and timestamps, in every version', async (t) => {
  const { store, connect } = await startKafka(t);
  const [stream, client] = [await store.stream('t'), await connect()];
  const headers = [null, Buffer.of(), Buffer.of(1)].map((value) => ['hé', value] as const);
  const sent = [
    { key: null, value: null, headers: [], timestampDelta: 0 },
    { key: Buffer.of(), value: Buffer.of(), headers, timestampDelta: -5_000 },
    { key: ODD_FLOATS, value: null, headers: [], timestampDelta: 2 ** 47 + 1 },
    { key: null, value: Buffer.alloc(9_000, 'abc'), headers, timestampDelta: 64 },
  ];
  for (let version = 0; version <= 11; version += 1) {
    const { baseOffset, logStartOffset, logAppendTimeMs } = await produce(client, batchOf(sent), version);
    assert.deepEqual([baseOffset, logStartOffset, logAppendTimeMs], [4 * version, version < 5 ? -1 : 4 * version, -1]);
    const read = await collect(stream.read());
    assert.deepEqual(
      read.map(({ key, value, headers, timestamp }) => ({ key, value, headers, timestampDelta: timestamp - 1_000 })),
      sent,
    );
    await stream.trim(4 * version + 4);
  }
  await produce(client, batchOf(['no timestamp'], { timestamp: -1 }));
  assert.ok(Number((await stream.get(48))?.timestamp) > Date.UTC(2020));
});

it('keeps the order of pipelined requests, whatever their compression and acks', async (t) => {
  const { store, connect } = await startKafka(t);
  const [stream, client] = [await store.stream('t'), await connect()];
  await Promise.all(
    COMPRESSED_SAMPLES.map(({ name, batch }) => {
      client.send('Produce', 9, produceRequest([batch], { acks: 0 }));
      return produce(client, batchOf([name]), 9, { acks: 1 });
    }),
  );
  assert.deepEqual(
    await texts(stream.read()),
    COMPRESSED_SAMPLES.flatMap(({ name }) => [...SAMPLE_VALUES, name]),
  );
});

it('creates no topic, and closes the connection when acks=0 fails', async (t) => {
  const client = await (await startKafka(t)).connect();
  assert.equal((await produce(client, batchOf(['a']))).errorCode, CODES.UNKNOWN_TOPIC_OR_PARTITION);
  client.send('Produce', 9, produceRequest([batchOf(['a'])], { acks: 0 }));
  await client.closed;
});

it("follows the topic's cleanup policy, timestamp type and size limit", async (t) => {
  const { store, connect } = await startKafka(t);
  const client = await connect();
  const settings = {
    'cleanup.policy': 'compact',
    'message.timestamp.type': 'LogAppendTime',
    'max.message.bytes': '100',
  };
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value }));
  const topics = [{ name: 't', numPartitions: 1, replicationFactor: 1, configs }];
  await client.call('CreateTopics', 5, { topics, timeoutMs: 600_000 });
  const { errorCode, recordErrors } = await produce(client, batchOf(['a', { key: '' }, 'c']));
  assert.deepEqual([errorCode, recordErrors.map((each: Fields) => each.batchIndex)], [CODES.INVALID_RECORD, [0, 2]]);
  assert.equal((await produce(client, batchOf([{ key: 'k'.repeat(33) }]))).errorCode, CODES.MESSAGE_TOO_LARGE);
  const batch = batchOf([{ key: 'k'.repeat(32) }], { producer: 1 });
  const answer = await produce(client, batch);
  assert.equal((await (await store.stream('t')).get(0))?.timestamp, answer.logAppendTimeMs);
  assert.deepEqual(await produce(client, batch), answer);
});

it('answers with errors that clients retry while a thread holds the stream, or the log has failed', async (t) => {
  const { store, connect } = await startKafka(t);
  const [stream, client] = [await store.stream('t'), await connect()];
  const thread = await attachProducer(await store.producer({ slots: 2, slotBytes: 65_536 }));
  await (await thread.stream('t')).append('held');
  const [first, second] = [batchOf(['a'], { producer: 1 }), batchOf(['b'], { producer: 1, sequence: 1 })];
  assert.equal((await produce(client, first)).errorCode, CODES.KAFKA_STORAGE_ERROR);
  assert.equal((await produce(client, batchOf(['a']), 3)).errorCode, CODES.NOT_LEADER_OR_FOLLOWER);
  await thread.close();
  assert.equal((await produce(client, second)).errorCode, CODES.OUT_OF_ORDER_SEQUENCE_NUMBER);
  assert.equal((await produce(client, first)).baseOffset, 1);
  stream.readParts().context.writer().fail(new MillraceError('ERR_MILLRACE_WRITE_FAILED', 'injected'));
  for (const batch of [second, second, batchOf(['a'])]) {
    assert.equal((await produce(client, batch)).errorCode, CODES.KAFKA_STORAGE_ERROR);
  }
});

it("lets no batch pass a producer's first, which came before the topic", async (t) => {
  const { store, connect } = await startKafka(t);
  const client = await connect();
  const send = async (sequence: number) => (await produce(client, batchOf(['a'], { producer: 1, sequence }))).errorCode;
  assert.equal(await send(0), CODES.UNKNOWN_TOPIC_OR_PARTITION);
  await store.stream('t');
  assert.deepEqual([await send(1), await send(0), await send(1)], [CODES.OUT_OF_ORDER_SEQUENCE_NUMBER, 0, 0]);
});

it('gives each producer a new id, and refuses transactions', async (t) => {
  const client = await (await startKafka(t)).connect();
  const init = (fields = {}): Promise<Fields> => client.call('InitProducerId', 4, fields);
  const first = await init();
  const second = await init(first);
  assert.deepEqual([second.errorCode, second.producerEpoch, second.producerId === first.producerId], [0, 0, false]);
  assert.equal((await init({ producerId: 5 })).errorCode, CODES.INVALID_REQUEST);
  assert.equal((await init({ transactionalId: 'x' })).errorCode, CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
});

it('takes the gzip batches of an idempotent kafkajs producer', async (t) => {
  const { store, kafka } = await startKafka(t);
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  const sending = {
    topic: 't',
    compression: kafkajs.CompressionTypes.GZIP,
    messages: [{ value: 'a' }, { value: 'b' }],
  };
  const answers = [...(await producer.send(sending)), ...(await producer.send(sending))];
  await producer.disconnect();
  assert.deepEqual(
    answers.map(({ baseOffset }) => baseOffset),
    ['0', '2'],
  );
  assert.deepEqual(await texts((await store.stream('t')).read()), ['a', 'b', 'a', 'b']);
});
