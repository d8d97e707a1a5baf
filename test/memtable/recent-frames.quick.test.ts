/** A memtable indexes frames in batches, which no caller can observe. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { Memtable } from '../../src/memtable/memtable.ts';
import { allocateRing } from '../../src/ring/geometry.ts';
import { LogPositions } from '../../src/ring/log-positions.ts';
import { SMALL_RING } from '../support/stepped-lane.ts';

const STREAMS = 7;

/** Frames of one record each, round-robin, in the first slot generation. */
function filled(frames: number): Memtable {
  const positions = new LogPositions(SMALL_RING, 0);
  positions.endSlotGeneration(SMALL_RING.slotBytes);
  const memtable = new Memtable(allocateRing(SMALL_RING), positions);
  for (let frame = 0; frame < frames; frame += 1) {
    memtable.add(1 + (frame % STREAMS), Math.floor(frame / STREAMS), frame);
  }
  return memtable;
}

it('every frame is found after several batches without a lookup', () => {
  const frames = 20_000;
  const memtable = filled(frames);
  for (let frame = 0; frame < frames; frame += 1) {
    assert.equal(memtable.positionOf(1 + (frame % STREAMS), Math.floor(frame / STREAMS)), frame);
  }
});

it('streams are counted without an earlier lookup', () => {
  assert.equal(filled(20).streamCount, STREAMS);
  assert.equal(filled(20).streamsIn(0), STREAMS);
});

it('frames that were never looked up do not return after they are dropped', () => {
  const flushed = filled(20);
  flushed.dropThrough(0);
  assert.equal(flushed.streamCount, 0);
  const deleted = filled(20);
  deleted.dropStream(1);
  assert.equal(deleted.firstOffset(1), undefined);
});

it('a slot generation of many streams is gone at once, and its sweep leaves later frames alone', async () => {
  const streams = 30_000;
  const positions = new LogPositions(SMALL_RING, 0);
  positions.endSlotGeneration(SMALL_RING.slotBytes);
  const memtable = new Memtable(allocateRing(SMALL_RING), positions);
  for (let streamId = 1; streamId <= streams; streamId += 1) memtable.add(streamId, 0, 0);
  memtable.add(streams, 1, positions.of(1, 0));
  memtable.dropThrough(0);
  memtable.add(streams - 1, 1, positions.of(1, 64));
  for (let turn = 0; turn < 8; turn += 1) {
    const firsts = [streams, streams - 1, streams - 2].map((streamId) => memtable.firstOffset(streamId));
    assert.deepEqual([firsts, memtable.streamCount], [[1, 1, undefined], 2]);
    await setImmediate();
  }
});
