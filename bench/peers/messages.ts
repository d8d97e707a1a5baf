/** Records as applications send them: strings, which each engine encodes in its own time. */
import { SeededRandom } from '../../src/base/random.ts';
import { recordPool } from '../../src/products/load/records.ts';
import { recordsOf } from '../start/corpus.ts';

/** What is stored beside the text: nothing, the key, the key and both headers, or the publisher's last id. */
export type Shape = 'alone' | 'key' | 'headers' | 'publisher';

export interface Message {
  readonly value: string;
  readonly key: string;
  readonly type: string;
  readonly traceId: string;
}

export const PUBLISHER = 'checkout-1';

const TYPES = ['order.created', 'order.paid', 'order.shipped', 'order.cancelled', 'cart.updated'];
const CUSTOMERS = 1_000_000;

/** The same in every run. */
export function messagePool(valueBytes: number): Message[] {
  return messagesOf(recordPool(valueBytes), new SeededRandom(valueBytes));
}

/** Results of football matches as JSON. One in nine is not ASCII. */
export function realMessages(): Message[] {
  return messagesOf(recordsOf('football.json'), new SeededRandom(1));
}

function messagesOf(records: readonly Buffer[], random: SeededRandom): Message[] {
  return records.map((record) => {
    const bytes = Buffer.from(random.bytes(16));
    return {
      value: record.toString(),
      // Decoded like a parsed request's field, because V8 keeps a concatenation as a rope.
      key: Buffer.from(`customer-${bytes.readUInt32LE(0) % CUSTOMERS}`).toString(),
      type: TYPES[bytes.readUInt32LE(4) % TYPES.length]!,
      traceId: bytes.toString('hex', 8),
    };
  });
}

/** New arrays for each append, as an application makes them. */
export function headersOf({ type, traceId }: Message): [string, string][] {
  return [
    ['type', type],
    ['trace-id', traceId],
  ];
}
