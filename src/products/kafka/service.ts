/** A broker with its connections, for one term. Without a shared store, that lasts as long as the listener. */
import type { Socket } from 'node:net';
import { finishesWithin } from '../../base/bounded-wait.ts';
import { Semaphore } from '../../base/semaphore.ts';
import { MIB } from '../../limits/limits.ts';
import { memoryPlan } from '../../limits/memory-budget.ts';
import type { BrokerContext } from './api.ts';
import { type Broker, openBroker } from './broker.ts';
import type { Term } from './lease.ts';
import { Connection } from './network/connection.ts';
import type { Binding } from './options.ts';

const REQUEST_MEMORY_BYTES: number = 256 * MIB;
/** For closing the broker, and for releasing the lease. Either may meet an outage. */
const STEP_TIMEOUT = 5_000;

export type ListenerContext = Omit<BrokerContext, 'fencedBatch'>;

export class Service {
  readonly term: Term;
  readonly #broker: Broker;
  readonly #connections = new Set<Connection>();
  readonly #budgetBytes = memoryPlan().kafkaBytes;
  readonly #memory = new Semaphore(Math.min(REQUEST_MEMORY_BYTES, this.#budgetBytes));

  private constructor(broker: Broker, term: Term) {
    this.#broker = broker;
    this.term = term;
    term.lost.addEventListener('abort', () => this.#cutOff());
  }

  static async open(context: ListenerContext, term: Term): Promise<Service> {
    try {
      return new Service(await openBroker({ ...context, fencedBatch: () => term.fencedBatch() }), term);
    } catch (error) {
      await release(term, context);
      throw error;
    }
  }

  accept(socket: Socket, binding: Binding): void {
    // However small the budget, a client that stalls in one request leaves room for the others.
    const connection = new Connection(socket, binding, this.#broker, this.#memory, Math.floor(this.#budgetBytes / 2));
    this.#connections.add(connection);
    void connection.finished.then(() => this.#connections.delete(connection));
  }

  async close(): Promise<void> {
    const { context } = this.#broker;
    const { settings, timers } = context;
    for (const connection of this.#connections) connection.stop();
    const finished = Promise.all([...this.#connections].map((connection) => connection.finished));
    await finishesWithin(finished, settings.shutdownGrace, timers, { keepAlive: true });
    this.#cutOff();
    await finishesWithin(this.#broker.close(), STEP_TIMEOUT, timers, { keepAlive: true }).catch(settings.onError);
    await release(this.term, context);
  }

  #cutOff(): void {
    for (const connection of this.#connections) connection.destroy();
  }
}

/** A term that cannot be released expires. */
async function release(term: Term, { timers }: ListenerContext): Promise<void> {
  await finishesWithin(term.release(), STEP_TIMEOUT, timers, { keepAlive: true }).catch(() => undefined);
}
