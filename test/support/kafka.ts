/** A Kafka listener for a test, with kafkajs and a client that sends single requests. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import kafkajs, { type Kafka } from 'kafkajs';
import { systemClock } from '../../src/base/clock.ts';
import { systemRandom } from '../../src/base/random.ts';
import { systemTimers } from '../../src/base/timers.ts';
import { Turns } from '../../src/base/turns.ts';
import type { Store } from '../../src/index.ts';
import type { BrokerContext } from '../../src/products/kafka/api.ts';
import { type KafkaBroker, type KafkaOptions, serveKafka } from '../../src/products/kafka/index.ts';
import { Listener } from '../../src/products/kafka/listener.ts';
import { APIS } from '../../src/products/kafka/network/messages.ts';
import { SocketInput } from '../../src/products/kafka/network/socket-input.ts';
import { kafkaSettings } from '../../src/products/kafka/options.ts';
import { WireReader } from '../../src/products/kafka/wire/reader.ts';
import { int16, int32, string } from '../../src/products/kafka/wire/schema.ts';
import { WireWriter } from '../../src/products/kafka/wire/writer.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { atEnd } from './at-end.ts';
import { openStore } from './test-store.ts';

/** Untyped, like parsed JSON. */
export type Fields = ReturnType<typeof JSON.parse>;

export interface StartedKafka {
  readonly store: Store;
  readonly broker: KafkaBroker;
  readonly kafka: Kafka;
  readonly connect: () => Promise<RawClient>;
  /** What `onError` got. */
  readonly errors: unknown[];
}

export async function startKafka(t: TestContext, options: KafkaOptions = {}, given?: Store): Promise<StartedKafka> {
  const store = given ?? (await openStore(t, { wal: { slots: 2, slotBytes: 4 * 1024 * 1024 } }));
  const errors: unknown[] = [];
  const broker = await serveKafka(store, { port: 0, onError: (error) => errors.push(error), ...options });
  atEnd(t, () => broker.close());
  return { store, broker, kafka: kafkaFor([broker.address]), errors, connect: () => rawClient(t, broker.address) };
}

/** A listener whose time stands still until the test moves it. The store's does not. */
export async function simulatedKafka(
  t: TestContext,
  store: Store,
  options: KafkaOptions = {},
  time = new SimulatedTime(),
) {
  const errors: unknown[] = [];
  const overrides = { clock: time, timers: time, shared: await store.isShared() };
  const context = brokerContext(store, { port: 0, onError: (error) => errors.push(error), ...options }, overrides);
  const broker = await new Listener(context).start();
  atEnd(t, () => broker.close());
  return { broker, errors, time, connect: () => rawClient(t, broker.address) };
}

export function kafkaFor(brokers: string[], config: Partial<kafkajs.KafkaConfig> = {}): Kafka {
  return new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: 60_000, ...config });
}

export function brokerContext(
  store: Store,
  options: KafkaOptions = {},
  overrides: Partial<BrokerContext> = {},
): BrokerContext {
  const system = { clock: systemClock, timers: systemTimers, random: systemRandom };
  return {
    store,
    settings: kafkaSettings(options),
    shared: false,
    fencedBatch: () => store.batch(),
    ...system,
    ...overrides,
  };
}

export async function rawClient(t: TestContext, address: string): Promise<RawClient> {
  const client = new RawClient(connect({ host: '127.0.0.1', port: Number(address.split(':').at(-1)), noDelay: true }));
  atEnd(t, () => client.socket.destroy());
  await once(client.socket, 'connect');
  return client;
}

function apiNamed(name: string): (typeof APIS)[number] {
  return APIS.find((api) => api.name === name) ?? assert.fail(`no API is called ${name}`);
}

/** With its size in front. */
export function requestBytes(
  name: string,
  version: number,
  fields: unknown = {},
  correlationId = 0,
  clientId = 'test',
): Buffer {
  const api = apiNamed(name);
  const writer = new WireWriter();
  int16.write(writer, api.key);
  int16.write(writer, version);
  int32.write(writer, correlationId);
  string.write(writer, clientId);
  writer.version = version;
  writer.flexible = version >= api.flexibleFrom;
  writer.noTags();
  api.request.write(writer, fields);
  return Buffer.concat(writer.frame());
}

export class RawClient {
  readonly socket: Socket;
  readonly closed: Promise<unknown>;
  clientId = 'test';
  readonly #input: SocketInput;
  readonly #turns = new Turns();
  #sent = 0;

  constructor(socket: Socket) {
    this.socket = socket.on('error', () => undefined);
    this.closed = new Promise((resolve) => socket.once('close', resolve));
    this.#input = new SocketInput(socket);
  }

  /** Expects no response. Returns the correlation id. */
  send(name: string, version: number, fields: unknown = {}): number {
    this.#sent += 1;
    this.socket.write(requestBytes(name, version, fields, this.#sent, this.clientId));
    return this.#sent;
  }

  /** Calls may overlap. */
  async call<Response = Fields>(name: string, version: number, fields: unknown = {}): Promise<Response> {
    const api = apiNamed(name);
    const correlationId = this.send(name, version, fields);
    const reader = new WireReader(await this.frame());
    assert.equal(int32.read(reader), correlationId);
    reader.version = version;
    reader.flexible = version >= api.flexibleFrom;
    if (name !== 'ApiVersions') reader.skipTags();
    return api.response.read(reader) as Response;
  }

  frame(): Promise<Buffer> {
    return this.#turns.take(async () => {
      const size = await this.#input.read(4);
      const frame = size && (await this.#input.read(size.readInt32BE()));
      if (frame === undefined) throw new Error('the connection was closed');
      return frame;
    });
  }
}
