/** `POST /v1/batch`: appends and consumer offsets that become durable together, or not at all. */
import { commitBatchBody } from '../lines/batch-body.ts';
import { atomicBytesMax, checkIsJson, withBody } from './body.ts';
import type { Exchange } from './exchange.ts';

export async function commitBatch(exchange: Exchange): Promise<void> {
  const { store, connections } = exchange.context;
  const { request } = exchange;
  const { appends } = connections.of(request.socket);
  checkIsJson(exchange);
  const commit = (body: Buffer): Promise<object> =>
    exchange.patiently(
      commitBatchBody(store, body, exchange.withdrawal, (streams) => appends.parsed(request, streams)),
    );
  exchange.json(await withBody(exchange, atomicBytesMax(exchange), commit));
}
