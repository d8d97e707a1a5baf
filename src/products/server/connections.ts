/** Notices clients that go away, and bounds what they leave behind. Their writes go on, except in an outage. */
import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { required } from '../../base/assert.ts';
import { clearInterval, setInterval } from '../../base/event-loop.ts';
import { LOOK_INTERVAL, StallWatch } from '../../base/stall-watch.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { Store, StoreStats } from '../../index.ts';
import { PipelinedAppends } from './pipelined-appends.ts';

/** Writes whose clients have gone. Each holds a small body at most: the ring's queue and large bodies have bounds. */
export const ABANDONED_MAX = 8_192;
/** Those that are left in an outage cannot be withdrawn, such as durable offsets. */
export const ABANDONED_IN_OUTAGE_MAX = 1_024;
/** In milliseconds. */
const KEEP_ALIVE_DELAY = 10_000;

/** The client has gone: nothing is left to answer. */
export class ClientGone extends Error {
  override readonly name = 'ClientGone';
}

/** Its requests share the signals: a response that waits in a pipeline has no event of its own when the client goes. */
export interface Connection {
  readonly gone: AbortSignal;
  /** Aborted once the client has gone and the store is in an outage. */
  readonly withdrawal: AbortController;
  /** Requests that change something, and have not ended. */
  writes: number;
  readonly appends: PipelinedAppends;
}

export class Connections {
  readonly #store: Store;
  readonly #all = new WeakMap<Socket, Connection>();
  readonly #open = new Set<Socket>();
  /** Closed, with writes that have not ended. */
  readonly #left = new Set<Connection>();
  #abandoned = 0;
  readonly #watch: StallWatch;
  readonly #timer: NodeJS.Timeout;

  /** It watches the store until `stop` is called. */
  constructor(store: Store) {
    this.#store = store;
    this.#watch = new StallWatch(store.id);
    this.#timer = setInterval(() => this.#look(), LOOK_INTERVAL).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#watch.stop();
  }

  add(socket: Socket): void {
    const [going, withdrawal] = [new AbortController(), new AbortController()];
    setMaxListeners(0, going.signal, withdrawal.signal);
    const connection = { gone: going.signal, withdrawal, writes: 0, appends: new PipelinedAppends() };
    this.#all.set(socket, connection);
    this.#open.add(socket);
    socket.once('close', () => {
      this.#open.delete(socket);
      going.abort(new ClientGone());
      if (connection.writes === 0) return;
      this.#abandoned += connection.writes;
      this.#left.add(connection);
      this.#withdrawInOutage();
    });
  }

  of(socket: Socket): Connection {
    return required(this.#all.get(socket), 'a request comes on a known connection');
  }

  /** Runs a request that changes something. It counts as abandoned from when its client goes until it ends. */
  async writing(socket: Socket, work: () => Promise<void>): Promise<void> {
    const connection = this.of(socket);
    connection.writes += 1;
    if (connection.gone.aborted) {
      this.#abandoned += 1;
      this.#left.add(connection);
    }
    try {
      await work();
    } finally {
      connection.writes -= 1;
      if (connection.gone.aborted) this.#abandoned -= 1;
      if (connection.writes === 0) this.#left.delete(connection);
    }
  }

  /** Throws `ERR_MILLRACE_QUEUE_FULL` when no further write may begin. */
  checkBacklog(): void {
    if (this.#abandoned < ABANDONED_IN_OUTAGE_MAX || (this.#abandoned < ABANDONED_MAX && !this.#isOutage())) return;
    throw new MillraceError(
      'ERR_MILLRACE_QUEUE_FULL',
      `${this.#abandoned} writes whose clients have gone still wait for the store: try again later`,
    );
  }

  #look(): void {
    // A store with nothing to flush is idle, not stuck.
    if ((this.#stats()?.flush?.waiting ?? 0) === 0) this.#watch.reset();
    else this.#watch.look();
    this.#withdrawInOutage();
    this.#probe();
  }

  #withdrawInOutage(): void {
    if (!this.#isOutage()) return;
    for (const { withdrawal, gone } of this.#left) withdrawal.abort(gone.reason);
    this.#left.clear();
  }

  /** As long as the ring has room, failing flushes hold up no append. */
  #isOutage(): boolean {
    const ring = this.#watch.isFailing || this.#watch.isStalled ? this.#stats()?.ring : undefined;
    return ring !== undefined && ring.queuedBytes > 0 && ring.slotsInUse === ring.slots;
  }

  /** `undefined` once the store is closed, which ends its appends by itself. */
  #stats(): StoreStats | undefined {
    try {
      return this.#store.stats();
    } catch (error) {
      if (isMillraceError(error)) return undefined;
      throw error;
    }
  }

  /**
   * A socket whose body is held back is not read, so its end goes unnoticed. Keep-alive finds a peer that has gone, and
   * an empty write, which sends nothing, reports the failure.
   */
  #probe(): void {
    for (const socket of this.#open) {
      if (socket.isPaused() && socket.writable && socket.writableLength === 0) {
        socket.setKeepAlive(true, KEEP_ALIVE_DELAY).write('');
      }
    }
  }
}
