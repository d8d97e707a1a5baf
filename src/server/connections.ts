/** Notices clients that go away, and bounds what they leave behind. */
import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { clearInterval, setInterval } from '../base/event-loop.ts';
import { required } from '../base/assert.ts';
import { MillraceError } from '../errors/millrace-error.ts';

/** Writes that could not be withdrawn, such as durable offsets. Each holds a small body at most, or a place for one. */
export const ABANDONED_MAX = 1_024;
/** In milliseconds. */
const PROBE_INTERVAL = 1_000;
const KEEP_ALIVE_DELAY = 10_000;

/** The client has gone: nothing is left to answer. */
export class ClientGone extends Error {
  override readonly name = 'ClientGone';
}

/** Its requests share the signal: a response that waits in a pipeline has no event of its own when the client goes. */
export interface Connection {
  readonly gone: AbortSignal;
  /** Requests that change something, and have not ended. */
  writes: number;
}

export class Connections {
  readonly #all = new WeakMap<Socket, Connection>();
  readonly #open = new Set<Socket>();
  #probing: NodeJS.Timeout | undefined;
  #abandoned = 0;

  add(socket: Socket): void {
    const controller = new AbortController();
    setMaxListeners(0, controller.signal);
    const connection = { gone: controller.signal, writes: 0 };
    this.#all.set(socket, connection);
    if (this.#open.add(socket).size === 1) this.#probing = setInterval(() => this.#probe(), PROBE_INTERVAL).unref();
    socket.once('close', () => {
      this.#open.delete(socket);
      if (this.#open.size === 0) clearInterval(this.#probing);
      this.#abandoned += connection.writes;
      controller.abort(new ClientGone());
    });
  }

  of(socket: Socket): Connection {
    return required(this.#all.get(socket), 'a request comes on a known connection');
  }

  /** Runs a request that changes something. It counts as abandoned from when its client goes until it ends. */
  async writing(socket: Socket, work: () => Promise<void>): Promise<void> {
    const connection = this.of(socket);
    connection.writes += 1;
    if (connection.gone.aborted) this.#abandoned += 1;
    try {
      await work();
    } finally {
      connection.writes -= 1;
      if (connection.gone.aborted) this.#abandoned -= 1;
    }
  }

  /** Throws `ERR_MILLRACE_QUEUE_FULL` when no further write may begin. */
  checkBacklog(): void {
    if (this.#abandoned < ABANDONED_MAX) return;
    throw new MillraceError(
      'ERR_MILLRACE_QUEUE_FULL',
      `${this.#abandoned} writes whose clients have gone still wait for the store: try again later`,
    );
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
