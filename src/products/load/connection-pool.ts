/** One thread's connections to a server. They are opened ahead and kept, so that no record waits for a handshake. */
import { setMaxListeners } from 'node:events';
import { messageOf } from '../../base/any-error.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { Client } from '../client/client.ts';
import { preciseNow } from './stamp.ts';

/** How long the opening of connections may go without any answer. */
export const CONNECT_SILENCE_MAX = 5_000;
/** Assumed where a server announces none. */
const IDLE_TIMEOUT_DEFAULT = 2_000;
/** A proxy on the way may have a shorter one than the server announces. */
const IDLE_TIMEOUT_MAX = 8_000;
/** Shares of the idle timeout: after these, a connection is pinged, and is too close to its end to be used. */
const PING_SHARE = 0.35;
const REUSE_SHARE = 0.9;
/** Each takes a port. */
const CONNECTIONS_MAX = 65_535;
const LOOK_INTERVAL = 10;

export interface ServerAccess {
  readonly url: string;
  readonly token: string;
}

/** A pool in this thread or another. */
export interface Connections {
  /** Resolves when the server has answered on `count` connections, or else with the reason why it has not. */
  open(count: number, signal: AbortSignal): Promise<string | undefined>;
  /** Closes them all. Later requests connect as they need to. */
  close(): Promise<void>;
}

export class ConnectionPool implements Connections {
  readonly access: ServerAccess;
  /** Each client has one connection. The last is used first. */
  #idle: { readonly client: Client; readonly since: number }[] = [];
  readonly #taken = new Set<Client>();
  readonly #pings = new Map<Client, Promise<void>>();
  /** 0 until the server has kept a connection. */
  #idleTimeout = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(access: ServerAccess) {
    this.access = access;
  }

  async open(count: number, interruption: AbortSignal): Promise<string | undefined> {
    // A busy server accepts one connection at a time, so only the time between two answers is limited.
    const silence = new AbortController();
    const timer = setTimeout(() => silence.abort(), CONNECT_SILENCE_MAX);
    const signal = AbortSignal.any([interruption, silence.signal]);
    setMaxListeners(0, signal);
    this.#timer ??= setInterval(() => this.#keepAlive(), LOOK_INTERVAL).unref();
    const greet = async (client: Client): Promise<void> => {
      this.#taken.add(client);
      await this.#ping(client, signal);
      timer.refresh();
      this.release(client);
    };
    try {
      // The server may have closed those of an earlier trial.
      await Promise.all(this.#idle.splice(0).map(({ client }) => greet(client)));
      const missing = Math.min(count - this.#idle.length - this.#pings.size, CONNECTIONS_MAX);
      await sideBySide(Array.from({ length: missing }), () => greet(this.#newClient()));
      return this.#idleTimeout === 0 ? 'the server keeps none for a second' : undefined;
    } catch (error) {
      return silence.signal.aborted ? `no answer for ${CONNECT_SILENCE_MAX / 1_000} s` : messageOf(error);
    } finally {
      clearTimeout(timer);
    }
  }

  /** A connection that is the caller's until `release` or `abandon`. It is a new one only if all are taken. */
  async take(): Promise<Client> {
    while (this.#idle.length === 0 && this.#pings.size > 0) await Promise.race(this.#pings.values());
    const client = this.#idle.pop()?.client ?? this.#newClient();
    this.#taken.add(client);
    return client;
  }

  release(client: Client): void {
    if (this.#taken.delete(client)) this.#idle.push({ client, since: preciseNow() });
  }

  /** Closes the connections that are taken, which fails their requests. */
  abandon(): void {
    for (const client of this.#taken) client.close();
    this.#taken.clear();
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.abandon();
    for (const { client } of this.#idle.splice(0)) client.close();
    for (const client of this.#pings.keys()) client.close();
    this.#pings.clear();
  }

  #newClient(): Client {
    return new Client(this.access.url, this.access.token);
  }

  /** A ping also reopens one that the server has closed. */
  #keepAlive(): void {
    if (this.#idleTimeout === 0) return;
    const period = PING_SHARE * this.#idleTimeout;
    const limit = preciseNow() - period;
    // A burst would show as latency, so pings are spread over the period, and leave half of the connections free.
    const pace = ((this.#idle.length + this.#pings.size) * LOOK_INTERVAL) / period;
    const room = Math.max(0, Math.ceil(Math.min(pace, (this.#idle.length - this.#pings.size) / 2)));
    const due = this.#idle.filter(({ since }) => since < limit).sort((left, right) => left.since - right.since);
    for (const { client } of due.slice(0, room)) {
      const putBack = (): void => {
        if (this.#pings.delete(client)) this.#idle.unshift({ client, since: preciseNow() });
      };
      this.#pings.set(client, this.#ping(client, AbortSignal.timeout(CONNECT_SILENCE_MAX)).then(putBack, putBack));
    }
    this.#idle = this.#idle.filter(({ client }) => !this.#pings.has(client));
  }

  #ping(client: Client, signal: AbortSignal): Promise<void> {
    return client.ping({
      path: '/healthz',
      signal,
      answered: ({ connection, 'keep-alive': keepAlive }) => {
        const seconds = /close/i.test(String(connection)) ? 0 : /timeout=(\d+)/.exec(String(keepAlive))?.[1];
        const timeout = seconds === undefined ? IDLE_TIMEOUT_DEFAULT : 1_000 * Number(seconds);
        if (timeout === 0) return;
        this.#idleTimeout = Math.min(timeout, IDLE_TIMEOUT_MAX);
        client.reuseFor(REUSE_SHARE * this.#idleTimeout);
      },
    });
  }
}
