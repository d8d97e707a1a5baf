/**
 * The handover between the WAL writer and the compressor. The policy is replaced by the test's own decisions. To
 * interleave the two in one thread, one runs at a gate between two shared accesses of the other.
 */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import * as fc from 'fast-check';
import { ManualClock } from '../../src/base/clock.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { Doorbell } from '../../src/ring/doorbell.ts';
import { HandoverWords } from '../../src/ring/handover-words.ts';
import type { LaneStart } from '../../src/ring/producer.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { compressionStats, type WalCompression } from '../../src/wal/compression-state.ts';
import { runCompressor } from '../../src/wal/compressor-loop.ts';
import { installGates } from '../ring/interleaving/gate.ts';
import { decide } from '../support/compression-decisions.ts';
import {
  DIRECTORY,
  NOTHING_FLUSHED,
  recover,
  recoveredText,
  SMALL_RING,
  SteppedLane,
} from '../support/stepped-lane.ts';

class Death extends Error {}

/** One stream, with one record in each block. */
class Pair {
  readonly lane: SteppedLane;
  readonly words: HandoverWords;
  readonly #disk: SimulatedDisk;
  readonly #lines: string[] = [];
  #flushed: LaneStart = NOTHING_FLUSHED;

  static async open(compression: WalCompression): Promise<Pair> {
    const disk = new SimulatedDisk({ directories: [DIRECTORY] });
    return new Pair(disk, await SteppedLane.open(disk, { compression }));
  }

  private constructor(disk: SimulatedDisk, lane: SteppedLane) {
    this.#disk = disk;
    this.lane = lane;
    this.words = new HandoverWords(lane.ring);
  }

  get durable(): number {
    return this.lane.producer.words.durableBlocks(0);
  }

  get compressed(): number {
    return compressionStats(this.lane.compression).blocks;
  }

  /** Closes blocks as far as the ring has room; a slot takes three or four. */
  close(blocks: number): void {
    for (let left = blocks; left > 0; left -= 1) {
      const offset = this.#lines.length;
      const value = `${offset},`.padEnd(9_000 + 3_000 * (offset % 4), 'v');
      if (!this.lane.append(1, value)) return;
      this.#lines.push(`${offset}:${value}`);
      this.lane.producer.closeBlock();
    }
  }

  flush(): void {
    const [slot] = this.lane.sealed;
    if (slot === undefined || slot.lastBlock >= this.durable) return;
    this.lane.sealed.shift();
    this.lane.release(slot);
    this.#flushed = { slotSequence: slot.slotSequence, blockSequence: slot.lastBlock };
  }

  restart(): void {
    this.lane.compressor.leave();
    this.lane.compressor.add({ ring: this.lane.ring, geometry: SMALL_RING });
  }

  /** Runs `work`, and `between` before each of its shared accesses and behind each store. */
  gated(work: () => unknown, between: () => void): void {
    let isNested = false;
    const pass = (): void => {
      if (isNested) return;
      isNested = true;
      try {
        between();
      } finally {
        isNested = false;
      }
    };
    const buffers = [this.lane.ring, this.lane.compression.counters.buffer as SharedArrayBuffer, this.lane.doorbell];
    const remove = installGates(buffers, { pass, block: () => assert.fail('nobody waits'), notify: () => undefined });
    try {
      work();
    } finally {
      remove();
    }
  }

