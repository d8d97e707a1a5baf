/** Changes to what a stream knows of its consumers and publishers. */
import { assert } from '../../base/assert.ts';
import { PUBLISHERS_MAX, REFERENCES_MAX } from '../../limits/limits.ts';
import { isTimedMarker } from '../../record/offset-markers.ts';
import { crowdedOut } from '../../record/tracking-eviction.ts';
import type { OffsetsStored, PublishersMarked } from './event.ts';
import type { StreamRow } from './rows.ts';
import type { State } from './state.ts';

/** Consumers below the log start were not counted against the limit: they go when they are too many. */
export function storeOffsets(state: State, { streamId, stored, removed }: OffsetsStored): void {
  const stream = state.stream(streamId);
  const consumers = stream.writableConsumers();
  for (const reference of removed) state.setConsumer(stream, reference, undefined);
  for (const { reference, offset } of stored) state.setConsumer(stream, reference, offset);
  for (const reference of crowdedOut(consumers, stream.firstOffset)) state.setConsumer(stream, reference, undefined);
  assert(consumers.size <= REFERENCES_MAX, 'the number of consumers was judged before');
}

export function setLastIds(stream: StreamRow, { marks, forgotten }: PublishersMarked): void {
  const publishers = stream.writablePublishers();
  for (const { reference, publishingId, offset } of marks) {
    assert(offset < stream.nextOffset, 'a last id names a committed record');
    if (!publishers.has(reference)) stream.publisherCount += 1;
    publishers.set(reference, { publishingId, offset });
  }
  for (const reference of forgotten) {
    assert(publishers.delete(reference), 'only a publisher that is there is forgotten');
    stream.publisherCount -= 1;
  }
  assert(stream.publisherCount <= PUBLISHERS_MAX, 'the number of publishers was judged before');
}

/** The offsets go to other records, of which the markers say nothing. */
export function dropTruncatedDates(state: State, stream: StreamRow): void {
  for (const [reference, offset] of stream.consumers) {
    if (offset >= stream.nextOffset && isTimedMarker(reference)) state.setConsumer(stream, reference, undefined);
  }
}

/** A stream may never store an offset again, and its useless markers would keep the room from other streams. */
export function dropTrimmedDates(state: State, stream: StreamRow): void {
  if (state.dateMarkers === 0) return;
  for (const [reference, offset] of stream.consumers) {
    if (offset < stream.firstOffset && isTimedMarker(reference)) state.setConsumer(stream, reference, undefined);
  }
}
