/** Bugs of what is written to the WAL's files besides blocks: the zeros of erasure and of growth. */
import { type PlantedBug, test } from '../bug.ts';

const ERASER = 'src/wal/eraser.ts';
const GROWING = 'src/wal/growing-file.ts';
const ACKNOWLEDGED = 'a record whose append was acknowledged is there after a crash';
const ERASED = 'a deleted record leaves the WAL within its deadline';
const OUTDATED = 'a manifest that is older than the WAL is refused';

export const SLOT_FILE_BUGS: readonly PlantedBug[] = [
  {
    name: 'erasure without a sync',
    file: ERASER,
    source: `if (served?.mode !== 'direct') file.syncSync();`,
    replacement: `if (served === undefined) file.syncSync();`,
    breaks: ERASED,
    caughtBy: test('deletion/wal/wal-erasure', 'however long the flush interval, with direct I/O false'),
  },
  {
    name: 'erasure of an idle lane without a sync',
    file: ERASER,
    source: `if (served?.mode !== 'direct') file.syncSync();`,
    replacement: `if (served?.mode === 'buffered') file.syncSync();`,
    breaks: ERASED,
    caughtBy: test('wal/eraser', 'of a lane that the writer does not serve survives a power loss'),
  },
  {
    name: 'erasure trusts zeros in the page cache',
    file: ERASER,
    source: `lane.rewrites !== true && holds(`,
    replacement: `holds(`,
    breaks: ERASED,
    caughtBy: test('deletion/wal/wal-erasure', 'again after a failed sync has left its zeros in the page cache only'),
  },
  {
    name: 'erasure skips what it cannot read',
    file: ERASER,
    source: `Overwriting them may repair a bad sector.
    return false;`,
    replacement: `Overwriting them may repair a bad sector.
    return true;`,
    breaks: ERASED,
    caughtBy: test('wal/eraser', 'overwrites what it cannot read'),
  },
  {
    name: 'erasure forgets later writes',
    file: ERASER,
    source: `if (end > (this.#zeroFrom.get(path) ?? Infinity)) this.#zeroFrom.set(path, end);`,
    replacement: '',
    breaks: ERASED,
    caughtBy: test('wal/eraser', 'removes what was written after an earlier erasure'),
  },
  {
    name: 'erasure takes a gap for the end of the file',
    file: ERASER,
    source: `if (to === zeroFrom) this.#zeroFrom.set(path, from);`,
    replacement: `this.#zeroFrom.set(path, from);`,
    breaks: ERASED,
    caughtBy: test('wal/eraser', 'removes compressed blocks that an earlier erasure had to leave'),
  },
  {
    name: 'erasure runs over an unflushed block',
    file: ERASER,
    source: `Math.max(to - STEP_BYTES, least, unused.from);`,
    replacement: `Math.max(to - STEP_BYTES, least);`,
    breaks: ACKNOWLEDGED,
    caughtBy: test('wal/compressed-gaps', 'erasure removes the stale blocks'),
  },
  {
    name: 'erasure of recovered blocks before their flush',
    file: 'src/wal/writer.ts',
    source: `if (flushed.blockSequence >= start.blockSequence - 1) return [];`,
    replacement: `if (flushed.blockSequence <= start.blockSequence - 1) return [];`,
    breaks: ACKNOWLEDGED,
    caughtBy: test('deletion/wal/wal-erasure', 'leaves recovered records alone until they are flushed'),
  },
  {
    name: 'erasure writes its witness into a reused slot',
    file: ERASER,
    source: ` && this.#needed(lane, witnessIndex).length === 0) {`,
    replacement: `) {`,
    breaks: ACKNOWLEDGED,
    caughtBy: test('wal/compressed-gaps', 'erasure removes the stale blocks'),
  },
  {
    name: 'erasure overwrites its own witness',
    file: ERASER,
    source: `FIRST_BLOCK_POSITION + (index === witnessIndex ? PAGE_BYTES : 0)`,
    replacement: `FIRST_BLOCK_POSITION`,
    breaks: OUTDATED,
    caughtBy: test('deletion/wal/wal-erasure', 'keeps the proof that a manifest is outdated'),
  },
  {
    name: 'erasure extends a file to the size of its slot',
    file: ERASER,
    source: `Math.min(this.#fileSystem.statSync(path)?.size ?? slotBytes, slotBytes);`,
    replacement: `slotBytes;`,
    breaks: 'erasure needs no free disk space',
    caughtBy: test('wal/growing-file', 'erasure leaves files at their size'),
  },
  {
    name: 'growth counted before its zeros are durable',
    file: GROWING,
    source: `this.file.syncSync();
      writeSlotHeader(`,
    replacement: `writeSlotHeader(`,
    breaks: 'a power loss never leaves a file that looks truncated',
    caughtBy: test('wal/growing-file', 'at any step of growth loses nothing: direct false, never'),
  },
  {
    name: 'growth not recorded in the header on disk',
    file: GROWING,
    source: `writeWholeSync(this.file, this.#header, 0);`,
    replacement: '',
    breaks: 'a truncated file is reported as corruption',
    caughtBy: test('wal/growing-file', 'a truncated file, or a changed size in its header, is corruption'),
  },
  {
    name: 'growth without a sync of the header',
    file: GROWING,
    source: `if (this.mode === 'buffered') this.file.syncSync();`,
    replacement: '',
    breaks: 'a header counts the new room durably before a block goes there',
    caughtBy: test('wal/growing-file', 'the size in a header is durable as soon as the file has grown'),
  },
  {
    name: 'growth zeroes recovered blocks',
    file: GROWING,
    source: `Math.max(this.#bytes, kept), bytes);`,
    replacement: `this.#bytes, bytes);`,
    breaks: ACKNOWLEDGED,
    caughtBy: test('wal/growing-file', 'blocks behind the size in an outdated header are recovered'),
  },
  {
    name: 'growth that fills the disk keeps the room',
    file: GROWING,
    source: `if (isDiskFull(writeFailure(this.file.path, error))) this.file.truncateSync(from);`,
    replacement: '',
    breaks: 'a full disk leaves room for a trim or a deletion',
    caughtBy: test('wal/growing-file', 'growth that fills the disk gives the room back'),
  },
  {
    name: 'growth stops at the limit, short of a large block',
    file: GROWING,
    source: `Math.max(end, Math.min(end + Math.min(end, STEP_BYTES), this.#limit()))`,
    replacement: `Math.min(end + Math.min(end, STEP_BYTES), this.#limit())`,
    breaks: 'a block is written only where the header counts it',
    caughtBy: test('wal/growing-file', 'only a larger block exceeds the limit'),
  },
];
