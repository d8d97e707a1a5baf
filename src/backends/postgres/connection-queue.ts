/**
 * Where calls wait for a connection. The driver's own queue has a deadline, which would report a busy process as an
 * unreachable server. Here a call waits for as long as the server answers others, or up to `queueTimeout`. If it
 * answers nobody, a probe tells whether it is silent or all statements are slow.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { clearTimeout, setTimeout } from '../../base/event-loop.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { PostgresSettings } from './options.ts';

/** Appends and leases depend on the `urgent` calls, which therefore go first. */
export type Priority = 'urgent' | 'usual';

/** Rejects if the server does not answer. */
export type Probe = (signal: AbortSignal) => Promise<void>;

interface Waiter {
  readonly since: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  next?: Waiter;
  deadline?: NodeJS.Timeout;
}

/** A linked list: taking the first of a long array or set costs its length. */
interface Line {
  first?: Waiter | undefined;
  last?: Waiter;
}

/** From this many connections on, a writer keeps one for urgent calls. */
const RESERVE_FROM = 4;
/** Milliseconds that calls wait without an answer to anybody before the server is probed. */
const PROBE_AFTER = 1_000;

export class ConnectionQueue {
  readonly #clock: Clock;
  readonly #patience: number;
  readonly #timeout: number | undefined;
  readonly #limits: Readonly<Record<Priority, number>>;
  readonly #waiting: Readonly<Record<Priority, Line>> = { urgent: {}, usual: {} };
  readonly #held: Record<Priority, number> = { urgent: 0, usual: 0 };
  readonly #probe: Probe;
  readonly #closing: AbortController = new AbortController();
  #answeredAt = -Infinity;
  /** When a probe last had a reply. */
  #greetedAt: number = -Infinity;
  #isWatching: boolean = false;

  constructor(
    settings: Pick<PostgresSettings, 'maxConnections' | 'connectTimeout' | 'queueTimeout'>,
    isWriter: boolean,
    clock: Clock,
    probe: Probe,
  ) {
    const { maxConnections, connectTimeout } = settings;
    const reserved = isWriter && maxConnections >= RESERVE_FROM ? 1 : 0;
    this.#limits = { urgent: maxConnections, usual: maxConnections - reserved };
    this.#patience = connectTimeout;
    this.#timeout = settings.queueTimeout;
    this.#clock = clock;
    this.#probe = probe;
  }

  /** Resolves when the pool has a connection for the caller, or room for a new one. */
  enter(priority: Priority): Promise<void> {
    return new Promise((resolve, reject) => {
      const line = this.#waiting[priority];
      const waiter: Waiter = { since: this.#clock.monotonic(), resolve, reject };
      if (line.last !== undefined) line.last.next = waiter;
      line.first ??= waiter;
      line.last = waiter;
      this.#admit();
      if (line.first === undefined) return;
      if (this.#timeout !== undefined) waiter.deadline = setTimeout(expire, this.#timeout, line, waiter, this.#timeout);
      if (!this.#isWatching) void this.#watch();
    });
  }

  leave(priority: Priority): void {
    this.#held[priority] -= 1;
    this.#admit();
  }

  /** The server has answered a call, if only with a refusal. */
  answered(): void {
    this.#answeredAt = this.#clock.monotonic();
  }

  /**
   * A call has given up on the server. So do those that have waited in silence, or each would take as long again.
   * A call that failed on a new connection outweighs the probes, which a pooler answers without its server.
   */
  lost(error: unknown, onNewConnection: boolean = false): void {
    const before = this.#clock.monotonic() - this.#patience;
    if (this.#answeredAt > before || (this.#greetedAt > before && !onNewConnection)) return;
    for (const line of Object.values(this.#waiting)) {
      while (line.first !== undefined && line.first.since <= before) take(line, line.first).reject(error);
    }
  }

  /** Call it when nobody waits any more. */
  close(): void {
    this.#closing.abort();
  }

  async #watch(): Promise<void> {
    const { urgent, usual } = this.#waiting;
    const { signal } = this.#closing;
    this.#isWatching = true;
    for (let probedAt = -Infinity; (urgent.first ?? usual.first) !== undefined;) {
      const since = Math.min(urgent.first?.since ?? Infinity, usual.first?.since ?? Infinity);
      const now = this.#clock.monotonic();
      const rest = Math.max(since, this.#answeredAt, this.#greetedAt, probedAt) + PROBE_AFTER - now;
      if (rest > 0) await sleep(rest, undefined, { ref: false });
      else {
        probedAt = now;
        await this.#probe(signal).then(
          () => (this.#greetedAt = this.#clock.monotonic()),
          (error: unknown) => this.lost(error),
        );
      }
    }
    this.#isWatching = false;
  }

  #admit(): void {
    const [held, limits] = [this.#held, this.#limits];
    for (const priority of ['urgent', 'usual'] as const) {
      const line = this.#waiting[priority];
      while (line.first !== undefined) {
        if (held[priority] >= limits[priority] || held.urgent + held.usual >= limits.urgent) break;
        held[priority] += 1;
        take(line, line.first).resolve();
      }
    }
  }
}

function take(line: Line, waiter: Waiter): Waiter {
  assert(line.first === waiter, 'calls leave a line in order, because all have the same timeout');
  clearTimeout(waiter.deadline);
  line.first = waiter.next;
  return waiter;
}

function expire(line: Line, waiter: Waiter, timeout: number): void {
  const message = `no connection to PostgreSQL became free within ${timeout} ms: raise queueTimeout or maxConnections`;
  const details = { reason: 'no answer' };
  take(line, waiter).reject(new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { details }));
}
