/** A sender resumes after the last id, so that id must not be one that a crash can still lose. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { loadChecksum } from '../../src/codec/checksum.ts';
import type { LastPublished } from '../../src/coordinator/coordinator.ts';
import { MillraceError } from '../../src/errors/millrace-error.ts';
import { Publisher } from '../../src/publishers/publisher.ts';
import { SteppedWal } from '../support/stepped-wal.ts';

before(loadChecksum);

async function start() {
  const wal = await SteppedWal.open({ geometry: { slots: 2, slotBytes: 65_536 } });
  let lastPublished: LastPublished | undefined;
  const references = {
    ready: () => undefined,
    publisher: () => lastPublished,
    published: (_reference: string, publishingId: number, offset: number) =>
      void (lastPublished = { publishingId, offset }),
    forget: () => undefined,
  };
  const publisher = new Publisher('p', { stream: wal.stream(1), lane: () => wal.lane, references: () => references });
  return { wal, publisher };
}

test('with durable, the last id is reported only when its record is durable', async () => {
  const { wal, publisher } = await start();
  const appended = publisher.append(7, 'a');
  const reported: (number | undefined)[] = [];
  const last = publisher.lastPublishingId({ durable: true }).then((id) => reported.push(id));
  await wal.turn();
  assert.deepEqual(reported, []);
  await wal.write();
  await Promise.all([appended, last]);
  assert.deepEqual(reported, [7]);
});

test('with durable, an id whose write failed is never reported', async () => {
  const { wal, publisher } = await start();
  const failure = new MillraceError('ERR_MILLRACE_WRITE_FAILED', 'the disk failed');
  const calls = [publisher.append(7, 'a'), publisher.lastPublishingId({ durable: true })];
  wal.lane.fail(failure);
  await Promise.all(calls.map((call) => assert.rejects(call, failure)));
  await assert.rejects(publisher.lastPublishingId({ durable: true }), failure);
});

test('by default the last id counts appends in flight, so that a caller can number its records by it', async () => {
  const { wal, publisher } = await start();
  const appended = publisher.append(7, 'a');
  assert.equal(await publisher.lastPublishingId(), 7);
  await wal.write();
  await appended;
});
