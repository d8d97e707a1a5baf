/** A sender that drops what the store refuses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { queueFull } from '../../src/append/queue-bound.ts';
import { ManualClock } from '../../src/base/clock.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { HeldPublishers } from '../../src/publishers/held-publishers.ts';
import { Publisher } from '../../src/publishers/publisher.ts';
import { SteppedWal } from '../support/stepped-wal.ts';
import { coded } from '../support/test-store.ts';

/** Id 0 is in flight for a minute, and id 1 was refused at its start. */
async function afterRefusal() {
  await loadChecksum();
  const wal = await SteppedWal.open({ geometry: { slots: 2, slotBytes: 65_536 } });
  const [clock, references] = [new ManualClock(), new HeldPublishers(async () => undefined)];
  const host = { stream: wal.stream(1), clock, lane: () => wal.lane, references: () => references };
  const publisher = new Publisher('p', host);
  await publisher.lastPublishingId();
  const send = async (id: number) => (await Promise.all([publisher.append(id, 'v'), wal.write()]))[0];
  const first = publisher.append(0, 'v');
  publisher.refused([1], queueFull(2, 1));
  clock.advance(60_000);
  await Promise.all([first, wal.write()]);
  return { clock, send };
}

test('its first record after five idle seconds is stored, and a late retry is no duplicate', async () => {
  const { clock, send } = await afterRefusal();
  clock.advance(5_000);
  assert.deepEqual(await send(2), { offset: 1, duplicate: false });
  await assert.rejects(send(1), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'id 1', 'not stored'));
});

test('the time in which it waits for acknowledgements does not count', async () => {
  const { clock, send } = await afterRefusal();
  clock.advance(4_999);
  await assert.rejects(send(2), coded('ERR_MILLRACE_QUEUE_FULL', 'refused id 1'));
  assert.deepEqual(await send(1), { offset: 1, duplicate: false });
});
