/** `POST /v1/batch`: appends and consumer offsets that become durable together, or not at all. */
import { commitBatchBody } from '../lines/batch-body.ts';
import { atomicBytesMax, checkIsJson, withBody } from './body.ts';
import type { Exchange } from './exchange.ts';

export async function commitBatch(exchange: Exchange): Promise<void> {
  const { store } = exchange.context;
  checkIsJson(exchange);
  const commit = (body: Buffer): Promise<object> =>
    exchange.patiently(commitBatchBody(store, body, exchange.withdrawal));
  exchange.json(await withBody(exchange, atomicBytesMax(exchange), commit));
}
