/** Looks in the stream for the original of a retry, since a publisher remembers only its last id and offset. */
import { isMillraceError } from '../../../errors/millrace-error.ts';
import type { Stream } from '../../../index.ts';
import type { StagedRecords } from '../../../internal.ts';
import { MIB } from '../../../limits/limits.ts';
import { KafkaError } from '../errors.ts';

/** From the stream's end. The original of a retry is recent. */
const SEARCH_BYTES: number = 128 * MIB;

export interface Retry {
  readonly stream: Stream;
  readonly reference: string;
  readonly firstId: number;
  readonly records: StagedRecords;
}

/**
 * The base offset of a durable original, which may be `known`; `undefined` if it is not found or not contiguous.
 * Rejects if the original has other records: kafkajs uses sequences again after a request that it has given up.
 */
export async function checkOriginal(
  retry: Retry,
  known: number | undefined,
  searchBytes: number = SEARCH_BYTES,
): Promise<number | undefined> {
  const { length } = retry.records;
  try {
    const [first, last] = known === undefined ? await search(retry, searchBytes) : [known, known + length - 1];
    if (first === undefined) return undefined;
    const isContiguous = last === first + length - 1;
    await compare(retry, first, isContiguous ? length : 1);
    return isContiguous ? first : undefined;
  } catch (error) {
    // Records that are gone or corrupt must not stop their producer.
    if (isMillraceError(error) && !error.retryable) return known;
    throw error;
  }
}

/** The offsets of the first and the last record. */
async function search({ stream, reference, firstId, records }: Retry, bytes: number): Promise<(number | undefined)[]> {
  let last: number | undefined;
  let left = bytes;
  for await (const batch of stream.readBatches({ reverse: true })) {
    last ??= batch.publishedOffset(reference, firstId + records.length - 1);
    const first = batch.publishedOffset(reference, firstId);
    left -= batch.frameBytes;
    if (first !== undefined || left <= 0) return [first, last];
  }
  return [];
}

async function compare({ stream, records }: Retry, from: number, count: number): Promise<void> {
  const sent = records.toBatch();
  for await (const { offset, key, value } of stream.read({ from, limit: count })) {
    if (offset >= from + count) return;
    if (isSame(sent.key(offset - from), key) && isSame(sent.value(offset - from), value)) continue;
    throw new KafkaError('OUT_OF_ORDER_SEQUENCE_NUMBER', 'the producer has used these sequences for other records');
  }
}

function isSame(one: Buffer | null, other: Buffer | null): boolean {
  return one === null || other === null ? one === other : one.equals(other);
}
