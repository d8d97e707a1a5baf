/** Power losses and flushes of a log that `'auto'` switches between raw and compressed blocks. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { KIB } from '../../src/limits/limits.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import type { LaneStart, SealedSlot } from '../../src/ring/producer.ts';
import { randomSurvival } from '../../src/testing/disk/power-loss.ts';
import { type DiskSnapshot, SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { compressionStats } from '../../src/wal/compression-state.ts';
import { findBlocks } from '../../src/wal/scan.ts';
import { decide } from '../support/compression-decisions.ts';
import { flushedChunks } from '../support/stepped-flush.ts';
import {
  DIRECTORY,
  type LaneSettings,
  NOTHING_FLUSHED,
  pathOfSlotGeneration,
  recover,
  recoveredText,
  SteppedLane,
  STORE_ID,
} from '../support/stepped-lane.ts';

const geometry = { slots: 3, slotBytes: 256 * KIB };
/** The flush reuses the pieces of the largest. */
const VALUE_BYTES = [40, 700, 3_000, 6_000, 18_000];
const LIVES = 4;
const WRITES_PER_LIFE = 50;

/** One lane over several lives, each of which ends with a power loss in a write. */
class History {
  /** Of each flushed slot generation, a letter for each block in its file: `r` is raw, `c` compressed. */
  readonly slotGenerations: string[] = [];
  /** Power losses that took a block of the write under way. */
  readonly torn = { raw: 0, compressed: 0 };
  /** Bytes of slot generations with both kinds of block that their flush could reuse. */
  reusedBytes = 0;
  readonly #random: SeededRandom;
  readonly #streams: number;
  #disk: SimulatedDisk;
  #records: { readonly block: number; readonly streamId: number; readonly line: string }[] = [];
  #flushed: LaneStart = NOTHING_FLUSHED;

  constructor(random: SeededRandom, streams: number, direct: boolean) {
    this.#random = random;
    this.#streams = streams;
    this.#disk = new SimulatedDisk({ directories: [DIRECTORY], direct });
  }

