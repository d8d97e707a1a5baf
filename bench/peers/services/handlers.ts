/** The request handlers of the services, the same for every engine. They check whatever they read. */
import { SeededRandom } from '../../../src/base/random.ts';
import type { Message } from '../messages.ts';
import type { ServiceName, ServiceStore } from './service.ts';

export interface ServiceLoad {
  readonly streams: number;
  /** Concurrent handlers. */
  readonly window: number;
}

/** Serves one request. */
export type Handler = () => PromiseLike<unknown>;

const EVENTS_PER_ORDER = 4;
const CREATIONS_AT_ONCE = 100;
const STREAMS_VERIFIED = 200;
const RECORDS_VERIFIED = 50_000;
/** Primes, which scatter the records that are not ASCII over streams and time. */
const [STREAM_STRIDE, SEQUENCE_STRIDE] = [2_477, 1_013];

export class Service {
  /** Appends that were started. */
  operations = 0;
  readonly #store: ServiceStore;
  readonly #pool: readonly Message[];
  /** Records by stream. */
  readonly #counts: number[] = [];
  readonly #random = new SeededRandom(1);
  #nextDevice = 0;

  constructor(store: ServiceStore, pool: readonly Message[]) {
    this.#store = store;
    this.#pool = pool;
  }

  /** Creates the streams that exist beforehand, and returns the handlers. An account starts with one event. */
  async prepare(name: ServiceName, load: ServiceLoad): Promise<Handler[]> {
    const create = async (): Promise<void> => {
      while (this.#counts.length < load.streams) {
        const stream = this.#counts.push(0) - 1;
        await this.#store.create(stream);
        if (name === 'accounts') await this.#append(await this.#store.find(stream), stream);
      }
    };
    await Promise.all(Array.from({ length: CREATIONS_AT_ONCE }, create));
    return Promise.all(Array.from({ length: load.window }, (_, index) => this.#handler(name, index, load)));
  }

  /** Reads a sample of the streams whole. */
  async verify(): Promise<void> {
    const streams = this.#counts.length;
    const stride = Math.ceil(Math.max(streams / STREAMS_VERIFIED, this.operations / RECORDS_VERIFIED));
    for (let stream = streams - 1; stream >= 0; stream -= stride) {
      this.#checkAll(stream, await this.#store.read(await this.#store.find(stream)));
    }
  }

  async #handler(name: ServiceName, index: number, { streams, window }: ServiceLoad): Promise<Handler> {
    switch (name) {
      case 'inbox': {
        const handles = await Promise.all(this.#counts.map(async (_, stream) => this.#store.find(stream)));
        return () => {
          const stream = this.#random.below(streams);
          return this.#append(handles[stream], stream);
        };
      }
      case 'orders':
        return this.#orderHandler();
      case 'accounts':
        // No two handlers share an account, so each knows which event must be the last.
        return () => this.#account(index + window * this.#random.below(Math.ceil((streams - index) / window)));
      case 'trickle':
        return async () => {
          const stream = this.#nextDevice++ % streams;
          await this.#append(await this.#store.find(stream), stream);
        };
      case 'gateway':
      case 'topic': {
        const stream = index % streams;
        const send = this.#store.sender(await this.#store.find(stream), name === 'gateway');
        return () => {
          const sequence = this.#next(stream);
          return send(sequence, this.#message(stream, sequence));
        };
      }
    }
  }

  #orderHandler(): Handler {
    let stream: number | undefined;
    return async () => {
      if (stream === undefined || this.#counts[stream] === EVENTS_PER_ORDER) {
        stream = this.#counts.push(0) - 1;
        await this.#store.create(stream);
      }
      const handle = await this.#store.find(stream);
      this.#checkAll(stream, await this.#store.read(handle));
      const sequence = this.#next(stream);
      await this.#store.appendIfNext(handle, sequence, this.#message(stream, sequence).value);
    };
  }

  async #account(stream: number): Promise<void> {
    const handle = await this.#store.find(stream);
    this.#check(stream, this.#counts[stream]! - 1, await this.#store.last(handle));
    await this.#append(handle, stream);
  }

  #append(handle: unknown, stream: number): PromiseLike<unknown> {
    const sequence = this.#next(stream);
    return this.#store.append(handle, sequence, this.#message(stream, sequence).value);
  }

  #next(stream: number): number {
    this.operations += 1;
    return this.#counts[stream]!++;
  }

  #message(stream: number, sequence: number): Message {
    return this.#pool[(stream * STREAM_STRIDE + sequence * SEQUENCE_STRIDE) % this.#pool.length]!;
  }

  #checkAll(stream: number, values: readonly string[]): void {
    const count = this.#counts[stream]!;
    if (values.length !== count) throw new Error(`stream ${stream} has ${values.length} of ${count} records`);
    for (let sequence = 0; sequence < count; sequence += 1) this.#check(stream, sequence, values[sequence]);
  }

  #check(stream: number, sequence: number, value: string | undefined): void {
    if (value === this.#message(stream, sequence).value) return;
    throw new Error(`record ${sequence} of stream ${stream} is ${value ?? 'missing'}, not what was written`);
  }
}
