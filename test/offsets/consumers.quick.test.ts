/** Consumers and how far they are behind, in a stream that goes on while they are asked for. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { TRACKING_ENTRY } from '../../src/record/tracking-format.ts';
import { consumerOffsets } from '../../src/offsets/consumers.ts';
import { SharedReferences } from '../../src/offsets/diskless/shared-references.ts';
import { ManualClock } from '../../src/base/clock.ts';
import { FlushedStream } from '../support/flushed-stream.ts';

type Method = (...values: unknown[]) => Promise<unknown>;

/** Answers as `inner` does, and lets the stream go on before the answer arrives. */
function overtaken(inner: Coordinator, goOn: () => Promise<void>): Coordinator {
  let last = Promise.resolve();
  return new Proxy(inner, {
    get: (target, name) => {
      const method = (Reflect.get(target, name, target) as Method).bind(target);
      return async (...values: unknown[]): Promise<unknown> => {
        const answer = await method(...values);
        last = last.then(goOn);
        await last;
        return answer;
      };
    },
  });
}

for (const [where, isShared] of [
  ['the log, read-only', false],
  ['the coordinator', true],
] as const) {
  test(`consumers in ${where} are as far behind as they were at one moment`, async () => {
    const stream = await FlushedStream.open();
    const { streamId, segments } = stream;
    /** One consumer is always done with everything. */
    const goOn = async (): Promise<void> => {
      const offset = stream.log.nextOffset;
      const offsets = { still: 0, quick: offset };
      stream.log.append(['a record']);
      if (!isShared) {
        const entries = Object.entries(offsets);
        stream.log.track(entries.map(([reference, at]) => ({ type: TRACKING_ENTRY.offset, reference, offset: at })));
      }
      await stream.flush();
      if (isShared) await stream.coordinator.storeOffsets(streamId, new Map(Object.entries(offsets)));
    };
    for (let record = 0; record < 5; record += 1) await goOn();
    const coordinator = overtaken(stream.coordinator, goOn);
    const host = {
      coordinator,
      clock: new ManualClock(),
      maxInterval: 1,
      later: () => () => undefined,
      addPendingId: () => undefined,
    };
    const references = isShared ? new SharedReferences(streamId, host) : undefined;
    const durableNextOffset = (_: number, stored: { nextOffset: number }): number => stored.nextOffset;
    const { consumers: found } = await consumerOffsets(
      { coordinator, segments, tail: { durableNextOffset } },
      streamId,
      references,
    );
    const [quick] = found;
    assert.ok(quick !== undefined && quick.offset >= 4);
    assert.deepEqual(found, [
      { reference: 'quick', offset: quick.offset, lag: 0 },
      { reference: 'still', offset: 0, lag: quick.offset },
    ]);
  });
}