  async live(): Promise<void> {
    const lane = await SteppedLane.open(this.#disk, { ...this.#settings(), compression: 'auto' });
    this.#records = this.#records.filter(({ block }) => block < lane.recovered.start.blockSequence);
    lane.sealed.push(...lane.recovered.slotGenerations);
    let torn: SimulatedDisk | undefined;
    for (let writes = 0; writes < WRITES_PER_LIFE || torn === undefined;) {
      for (let left = this.#random.below(4); left > 0; left -= 1) this.#block(lane);
      for (let left = this.#random.below(4); left > 0; left -= 1) lane.compressor.step();
      const remains = await this.#write(lane);
      if (remains === undefined) continue;
      torn = remains[0];
      writes += 1;
      // The life must not flush what its last power loss takes.
      if (writes < WRITES_PER_LIFE || torn === undefined) await this.#flush(lane);
    }
    this.#disk = torn;
  }

  /** As much of it as the ring has room for. */
  #block(lane: SteppedLane): void {
    const random = this.#random;
    for (let left = 1 + random.below(3); left > 0; left -= 1) {
      const streamId = 1 + random.below(this.#streams);
      const offset = lane.stream(streamId).nextOffset;
      const noise = Buffer.from(random.bytes(4 + random.below(400))).toString('hex');
      const bytes = VALUE_BYTES[random.below(VALUE_BYTES.length)] as number;
      const value = noise.padEnd(bytes, noise).slice(0, bytes);
      if (!lane.append(streamId, value)) break;
      this.#records.push({ block: lane.producer.blockSequence, streamId, line: `${offset}:${value}` });
    }
    lane.producer.closeBlock();
  }

  /** Loses power at each step of a write and after it. Returns the disks that lack a block; `undefined` if idle. */
  async #write(lane: SteppedLane): Promise<SimulatedDisk[] | undefined> {
    const cuts: [snapshot: DiskSnapshot, acknowledged: number][] = [];
    const cut = (): void => void cuts.push([this.#disk.snapshot(), durableBlocks(lane)]);
    this.#disk.onStep = cut;
    if (lane.writer.step() === 0) return undefined;
    cut();
    const torn: SimulatedDisk[] = [];
    for (const [snapshot, acknowledged] of cuts) {
      const disk = SimulatedDisk.afterPowerLoss(snapshot, randomSurvival(this.#random));
      const { ring, recovered } = await recover(disk, this.#settings());
      const end = recovered.start.blockSequence;
      assert.ok(end >= acknowledged, `${end} of ${acknowledged} acknowledged blocks were recovered`);
      assert.deepEqual(recoveredText(ring, recovered), this.#lines(this.#flushed.blockSequence + 1, end));
      if (end < durableBlocks(lane)) torn.push(disk);
    }
    this.torn[compressionStats(lane.compression).active ? 'compressed' : 'raw'] += torn.length;
    return torn;
  }

  /** Flushes the slot generations that are durable. One of them waits while the ring has room. */
  async #flush(lane: SteppedLane): Promise<void> {
    if (lane.sealed.length < 2) return;
    const slots = lane.sealed.filter(({ lastBlock }) => lastBlock < durableBlocks(lane));
    const last = slots.at(-1);
    if (last === undefined) return;
    const expected = this.#lines(this.#flushed.blockSequence + 1, last.lastBlock + 1);
    assert.deepEqual(await flushedText(lane.ring, slots), expected);
    for (const slot of lane.sealed.splice(0, slots.length)) {
      const kinds = this.#kinds(slot);
      this.slotGenerations.push(kinds);
      if (kinds.includes('r')) this.reusedBytes += lane.areas.of(slot.slotSequence)?.reusedBytes ?? 0;
      lane.release(slot);
    }
    this.#flushed = { slotSequence: last.slotSequence, blockSequence: last.lastBlock };
  }

  #kinds({ slotSequence, lastBlock }: SealedSlot): string {
    const file = this.#disk.copy().contentOf(pathOfSlotGeneration(slotSequence, geometry));
    return findBlocks(file, { lane: 0, storeId: STORE_ID })
      .filter((block) => block.slotSequence === slotSequence && block.blockSequence <= lastBlock)
      .map(({ stored }) => (stored === undefined ? 'r' : 'c'))
      .join('');
  }

  /** By stream, the records of the blocks in [`from`, `to`). */
  #lines(from: number, to: number): Map<number, string[]> {
    const lines = new Map<number, string[]>();
    for (const { block, streamId, line } of this.#records) {
      if (block >= from && block < to) lines.set(streamId, [...(lines.get(streamId) ?? []), line]);
    }
    return lines;
  }

  #settings(): Partial<LaneSettings> {
    const flushed = this.#flushed;
    const nextOffsets = new Map<number, number>();
    for (const { block, streamId } of this.#records) {
      if (block <= flushed.blockSequence) nextOffsets.set(streamId, (nextOffsets.get(streamId) ?? 0) + 1);
    }
    return { geometry, flushed, nextOffsets };
  }
}

function durableBlocks({ producer, recovered }: SteppedLane): number {
  return producer.words.durableBlocks(recovered.start.blockSequence);
}

/** As `recoveredText`, of the segment that a flush writes. */
async function flushedText(ring: SharedArrayBuffer, slots: readonly SealedSlot[]): Promise<Map<number, string[]>> {
  const text = new Map<number, string[]>();
  for (const [streamId, chunks] of await flushedChunks({ ring, geometry, slots })) {
    const lines = chunks.flatMap(({ body }) => {
      const batch = RecordBatch.decode(body, { name: 'a chunk', baseOffset: 0 }, 0, Infinity);
      return Array.from(batch, ({ offset, value }) => `${offset}:${String(value)}`);
    });
    text.set(streamId, lines);
  }
  return text;
}

before(loadChecksum);

for (const [name, streams, direct] of [
  ['one stream', 1, true],
  ['three streams without direct I/O', 3, false],
] as const) {
  test(`a log that alternates between raw and compressed blocks survives power losses: ${name}`, async (t) => {
    // Its own seed: the assertions below are of this history.
    const random = new SeededRandom(1);
    decide(t, () => random.below(2) === 0);
    const history = new History(random, streams, direct);
    for (let life = 0; life < LIVES; life += 1) await history.live();

    const log = history.slotGenerations.join(' ');
    assert.match(log, /(r+c+){3}/, 'a slot generation switches both ways several times');
    for (const border of ['r r', 'r c', 'c r', 'c c']) assert.ok(log.includes(border), `no ${border} in ${log}`);
    assert.ok(history.slotGenerations.length > 3 * geometry.slots, 'later rounds of the ring meet stale blocks');
    assert.ok(history.torn.raw >= 10 && history.torn.compressed >= 10, 'writes of both kinds were torn');
    assert.ok(history.reusedBytes > 0, 'mixed slot generations had pieces for their flush');
  });
}
