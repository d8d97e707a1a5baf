/**
 * Slot files of a killed store under corruption. Recovery must return every acknowledged frame, or refuse and name the
 * block; only corruption of what was written last may pass for a torn write. A salvage must return every frame whose
 * block is intact.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { FRAME_KIND } from '../../src/record/frame-format.ts';
import { BLOCK_HEADER_BYTES } from '../../src/ring/block-format.ts';
import { slotBase, slotIndexOf } from '../../src/ring/geometry.ts';
import { type RecoveredLane, type RecoveryInput, recoverLane } from '../../src/wal/recovery.ts';
import { findBlocks, type FoundBlock } from '../../src/wal/scan.ts';
import { slotFileName } from '../../src/wal/slot-files.ts';
import { SLOT_CHECKED_BYTES } from '../../src/wal/slot-format.ts';
import { filesBelow, goldenPath } from '../golden/fixtures.ts';
import { differs } from './corruptions.ts';
import { goldenFile } from './golden-files.ts';
import { killedInput, WAL } from './killed-input.ts';
import type { ReadOnlyFiles } from './read-only-files.ts';
import { assertPlaced, assertReported, type Subject } from './subject.ts';

const HEADER_BYTES = SLOT_CHECKED_BYTES + 8;

/** Acknowledged frames of one block, each as text that holds all of it. */
interface GoldenBlock {
  readonly slotIndex: number;
  readonly position: number;
  readonly end: number;
  /** Its bytes in the file, which lie elsewhere when it is compressed. */
  readonly stored: readonly [number, number];
  readonly writeStart: number;
  readonly frames: readonly string[];
}

class KilledLane {
  readonly #files: ReadOnlyFiles;
  readonly #input: Omit<RecoveryInput, 'salvage'>;
  readonly #bytes: Uint8Array;
  #blocks: readonly GoldenBlock[] = [];

  private constructor(files: ReadOnlyFiles, input: Omit<RecoveryInput, 'salvage'>) {
    this.#files = files;
    this.#input = input;
    this.#bytes = new Uint8Array(input.ring);
  }

  static async open(version: number): Promise<KilledLane> {
    const input = await killedInput(version);
    const lane = new KilledLane(input.fileSystem, input);
    await lane.#remember();
    return lane;
  }

  get slots(): number {
    return this.#input.geometry.slots;
  }

  get hasCompressedBlocks(): boolean {
    return this.#blocks.some(({ position, stored }) => stored[0] < position);
  }

  pathOf(slotIndex: number): string {
    return join(WAL, slotFileName(0, slotIndex));
  }

  bytesOf(slotIndex: number): Uint8Array {
    return this.#files.get(this.pathOf(slotIndex));
  }