  /** Everything that is closed is durable, and comes back. */
  async check(): Promise<void> {
    assert.equal(this.durable, this.#lines.length);
    const flushed = this.#flushed;
    const next = flushed.blockSequence + 1;
    const { ring, recovered } = await recover(this.#disk, { flushed, nextOffsets: new Map([[1, next]]) });
    assert.deepEqual(recoveredText(ring, recovered).get(1) ?? [], this.#lines.slice(next));
  }
}

/** Runs `scenario` for each gate of one step of the compressor, which it gets as `step`. */
async function atEachGate(
  compression: WalCompression,
  scenario: (pair: Pair, step: (atGate: () => void, later?: () => void) => void) => Promise<void>,
): Promise<void> {
  for (let gate = 0; ; gate += 1) {
    const pair = await Pair.open(compression);
    let passed = 0;
    await scenario(pair, (atGate, later) => {
      pair.gated(
        () => pair.lane.compressor.step(),
        () => {
          passed += 1;
          if (passed === gate + 1) atGate();
          else if (passed > gate) later?.();
        },
      );
    });
    if (passed > gate) continue;
    assert.ok(gate > 10, 'the step has compressed a block');
    return;
  }
}

before(loadChecksum);

test('no block is written while it is with the compressor', async () => {
  const pair = await Pair.open('always');
  pair.close(3);
  assert.deepEqual([pair.lane.writer.step(), pair.lane.writer.step()], [0, 0]);
  for (const passed of [1, 2, 3]) {
    assert.ok(pair.lane.compressor.step());
    while (pair.lane.writer.step() > 0);
    assert.deepEqual([pair.durable, pair.compressed], [passed, passed]);
  }
  assert.equal(pair.lane.compressor.step(), false);
  await pair.check();
});

test('the policy learns how much of the waiting blocks the flush would reuse', async (t) => {
  const tenths: number[] = [];
  decide(t, (_waiting, reusedShare) => {
    tenths.push(Math.round(10 * reusedShare!()));
    return false;
  });
  for (const streamsByBlock of [
    [1, 1],
    [1, 10],
    [10, 10],
  ]) {
    const { lane } = await Pair.open('auto');
    for (const streams of streamsByBlock) {
      for (let record = 0; record < 20; record += 1) assert.ok(lane.append(1 + (record % streams), 'v'.repeat(1_150)));
      lane.producer.closeBlock();
    }
    lane.writer.step();
  }
  assert.deepEqual(tenths, [10, 5, 0]);
});

test('a lane that is taken back waits for the block that the compressor is at', async (t) => {
  let wants = true;
  decide(t, () => wants);
  let waited = 0;
  await atEachGate('auto', async (pair, step) => {
    wants = true;
    pair.close(6);
    pair.lane.writer.step();
    pair.lane.compressor.step();
    let backAt: number | undefined;
    step(() => {
      wants = false;
      while (pair.lane.writer.step() > 0);
      assert.equal(pair.words.wanted, false);
      assert.equal(pair.durable, pair.words.busy ? pair.words.nextBlock : 6);
      if (pair.words.busy) waited += 1;
      else backAt = pair.words.nextBlock;
    });
    if (backAt !== undefined) assert.equal(pair.words.nextBlock, backAt, 'the compressor begins no other block');
    wants = false;
    while (pair.lane.writer.step() > 0);
    await pair.check();
    const before = pair.compressed;
    wants = true;
    pair.close(3);
    pair.lane.drain();
    assert.ok(pair.compressed > before, 'it is handed over again');
    await pair.check();
  });
  assert.ok(waited > 0);
});

test('wherever the compressor dies, the writer goes on raw, and another compressor can follow', async () => {
  const die = (): never => {
    throw new Death();
  };
  await atEachGate('always', async (pair, step) => {
    pair.close(4);
    pair.lane.drain();
    pair.close(2);
    try {
      step(die, die);
    } catch (error) {
      if (!(error instanceof Death)) throw error;
    }
    pair.lane.compressor.leave();
    while (pair.lane.writer.step() > 0);
    await pair.check();
    const before = pair.compressed;
    pair.restart();
    pair.close(2);
    pair.lane.drain();
    assert.equal(pair.compressed, before + 2);
    await pair.check();
  });
});

test('a drain needs no compressor, writes what came back compressed, and hands nothing over again', async () => {
  const pair = await Pair.open('always');
  pair.close(6);
  pair.lane.writer.step();
  pair.lane.compressor.step();
  pair.lane.writer.drain();
  assert.deepEqual([pair.compressed, pair.words.wanted, pair.lane.compressor.step()], [1, false, false]);
  await pair.check();
});

test('a drain waits for the block that the compressor is at', async () => {
  const pair = await Pair.open('always');
  pair.close(3);
  pair.lane.writer.step();
  pair.words.busy = true;
  let gates = 0;
  pair.gated(
    () => pair.lane.writer.drain(),
    () => {
      gates += 1;
      if (gates !== 200) return;
      assert.equal(pair.durable, 0);
      pair.words.busy = false;
    },
  );
  await pair.check();
});

test('a missing compressor is asked for once, and again after one has come and gone unused', async () => {
  const pair = await Pair.open('always');
  for (const requests of [1, 2]) {
    pair.restart();
    pair.lane.compressor.leave();
    for (let write = 0; write < 2; write += 1) {
      pair.close(1);
      pair.lane.drain();
    }
    assert.equal(pair.lane.compressorRequests, requests);
  }
  await pair.check();
});

test('a compressor that nobody needs ends, and gives its lanes back', async () => {
  const { lane, words } = await Pair.open('auto');
  lane.compressor.leave();
  const clock = new ManualClock(0);
  const lanes = [{ ring: lane.ring, geometry: SMALL_RING }];
  const served: boolean[] = [];
  const receive = (): (typeof lanes)[number] | undefined => {
    served.push(words.served);
    clock.advance(3_600_000);
    new Doorbell(lane.compression.bell).ring();
    return lanes.pop();
  };
  runCompressor({ role: 'compressor', doorbell: lane.doorbell, state: lane.compression }, receive, clock);
  assert.deepEqual([...served, words.served], [false, true, false]);
});

test('in any order of producer, flush, writer and compressor, every block is written once', async (t) => {
  let random = new SeededRandom(0);
  decide(t, () => random.below(3) > 0);
  let compressed = 0;
  await fc.assert(
    fc.property(fc.integer(), fc.constantFrom('auto' as const, 'always' as const), async (seed, mode) => {
      random = new SeededRandom(seed);
      const pair = await Pair.open(mode);
      const { writer, compressor } = pair.lane;
      const produce = [() => pair.close(1 + random.below(3)), () => pair.flush()];
      const write = (): unknown => writer.step();
      const compress = (): unknown => compressor.step();
      const sometimes = (moves: readonly (() => unknown)[]) => (): void => {
        if (random.below(6) > 0) return;
        for (let left = random.below(12); left > 0; left -= 1) moves[random.below(moves.length)]?.();
      };
      for (let turn = 0; turn < 30; turn += 1) {
        pair.gated(compress, sometimes([...produce, write, write]));
        pair.gated(write, sometimes([...produce, compress]));
        if (random.below(8) === 0) compressor.leave();
        else if (random.below(3) === 0) pair.restart();
      }
      pair.lane.drain();
      await pair.check();
      compressed += pair.compressed;
    }),
    { numRuns: 40 },
  );
  assert.ok(compressed > 200, `only ${compressed} blocks were compressed`);
});
