/** A primary and its synchronous standby, behind one address. */
import type { TestContext } from 'node:test';
import type { PostgresOptions } from '../../src/postgres.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { PostgresProxy } from '../support/postgres-proxy.ts';
import { PostgresServer } from '../support/postgres-server.ts';

export interface Cluster {
  readonly options: PostgresOptions;
  /** Crashes the primary. If the standby `lags`, that happens while commits wait for it, and they are undone. */
  failOver(lags: boolean): Promise<void>;
  /** Rows of a query on the current primary. */
  count(query: string): Promise<number>;
}

export async function startCluster(t: TestContext, bin: string): Promise<Cluster> {
  const primary = await PostgresServer.start(bin);
  atEnd(t, () => primary.stop());
  const standby = await primary.startStandby();
  atEnd(t, () => standby.stop());
  const address = new PostgresProxy(primary.options.port);
  await address.listen();
  atEnd(t, () => address.close());
  let current = primary;
  const count = async (query: string): Promise<number> => (await current.query(query)).length;
  const untilRow = (query: string): Promise<void> => until(query, async () => (await count(query)) > 0);
  await primary.script(`ALTER SYSTEM SET synchronous_standby_names = '*'`);
  await primary.script('SELECT pg_reload_conf()');
  await untilRow(`SELECT FROM pg_stat_replication WHERE sync_state = 'sync'`);
  return {
    options: { ...primary.options, port: address.port },
    count,
    failOver: async (lags) => {
      if (lags) {
        await standby.halt('immediate');
        await untilRow(`SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'`);
      }
      await primary.halt('immediate');
      // The address moves first, so that clients also meet the standby before its promotion.
      address.target = standby.options.port;
      if (lags) await standby.restart();
      await standby.promote();
      current = standby;
    },
  };
}
