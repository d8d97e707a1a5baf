/** Bugs of compression before the WAL: the handover, the areas, recovery, erasure and the flush's reuse. */
import { type PlantedBug, test } from '../bug.ts';

const RECOVERED = 'recovery gives every stream its acknowledged frames in order';

export const COMPRESSION_BUGS: readonly PlantedBug[] = [
  {
    name: 'lane taken back from a busy compressor',
    file: 'src/wal/handover.ts',
    source: `=== 'returning' && !words.busy;`,
    replacement: `=== 'returning';`,
    breaks: 'no block is recycled under the compressor',
    caughtBy: test('wal/handover', 'waits for the block that the compressor is at'),
  },
  {
    name: 'compressor goes on after a late take-back',
    file: 'src/wal/compressor.ts',
    source: `if (handover.wanted) this.#passOn();`,
    replacement: `this.#passOn();`,
    breaks: 'no block is recycled under the compressor',
    caughtBy: test('wal/handover', 'a lane that is taken back waits'),
  },
  {
    name: 'writer waits for a dead compressor',
    file: 'src/wal/handover.ts',
    source: `|| !words.served) this.#takeBack();`,
    replacement: `) this.#takeBack();`,
    breaks: 'appends go on without a compressor',
    caughtBy: test('wal/handover', 'wherever the compressor dies'),
  },
  {
    name: 'compressed area reused before its flush',
    file: 'src/ring/compressed-areas.ts',
    source: `if (this.#load(OWNERS + index) > flushed) continue;`,
    replacement: `if (this.#load(OWNERS + index) > flushed + 1) continue;`,
    breaks: 'compressed blocks stay as they are until they are written and flushed',
    caughtBy: test('ring/compressed-areas', 'a slot generation keeps its area'),
  },
  {
    name: 'compressed areas never released',
    file: 'src/store/writer/local-writer.ts',
    source: `new CompressedAreas(memory.ring, memory.geometry).release(slot.slotSequence);`,
    replacement: '',
    breaks: 'compression goes on after one round of the ring',
    caughtBy: test('store/wal-compression', 'compresses over many rounds'),
  },
  {
    name: 'compressed blocks expanded first to last',
    file: 'src/wal/recovery.ts',
    source: `for (const block of blocks.toReversed()) {`,
    replacement: `for (const block of blocks) {`,
    breaks: RECOVERED,
    caughtBy: test('wal/compressed-round-trip', 'bring back every frame'),
  },
  {
    name: 'compressed blocks rebuilt without checksums',
    file: 'src/wal/expand.ts',
    source: `if (!seals) return true;`,
    replacement: `return true;`,
    breaks: 'what a salvage kept is there after the next crash',
    caughtBy: test('wal/compressed-recovery', 'again after the file is rebuilt'),
  },
  {
    name: 'gaps between compressed writes not erased',
    file: 'src/wal/writer.ts',
    source: `if (last?.to === position) last.to += length;`,
    replacement: `if (last !== undefined) last.to = position + length;`,
    breaks: 'no flushed record stays in the WAL past the deletion deadline',
    caughtBy: test('wal/compressed-gaps', 'erasure removes the stale blocks'),
  },
  {
    name: 'compressed piece reused after a truncation',
    file: 'src/flush/logged-pieces.ts',
    source: `bytes += truncatedAt?.has(at) === true ? Infinity : frameBytes;`,
    replacement: `bytes += frameBytes;`,
    breaks: 'truncated records never return',
    caughtBy: test('flush/logged-pieces', 'where a truncation has shortened it'),
  },
  {
    name: 'compressed piece matched by its size alone',
    file: 'src/flush/logged-pieces.ts',
    source: `if (at !== last || bytes !== piece.rawBytes) continue;`,
    replacement: `if (bytes !== piece.rawBytes) continue;`,
    breaks: 'truncated records never return',
    caughtBy: test('flush/logged-pieces', 'frames of the same size'),
  },
];
