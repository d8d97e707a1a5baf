/** Bugs of the write-ahead log: what makes an acknowledgement true, and what recovery believes. */
import { type PlantedBug, test } from '../bug.ts';

const WRITER = 'src/wal/writer.ts';
const ACKNOWLEDGED = 'a record whose append was acknowledged is there after a crash';

export const WAL_BUGS: readonly PlantedBug[] = [
  {
    name: 'ack before sync',
    file: WRITER,
    source: `    this.#write(from, next.position, length);`,
    replacement: `    this.#words.publishDurable(behind.block);
    this.#write(from, next.position, length);`,
    breaks: ACKNOWLEDGED,
    caughtBy: test('wal/writer', 'stops the lane for good: EIO on write'),
  },
  {
    name: 'no sync behind a buffered write',
    file: WRITER,
    source: `if (mode === 'buffered') file.syncSync();`,
    replacement: '',
    breaks: ACKNOWLEDGED,
    caughtBy: test('wal/writer', 'is buffered with a sync after each write where direct I/O is refused at open'),
  },
  {
    name: 'sync tried again after it failed',
    file: WRITER,
    source: `if (mode === 'buffered') file.syncSync();`,
    replacement: `if (mode === 'buffered') {
        try {
          file.syncSync();
        } catch {
          file.syncSync();
        }
      }`,
    breaks: 'after a failed sync nothing is synced there again, for the next one may succeed without the data',
    caughtBy: test('wal/writer', 'stops the lane for good: EIO on sync'),
  },
  {
    name: 'write after a failed write',
    file: WRITER,
    source: `if (this.#failure !== undefined) throw this.#failure.error;`,
    replacement: '',
    breaks: 'after an error no file of the log is written again',
    caughtBy: test('wal/writer', 'stops the lane for good: EIO on write'),
  },
  {
    name: 'short write taken for a whole one',
    file: WRITER,
    source: `if (written !== length) throw shortWrite(file.path, written, length, position);`,
    replacement: 'void written;',
    breaks: ACKNOWLEDGED,
    caughtBy: test('wal/writer', 'stops the lane for good: a short write without an error'),
  },
  {
    name: 'gap in a stream not noticed by the log',
    file: 'src/wal/offset-check.ts',
    source: `if (firstOffset !== expected && !rewinds) throw gap(streamId, expected, firstOffset);`,
    replacement: 'void rewinds;',
    breaks: 'nothing is acknowledged behind a record that was lost on its way to the disk',
    caughtBy: test('wal/writer', 'stops at a gap before anything of the batch is written or published'),
  },
  {
    name: 'off by one at the end of a slot',
    file: WRITER,
    source: `block < writable && position < end;`,
    replacement: `block < writable && position <= end;`,
    breaks: 'a write stays inside its slot',
    caughtBy: test('wal/writer', 'never lets a write cross from one slot into the next'),
  },
  {
    name: 'no directory sync behind new slot files',
    file: 'src/wal/slot-files.ts',
    source: `FILES_AT_ONCE);
  await changeFile(fileSystem, { type: 'syncDirectory', path: directory });`,
    replacement: 'FILES_AT_ONCE);',
    breaks: ACKNOWLEDGED,
    caughtBy: test('wal/recovery-files', 'are there after a power loss as soon as they are made'),
  },
  {
    name: 'block checksum skipped in recovery',
    file: 'src/wal/scan.ts',
    source: `seed) !== header.checksum) return undefined;`,
    replacement: `seed) === 0n) return undefined;`,
    breaks: 'corruption is never returned as data, and a torn write never taken for a whole one',
    caughtBy: test('wal/recovery', 'does not pass when any of its bytes has changed'),
  },
  {
    name: 'corruption in the middle taken for a torn end',
    file: 'src/wal/recovery-table.ts',
    source: `{ label: 'B3', when: (b) => b.durableBehind, then: 'corrupt' }`,
    replacement: `{ label: 'B3', when: (b) => b.durableBehind, then: 'log-ends' }`,
    breaks: 'corruption of what was acknowledged is reported, not cut off',
    caughtBy: test('wal/recovery', 'B3: is corrupt when a later write of the slot generation found it durable'),
  },
  {
    name: 'stale blocks of a recycled slot accepted',
    file: 'src/wal/log-walk.ts',
    source: `const slotGeneration = blocks.filter((block) => block.slotSequence === youngest);`,
    replacement: `const slotGeneration = [...blocks];`,
    breaks: 'what an earlier slot generation left in a file never comes back',
    caughtBy: test('wal/log-walk', 'blocks that an older slot generation left in a slot neither come back'),
  },
  {
    name: 'blocks behind a torn write revived',
    file: 'src/wal/log-walk.ts',
    source: `const blocks = found.filter((block) => block.blockSequence < replacedFrom);`,
    replacement: `const blocks = found;`,
    breaks: 'what a reader saw after one recovery is there after the next',
    caughtBy: test('wal/recovery', 'leaves a prefix of whole blocks, whichever of its pages reached the disk'),
  },
  {
    name: 'recovered blocks served before a sync',
    file: 'src/wal/recovery.ts',
    source: `if (clean === undefined) await file.sync();`,
    replacement: '',
    breaks: 'what a reader saw after a recovery is there after the next power loss',
    caughtBy: test('wal/recovery-files', 'is made durable before anything read from it is served'),
  },
  {
    name: 'last write trusted after its sync had failed',
    file: 'src/wal/last-write.ts',
    source: `await writeWhole(file, bytes, position);`,
    replacement: 'void [writeWhole, bytes, position];',
    breaks: 'a log that was reopened after a failed sync survives a power loss',
    caughtBy: test('store/recovery/failed-sync', 'one block'),
  },
  {
    name: 'shutdown marker believed without its checksum',
    file: 'src/wal/shutdown-marker.ts',
    source: `    marker.sound &&
`,
    replacement: '',
    breaks: 'a corrupt file is not believed',
    caughtBy: test('wal/shutdown-marker', 'a marker with any bit flipped, or cut at any length, is not believed'),
  },
  {
    name: 'shutdown marker removed without a directory sync',
    file: 'src/wal/shutdown-marker.ts',
    source: `  await changeFile(fileSystem, { type: 'remove', path });
  // Until the removal is durable, a power loss could bring the marker back in front of a log with records.
  await changeFile(fileSystem, { type: 'syncDirectory', path: directory });`,
    replacement: '',
    breaks: ACKNOWLEDGED,
    caughtBy: test(
      'wal/shutdown-marker',
      'a marker that was taken stays away after a power loss, and one that was written stays',
    ),
  },
];
