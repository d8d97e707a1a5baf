/** Compressed writes leave older bytes between them: recovery passes over those, and erasure removes them. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import * as fc from 'fast-check';
import { loadChecksum } from '../../src/codec/checksum.ts';
import type { LaneStart } from '../../src/ring/producer.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { findBlocks } from '../../src/wal/scan.ts';
import {
  DIRECTORY,
  NOTHING_FLUSHED,
  pagesOf,
  recover,
  recoveredText,
  slotPath,
  SteppedLane,
  STORE_ID,
} from '../support/stepped-lane.ts';
import { coded } from '../support/test-store.ts';

const geometry = { slots: 2, slotBytes: 64 * 1024 };
const IDENTITY = { lane: 0, storeId: STORE_ID };

/** One stream, with one record in each block. */
class Rounds {
  readonly disk: SimulatedDisk;
  readonly lane: SteppedLane;
  flushed: LaneStart = NOTHING_FLUSHED;
  readonly #lines: string[] = [];

  static async open(): Promise<Rounds> {
    const disk = new SimulatedDisk({ directories: [DIRECTORY] });
    return new Rounds(disk, await SteppedLane.open(disk, { geometry, compression: 'always' }));
  }

  private constructor(disk: SimulatedDisk, lane: SteppedLane) {
    this.disk = disk;
    this.lane = lane;
  }

  /** One write of blocks of so many pages. */
  write(...pages: number[]): void {
    const values = pages.map((count) => pagesOf(count, 'v'));
    for (const value of values) this.#lines.push(`${this.#lines.length}:${value}`);
    this.lane.batch(1, ...values);
  }

  /** Seals the slot generation, and flushes the one before it. */
  turn(): void {
    this.lane.seal();
    const slot = this.lane.sealed.at(-2);
    if (slot === undefined) return;
    this.lane.release(slot);
    this.flushed = { slotSequence: slot.slotSequence, blockSequence: slot.lastBlock };
  }

  erasure(): Iterator<void, void> {
    return this.lane.writer.erase([{ ...IDENTITY, geometry, flushed: this.flushed }]);
  }

  /** Blocks of flushed slot generations that hold records. */
  stale(slotIndex: number, flushed: LaneStart = this.flushed): number {
    const blocks = findBlocks(this.disk.contentOf(slotPath(slotIndex)), IDENTITY);
    return blocks.filter((block) => block.slotSequence <= flushed.slotSequence && block.payloadBytes > 0).length;
  }

  async checkRecovery(): Promise<void> {
    const { flushed } = this;
    const next = flushed.blockSequence + 1;
    const { ring, recovered } = await recover(this.disk, { geometry, flushed, nextOffsets: new Map([[1, next]]) });
    assert.deepEqual(recoveredText(ring, recovered).get(1) ?? [], this.#lines.slice(next));
  }
}

/** Slot generations of writes of blocks, by their pages; a slot generation fits its slot. */
const slotGenerations = fc.array(
  fc.array(fc.oneof(fc.array(fc.integer({ min: 1, max: 2 }), { minLength: 1, maxLength: 2 }), fc.constant([3])), {
    minLength: 1,
    maxLength: 3,
  }),
  { minLength: 5, maxLength: 8 },
);

before(loadChecksum);

test('stale blocks between compressed writes never return, over several rounds of the ring', async () => {
  let stale = 0;
  await fc.assert(
    fc.property(slotGenerations, async (history) => {
      const rounds = await Rounds.open();
      for (const writes of history) {
        for (const pages of writes) rounds.write(...pages);
        await rounds.checkRecovery();
        stale += rounds.stale(rounds.lane.producer.slotSequence % 2);
        rounds.turn();
      }
    }),
    { numRuns: 20 },
  );
  assert.ok(stale > 20, `only ${stale} stale blocks were met`);
});

test('erasure removes the stale blocks between compressed writes, and an outdated manifest is refused', async () => {
  const rounds = await Rounds.open();
  for (let slotGeneration = 0; slotGeneration < 2; slotGeneration += 1) {
    rounds.write(...new Array<number>(15).fill(1));
    rounds.turn();
  }
  for (let write = 0; write < 3; write += 1) rounds.write(3, 2);
  assert.equal(rounds.stale(0), 9);
  await assert.rejects(recover(rounds.disk, { geometry }), coded('ERR_MILLRACE_WAL_CORRUPT', 'manifest is older'));
  for (const erasure = rounds.erasure(); erasure.next().done !== true;) await rounds.checkRecovery();
  assert.equal(rounds.stale(0), 0);
  assert.ok(!Buffer.from(rounds.disk.contentOf(slotPath(0))).includes('v'.repeat(100)));
});

test('an erasure between writes takes nothing that is needed, and leaves nothing that was flushed', async () => {
  await fc.assert(
    fc.property(slotGenerations, fc.iterator(fc.nat(3), { minLength: Infinity }), async (history, strides) => {
      const rounds = await Rounds.open();
      let running: { steps: Iterator<void, void>; flushed: LaneStart } | undefined;
      for (const writes of history) {
        for (const pages of writes) {
          rounds.write(...pages);
          for (let left = strides.next().value as number; left > 0; left -= 1) {
            running ??= { steps: rounds.erasure(), flushed: rounds.flushed };
            if (running.steps.next().done !== true) continue;
            assert.equal(rounds.stale(0, running.flushed) + rounds.stale(1, running.flushed), 0);
            running = undefined;
          }
        }
        await rounds.checkRecovery();
        rounds.turn();
      }
    }),
    { numRuns: 30 },
  );
});
