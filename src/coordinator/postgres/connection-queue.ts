/**
 * Where calls wait for a connection. The driver's own queue has a deadline, which would report a busy process as an
 * unreachable server. Here a call waits for as long as the server answers others.
 */
import type { Clock } from '../../base/clock.ts';
import type { PostgresSettings } from './options.ts';

/** Appends wait for the `urgent` calls, which therefore go first. */
export type Priority = 'urgent' | 'usual';

interface Waiter {
  readonly since: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  next?: Waiter;
}

/** A linked list: taking the first of a long array or set costs its length. */
interface Line {
  first?: Waiter | undefined;
  last?: Waiter;
}

/** From this many connections on, a writer keeps one for urgent calls. */
const RESERVE_FROM = 4;

export class ConnectionQueue {
  readonly #clock: Clock;
  readonly #patience: number;
  readonly #limits: Readonly<Record<Priority, number>>;
  readonly #waiting: Readonly<Record<Priority, Line>> = { urgent: {}, usual: {} };
  readonly #held: Record<Priority, number> = { urgent: 0, usual: 0 };
  #answeredAt = -Infinity;

  constructor(settings: Pick<PostgresSettings, 'maxConnections' | 'connectTimeout'>, isWriter: boolean, clock: Clock) {
    const { maxConnections, connectTimeout } = settings;
    const reserved = isWriter && maxConnections >= RESERVE_FROM ? 1 : 0;
    this.#limits = { urgent: maxConnections, usual: maxConnections - reserved };
    this.#patience = connectTimeout;
    this.#clock = clock;
  }

  /** Resolves when the pool has a connection for the caller, or room for a new one. */
  enter(priority: Priority): Promise<void> {
    return new Promise((resolve, reject) => {
      const [line, waiter] = [this.#waiting[priority], { since: this.#clock.monotonic(), resolve, reject }];
      if (line.last !== undefined) line.last.next = waiter;
      line.first ??= waiter;
      line.last = waiter;
      this.#admit();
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

  /** A call has given up on the server. So do those that have waited in silence, or each would take as long again. */
  lost(error: unknown): void {
    const before = this.#clock.monotonic() - this.#patience;
    if (this.#answeredAt > before) return;
    for (const line of Object.values(this.#waiting)) {
      for (; line.first !== undefined && line.first.since <= before; line.first = line.first.next)
        line.first.reject(error);
    }
  }

  #admit(): void {
    const [held, limits] = [this.#held, this.#limits];
    for (const priority of ['urgent', 'usual'] as const) {
      for (const line = this.#waiting[priority]; line.first !== undefined; line.first = line.first.next) {
        if (held[priority] >= limits[priority] || held.urgent + held.usual >= limits.urgent) break;
        held[priority] += 1;
        line.first.resolve();
      }
    }
  }
}
