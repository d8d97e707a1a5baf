/** Starts and stops serving: once on a store of its own, and term by term on a shared one. */
import { systemClock } from '../../base/clock.ts';
import { systemRandom } from '../../base/random.ts';
import { Signal } from '../../base/signal.ts';
import { systemTimers } from '../../base/timers.ts';
import { unlessAborted } from '../../errors/aborted.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { Store } from '../../index.ts';
import { Lease, type Term } from './lease.ts';
import { Acceptor } from './network/acceptor.ts';
import { type KafkaOptions, kafkaSettings } from './options.ts';
import { checkCrc32c } from './records/crc32c.ts';
import { type ListenerContext, Service } from './service.ts';

/** A Kafka listener. */
export interface KafkaBroker extends AsyncDisposable {
  /** Where it listens, such as `127.0.0.1:9092`: the bootstrap server for clients. */
  readonly address: string;
  /** Where the `extraListeners` listen, in their order. Absent if there are none. */
  readonly extraAddresses?: readonly string[];
  /** Whether it serves clients. False while it waits for the lease of a shared store, and after `close`. */
  readonly active: boolean;
  /** Answers the requests that have started, for up to `shutdownGrace`, and disconnects. The store stays open. */
  close(): Promise<void>;
}

/** Two listeners would each coordinate the same groups. */
const served = new WeakSet<Store>();

/**
 * Serves a store to Kafka clients, until the listener or the store is closed. On a shared store that another listener
 * serves, it resolves with a listener that is not `active` yet.
 * `ERR_MILLRACE_INVALID_ARGUMENT`: an option is wrong, or other machines could connect without a token or `noAuth`.
 * `ERR_MILLRACE_UNAVAILABLE`: a port is not free. `ERR_MILLRACE_READ_ONLY`: the store is read-only.
 * `ERR_MILLRACE_LOCKED`: the store is not shared, and has a listener already.
 * `ERR_MILLRACE_UNSUPPORTED`: the runtime is Bun or Deno.
 */
export async function serveKafka(store: Store, options: KafkaOptions = {}): Promise<KafkaBroker> {
  if (typeof (store as Partial<Store> | null | undefined)?.isShared !== 'function') {
    throw invalid('the first argument of serveKafka must be an open store');
  }
  checkCrc32c();
  const settings = kafkaSettings(options);
  const shared = await store.isShared();
  if (store.stats().ring === undefined) {
    throw new MillraceError('ERR_MILLRACE_READ_ONLY', 'a Kafka listener needs a store that is open for writing');
  }
  return new Listener({
    store,
    settings,
    shared,
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
  }).start();
}

/** @internal */
export class Listener implements KafkaBroker {
  address = '';
  declare extraAddresses?: readonly string[];
  readonly #context: ListenerContext;
  readonly #acceptor: Acceptor;
  readonly #lease: Lease;
  readonly #stopping = new AbortController();
  readonly #changed = new Signal();
  readonly #onStoreClose = (): void => void this.close();
  #service: Service | undefined;
  #running: Promise<void> = Promise.resolve();
  #closing: Promise<void> | undefined;

  constructor(context: ListenerContext) {
    this.#context = context;
    this.#lease = new Lease(context);
    // A client that is turned away tries its next bootstrap server.
    this.#acceptor = new Acceptor(context.settings, (socket, binding) =>
      this.active ? this.#service?.accept(socket, binding) : socket.destroy(),
    );
  }

  get active(): boolean {
    return this.#service?.term.lost.aborted === false && !this.#stopping.signal.aborted;
  }

  async start(): Promise<this> {
    const { store, shared, settings } = this.#context;
    try {
      // A client that waits for the port must find the listener ready. A lease is taken only with a port to serve on.
      if (!shared) this.#service = await this.#open();
      const [address = '', ...others] = await this.#acceptor.listen();
      this.address = address;
      if (others.length > 0) this.extraAddresses = others;
      if (shared) this.#service = await this.#open();
    } catch (error) {
      await this.#acceptor.close(this.#service?.close() ?? this.#running);
      throw error;
    }
    if (settings.noAuth) {
      const where = [this.address, ...(this.extraAddresses ?? [])].join(' or ');
      warn(
        'MILLRACE_KAFKA_NO_AUTH',
        `Kafka clients are not authenticated: whoever reaches ${where} can read, write and delete every topic`,
      );
    }
    store.once('close', this.#onStoreClose);
    this.#running = this.#run();
    return this;
  }

  close(): Promise<void> {
    this.#context.store.off('close', this.#onStoreClose);
    this.#stopping.abort();
    this.#changed.notify();
    this.#closing ??= this.#acceptor.close(this.#running);
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(): Promise<void> {
    const { settings, timers } = this.#context;
    const { signal } = this.#stopping;
    for (;;) {
      if (this.#service !== undefined) await this.#serve(this.#service);
      this.#service = undefined;
      await timers.sleep(this.#lease.interval, signal);
      if (signal.aborted) return;
      const opening = this.#open();
      try {
        this.#service = await unlessAborted(signal, () => opening);
      } catch (error) {
        // Closing does not wait for an outage to end.
        if (this.#closing === undefined) settings.onError(error);
        else opening.then((service) => service?.close()).catch(() => undefined);
      }
    }
  }

  async #open(): Promise<Service | undefined> {
    const { store, shared } = this.#context;
    const term = shared ? await this.#lease.tryAcquire(this.#stopping.signal) : soleTerm(store);
    return term && Service.open(this.#context, term);
  }

  async #serve(service: Service): Promise<void> {
    const { onActive, onError } = this.#context.settings;
    const { lost } = service.term;
    lost.addEventListener('abort', () => this.#changed.notify());
    const hasServed = this.active;
    if (hasServed) {
      const ended = this.#changed.wait();
      onActive(true);
      await ended;
    }
    if (lost.aborted) onError(lost.reason);
    if (lost.aborted && hasServed) onActive(false);
    await service.close();
  }
}

function soleTerm(store: Store): Term {
  if (served.has(store))
    throw new MillraceError('ERR_MILLRACE_LOCKED', 'the store has a Kafka listener: close it first');
  served.add(store);
  return {
    lost: new AbortController().signal,
    fencedBatch: () => store.batch(),
    release: async () => void served.delete(store),
  };
}
