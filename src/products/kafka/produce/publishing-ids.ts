/**
 * A producer's epoch and sequence as a publishing id, which the engine stores with the records:
 *
 * ```
 * epoch (15 bits) · midway (1) · times that the sequence has wrapped (6) · sequence (31)
 * ```
 *
 * `midway` says that the first batch seen of the epoch did not have sequence 0, so lower ids may be missing.
 */
import { KafkaError } from '../errors.ts';
import type { ProducerStamp } from '../records/batch-reader.ts';

const SEQUENCES: number = 2 ** 31;
const MIDWAY: number = 2 ** 37;
const EPOCH: number = 2 ** 38;

export function outOfOrder({ id, epoch, sequence }: ProducerStamp, expectedId: number): KafkaError {
  return new KafkaError(
    'OUT_OF_ORDER_SEQUENCE_NUMBER',
    `producer ${id} sent sequence ${sequence} in epoch ${epoch}, and the next must be ${expectedId % SEQUENCES}`,
  );
}

export function epochOf(publishingId: number): number {
  return Math.floor(publishingId / EPOCH);
}

export function sequenceOf(publishingId: number): number {
  return publishingId % SEQUENCES;
}

export function beganMidway(publishingId: number): boolean {
  return publishingId % EPOCH >= MIDWAY;
}

/** The id of a batch's first record, given the producer's `last`. Throws for a gap or an old epoch. */
export function firstIdOf(stamp: ProducerStamp, count: number, last: number | undefined): number {
  const { id, epoch, sequence } = stamp;
  if (last === undefined) return epoch * EPOCH + (sequence === 0 ? 0 : MIDWAY + sequence);
  if (epoch < epochOf(last)) {
    throw new KafkaError('INVALID_PRODUCER_EPOCH', `producer ${id} sent epoch ${epoch} after epoch ${epochOf(last)}`);
  }
  if (epoch > epochOf(last)) {
    if (sequence !== 0) throw outOfOrder(stamp, 0);
    return epoch * EPOCH;
  }
  const next = (last % MIDWAY) + 1;
  const behind = (next + SEQUENCES - sequence) % SEQUENCES;
  if (behind > next || behind > SEQUENCES / 2) throw outOfOrder(stamp, next);
  if (next - behind + count > MIDWAY) {
    // Clients answer this error by beginning a new epoch.
    throw new KafkaError('UNKNOWN_PRODUCER_ID', `producer ${id} must begin a new epoch after 2^37 records`);
  }
  return last + 1 - behind;
}
