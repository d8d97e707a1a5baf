/** The read APIs of a broker without sockets, on a time that only the test moves. */
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { OpenOptions, Store, Stream } from '../../../src/index.ts';
import type { Api, BrokerContext } from '../../../src/products/kafka/api.ts';
import { FETCH, Fetcher } from '../../../src/products/kafka/fetch/fetcher.ts';
import type { KafkaOptions } from '../../../src/products/kafka/options.ts';
import { Topics } from '../../../src/products/kafka/topics/topics.ts';
import { WireReader } from '../../../src/products/kafka/wire/reader.ts';
import type { Type } from '../../../src/products/kafka/wire/schema.ts';
import { totalBytes, WireWriter } from '../../../src/products/kafka/wire/writer.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';
import { atEnd } from '../../support/at-end.ts';
import { brokerContext, type Fields } from '../../support/kafka.ts';
import { steered } from '../../support/steered-object-store.ts';
import { StoreFolder } from '../../support/test-store.ts';
import { recordsIn } from './decode.ts';

export const LONG = { maxWaitMs: 5_000, minBytes: 1 };

interface Bucket {
  readonly root: string;
  reads: number;
  beforeRead: () => void | Promise<void>;
}

export class World {
  readonly time: SimulatedTime = new SimulatedTime();
  readonly errors: unknown[] = [];
  readonly store: Store;
  readonly bucket: Bucket;
  readonly context: BrokerContext;
  readonly topics: Topics;
  readonly fetcher: Fetcher;
  readonly client: Client = new Client(this);

  constructor(store: Store, bucket: Bucket, options: KafkaOptions, shared: boolean) {
    const onError = (error: unknown): number => this.errors.push(error);
    this.store = store;
    this.bucket = bucket;
    this.context = brokerContext(store, { ...options, onError }, { clock: this.time, timers: this.time, shared });
    this.topics = new Topics(this.context);
    this.fetcher = new Fetcher(this.context, this.topics);
  }

  async filled(name: string, count: number, bytes: number = 100): Promise<Stream> {
    const stream = await this.store.stream(name, { compression: 'none' });
    await stream.appendMany(Array.from({ length: count }, () => Buffer.alloc(bytes, name)));
    return stream;
  }
}

export async function openWorld(
  t: TestContext,
  options: KafkaOptions = {},
  storeOptions: Partial<OpenOptions> = {},
): Promise<World> {
  const folder = new StoreFolder(t);
  const bucket: Bucket = { root: join(folder.parent, 'bucket'), reads: 0, beforeRead: () => undefined };
  const objects = steered(bucket.root, async (call, key) => {
    if (call !== 'read' || !key.startsWith('segments/')) return;
    bucket.reads += 1;
    await bucket.beforeRead();
  });
  const wal = { slots: 2, slotBytes: 4 * 2 ** 20, flushInterval: 3_600_000 };
  const store = await folder.open({ wal, objects, compaction: false, ...storeOptions });
  const world = new World(store, bucket, options, storeOptions.wal === false);
  atEnd(t, () => world.topics.close());
  return world;
}

export class Client {
  readonly ending: AbortController = new AbortController();
  /** While it is set, responses count as unsent, and their `whenSent` actions gather here. */
  unsent: (() => void)[] | undefined;
  readonly #world: World;
  readonly #peer = { host: '127.0.0.1', advertised: { host: '127.0.0.1', port: 0 }, ending: this.ending.signal };

  constructor(world: World) {
    this.#world = world;
  }

  async call(
    api: Api<Pick<World, 'context' | 'topics' | 'fetcher'>>,
    version: number,
    fields: unknown,
  ): Promise<Fields> {
    const form = { version, flexible: version >= api.flexibleFrom };
    const overWire = (type: Type<unknown>, value: unknown): unknown => {
      const writer = Object.assign(new WireWriter(), form);
      type.write(writer, value);
      return type.read(Object.assign(new WireReader(Buffer.concat(writer.frame()).subarray(4)), form));
    };
    const actions: (() => void)[] = [];
    const whenSent = (action: () => void): unknown => (this.unsent ?? actions).push(action);
    const call = { version, clientId: '', peer: this.#peer, admitNext() {}, releaseRequest() {}, whenSent };
    const response = overWire(api.response, await api.handle(overWire(api.request, fields), call, this.#world));
    for (const action of actions) action();
    return response;
  }

  /** Partition 0 of each topic. `fields` go into the request and into each of its partitions. */
  async fetch(offsets: Record<string, number>, fields: Fields = {}, version: number = 12): Promise<Fields> {
    const topics = Object.entries(offsets).map(([topic, fetchOffset]) => ({
      topic,
      topicId: fields.topicId,
      partitions: [{ fetchOffset, partitionMaxBytes: 2 ** 20, ...fields }],
    }));
    const { responses } = await this.call(FETCH, version, { ...fields, topics });
    const answers: Fields = {};
    for (const [index, { topic }] of topics.entries()) {
      const [partition] = responses[index].partitions;
      const records = await recordsIn(partition.records);
      answers[topic] = {
        ...partition,
        bytes: totalBytes(partition.records),
        offsets: records.map(({ offset }) => Number(offset)),
        values: records.map(({ value }) => String(value)),
      };
    }
    return answers;
  }
}

/** Whether the promise outlasts all work that needs neither a disk nor a timer. */
export async function isWaiting(promise: Promise<unknown>): Promise<boolean> {
  let waiting = true;
  void promise.finally(() => (waiting = false));
  for (let turn = 0; turn < 10; turn += 1) await setImmediate();
  return waiting;
}