  /** Recovers with `corrupted` in the place of a slot file, `undefined` for no file. */
  async check(slotIndex: number, corrupted: Uint8Array | undefined): Promise<void> {
    const path = this.pathOf(slotIndex);
    const whole = this.bytesOf(slotIndex);
    // Recovery fills a new ring, whose memory is zeros where a file ends early.
    if (corrupted?.length !== whole.length) this.#bytes.fill(0);
    this.#files.set(path, corrupted);
    // Bytes that are missing read as zeros, which is what some of them were.
    const bytes = new Uint8Array(whole.length);
    bytes.set((corrupted ?? bytes).subarray(0, whole.length));
    const intact = this.#blocks.map(
      (block) => block.slotIndex !== slotIndex || !differs(whole, bytes, ...block.stored),
    );
    const usable = corrupted?.length === whole.length && !differs(whole, bytes, 0, HEADER_BYTES);
    try {
      await this.#checkOpening(path, usable, intact);
      await this.#checkSalvage(path, intact);
    } finally {
      this.#files.set(path, whole);
    }
  }

  async #checkOpening(path: string, usable: boolean, intact: readonly boolean[]): Promise<void> {
    const firstCorrupt = intact.indexOf(false);
    const provable = firstCorrupt >= 0 && firstCorrupt < this.#endOfLog(intact);
    let recovered: RecoveredLane;
    try {
      recovered = await this.#recover(false);
    } catch (error) {
      assertPlaced(error, path);
      assert.ok(!usable || firstCorrupt >= 0, `nothing that matters is corrupt: ${error.message}`);
      if (!usable) return;
      const corruptAt = this.#blocks.filter((_, index) => !intact[index]).map(({ position }) => position);
      assert.ok(corruptAt.includes(Number(error.details.position)), `${error.message}: not at ${corruptAt.join()}`);
      return;
    }
    assert.ok(usable, 'a file whose header or size is wrong was used');
    assert.ok(!provable, 'corruption was taken for the end of the log');
    const kept = firstCorrupt < 0 ? this.#blocks : this.#blocks.slice(0, firstCorrupt);
    this.#assertFrames(recovered, kept);
    this.#assertStart(recovered);
  }

  async #checkSalvage(path: string, intact: readonly boolean[]): Promise<void> {
    let recovered: RecoveredLane;
    try {
      recovered = await this.#recover(true);
    } catch (error) {
      // With the right file, or the right program, nothing is lost: those two are refused whatever is asked for.
      assertReported(error, path);
      assert.ok(['ERR_MILLRACE_FOREIGN_FILE', 'ERR_MILLRACE_FORMAT_TOO_NEW'].includes(error.code), error.message);
      return;
    }
    this.#assertFrames(
      recovered,
      this.#blocks.slice(0, this.#endOfLog(intact)).filter((_, index) => intact[index]),
    );
    this.#assertStart(recovered);
  }

  /** Where corruption begins that passes for a torn write: only an intact block of a later write proves otherwise. */
  #endOfLog(intact: readonly boolean[]): number {
    const lastIntact = intact.lastIndexOf(true);
    const last = this.#blocks[lastIntact];
    const torn = this.#blocks.findIndex(
      ({ slotIndex, writeStart }, index) =>
        !intact[index] &&
        intact[index - 1] !== false &&
        slotIndex === last?.slotIndex &&
        writeStart === last.writeStart,
    );
    return torn < 0 ? lastIntact + 1 : torn;
  }

  #recover(salvage: boolean): Promise<RecoveredLane> {
    return recoverLane({ ...this.#input, salvage });
  }

  #assertFrames(recovered: RecoveredLane, expected: readonly GoldenBlock[]): void {
    const found = [...recovered.frames].flatMap(({ header, at }) => {
      // What a salvage writes lies where the corrupt block was.
      const substitute = header.kind === FRAME_KIND.lost || header.kind === FRAME_KIND.truncation;
      if (substitute && !expected.some((block) => this.#holds(block, at))) return [];
      return [this.#textOf(at, header.frameBytes)];
    });
    assert.deepEqual(
      found,
      expected.flatMap(({ frames }) => frames),
    );
  }

  /** What is appended next must not lie among what is still to be flushed, and take no sequence a second time. */
  #assertStart({ start, slotGenerations, frames }: RecoveredLane): void {
    const { geometry, flushed } = this.#input;
    const oldest = slotGenerations[0]?.slotSequence ?? start.slotSequence;
    assert.ok(start.slotSequence > (slotGenerations.at(-1)?.slotSequence ?? flushed.slotSequence));
    assert.ok(start.slotSequence < oldest + 2 * geometry.slots, 'the lane goes on within reach');
    assert.ok(start.blockSequence > flushed.blockSequence && start.blockSequence >= slotGenerations.length);
    for (const { slotSequence } of frames) assert.ok(slotSequence < start.slotSequence);
  }

  #holds({ slotIndex, position, end }: GoldenBlock, at: number): boolean {
    const base = slotBase(this.#input.geometry, slotIndex);
    return at >= base + position && at < base + end;
  }

  #textOf(at: number, length: number): string {
    return Buffer.from(this.#bytes.subarray(at, at + length)).toString('latin1');
  }

  /** What recovery returns of the intact files, by block. */
  async #remember(): Promise<void> {
    const { frames, slotGenerations } = await this.#recover(false);
    const { geometry } = this.#input;
    const blocks: (FoundBlock & { slotIndex: number })[] = [];
    for (const { slotSequence, endPosition } of slotGenerations) {
      const slotIndex = slotIndexOf(geometry, slotSequence);
      for (const block of findBlocks(this.bytesOf(slotIndex), this.#input)) {
        if (block.slotSequence === slotSequence && block.position < endPosition) blocks.push({ ...block, slotIndex });
      }
    }
    this.#blocks = blocks.map((block) => {
      const { slotIndex, slotSequence, position, payloadBytes, writeStart } = block;
      const inFile = block.stored ?? block;
      const stored = [inFile.position, inFile.position + BLOCK_HEADER_BYTES + inFile.payloadBytes] as const;
      const end = position + BLOCK_HEADER_BYTES + payloadBytes;
      const base = slotBase(geometry, slotSequence);
      const inside = [...frames].filter(({ at }) => at >= base + position && at < base + end);
      const texts = inside.map(({ at, header }) => this.#textOf(at, header.frameBytes));
      return { slotIndex, position, end, stored, writeStart, frames: texts };
    });
    assert.equal(
      this.#blocks.reduce((sum, block) => sum + block.frames.length, 0),
      frames.length,
    );
    assert.ok(this.#blocks.length > 8 && slotGenerations.length === 2, 'two slot generations are in flight');
  }
}

export async function slotSubjects(): Promise<Subject[]> {
  const compressed = await KilledLane.open(3);
  assert.ok(compressed.hasCompressedBlocks, 'compressed blocks are in flight');
  return [...subjectsOf(await KilledLane.open(1), 'killed'), ...subjectsOf(compressed, 'compressed')];
}

function subjectsOf(lane: KilledLane, name: string): Subject[] {
  const foreign = filesBelow(goldenPath('clean'))
    .filter((file) => file.endsWith('.wal'))
    .map((file) => goldenFile('clean', file));
  const all = Array.from({ length: lane.slots }, (_, slotIndex) => lane.bytesOf(slotIndex));
  return all.map((bytes, slotIndex) => ({
    name: `${name}/${slotFileName(0, slotIndex)}`,
    bytes,
    donors: [...all.filter((_, other) => other !== slotIndex), ...foreign],
    check: (corrupted) => lane.check(slotIndex, corrupted),
  }));
}
