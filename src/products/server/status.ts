/** How the server and its store are: for load balancers, Prometheus and people. */
import { exposition } from '../../metrics/exposition.ts';
import type { Exchange } from './exchange.ts';

const METRICS_MEDIA_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

/** Fails once the store has stopped, so that a supervisor restarts the server. That would not cure a full disk. */
export function getHealth(exchange: Exchange): void {
  const code = exchange.context.store.failure?.code;
  if (code === undefined || code === 'ERR_MILLRACE_DISK_FULL') exchange.json({ status: 'ok' });
  else exchange.json({ status: 'failed', code }, 503);
}

/** Whether requests should come here: not while the server stops, and not while the store refuses appends or reads. */
export function getReadiness(exchange: Exchange): void {
  const { store, stopping } = exchange.context;
  store.replicaControl?.probe();
  const stats = stopping.aborted ? undefined : store.stats();
  const failure = stats && (stats.wal?.failure ?? store.failure?.code ?? stats.readFailure);
  // The message names the database, and this route takes no token.
  const why = store.failure?.details.reason === 'rolled back' ? { reason: 'rolled back' } : {};
  if (!stopping.aborted && failure === undefined) exchange.json({ status: 'ready' });
  else exchange.json(failure === undefined ? { status: 'stopping' } : { status: 'failed', code: failure, ...why }, 503);
}

export function getStats(exchange: Exchange): void {
  exchange.json(exchange.context.store.stats());
}

export async function getDisk(exchange: Exchange): Promise<void> {
  exchange.json(await exchange.patiently(exchange.context.store.diskUsage()));
}

export async function getMetrics(exchange: Exchange): Promise<void> {
  const { store, metrics } = exchange.context;
  const text = await exchange.patiently(store.freshMetrics());
  exchange.send(200, METRICS_MEDIA_TYPE, text + exposition(metrics.metrics()));
}
