/** Counts how often this process waits for PostgreSQL. A proxy that did it would add to the latency. */
import type pg from 'pg';

export interface RoundTrips {
  count: number;
}

/**
 * The server ends its answer to each Query and Sync with ReadyForQuery. Messages that leave before the earlier ones are
 * answered share their round trip. It changes the driver for good.
 */
export function countRoundTrips({ Connection }: typeof pg): RoundTrips {
  const trips = { count: 0 };
  const unanswered = new WeakMap<object, number>();
  const before = (name: 'query' | 'sync' | 'emit', action: (connection: object, argument: unknown) => void): void => {
    const method = Reflect.get(Connection.prototype, name) as (...args: unknown[]) => unknown;
    Reflect.set(Connection.prototype, name, function (this: object, ...args: unknown[]): unknown {
      action(this, args[0]);
      return method.apply(this, args);
    });
  };
  const send = (connection: object): void => {
    const count = unanswered.get(connection) ?? 0;
    if (count === 0) trips.count += 1;
    unanswered.set(connection, count + 1);
  };
  before('query', send);
  before('sync', send);
  before('emit', (connection, name) => {
    if (name === 'readyForQuery') unanswered.set(connection, Math.max(0, (unanswered.get(connection) ?? 0) - 1));
  });
  return trips;
}
