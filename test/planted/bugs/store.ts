/** Bugs of what lies around the log: lanes of other threads, the place of the objects, backups. */
import { type PlantedBug, test } from '../bug.ts';

const BACKUP = 'src/backup/target/backup.ts';
const LANES = 'src/store/producers';
const RESTORED = 'a restored store has what was backed up, or the restore says what is corrupt';

export const STORE_BUGS: readonly PlantedBug[] = [
  {
    name: 'handle of a producer attached twice',
    file: `${LANES}/producer-thread.ts`,
    source: `if (Atomics.exchange(new Int32Array(lane.claim), 0, 1) === 0) return;`,
    replacement: `if (Atomics.exchange(new Int32Array(lane.claim), 0, 1) >= 0) return;`,
    breaks: 'a lane has one writer',
    caughtBy: test(
      'store/producers/producers',
      'a handle is taken over once: two writers of one ring would overwrite what was acknowledged',
    ),
  },
  {
    name: 'files of a new lane made without a marker',
    file: `${LANES}/lane-files.ts`,
    source: `    await writeShutdownMarker(place, { start, flushed });
    await createEmptyLane`,
    replacement: `    await createEmptyLane`,
    breaks: 'opening works without help, whenever a process is killed',
    caughtBy: test(
      'store/producers/lane-creation',
      'a crash between the files of a lane leaves a store that opens, also when the lane is an old one',
    ),
  },
  {
    name: 'objects not looked for where they should be',
    file: 'src/store/open/misplaced-objects.ts',
    source: `  if (!settings.salvage) await refuseElsewhere(committed, objects, settings);`,
    replacement: '',
    breaks: 'a store whose objects were swapped for those of another place is not written to',
    caughtBy: test('store/open/objects-elsewhere', 'a WAL is not written to where none of its segments is'),
  },
  {
    name: 'backup of another store continued',
    file: BACKUP,
    source: `    if (!bytesEqual(head.storeId, storeId)) throw foreignTarget(head.storeId, storeId);`,
    replacement: '',
    breaks: RESTORED,
    caughtBy: test(
      'backup/backup',
      'a restored store is another one: it takes neither files nor a target of the original',
    ),
  },
  {
    name: 'leftover of a backup that was cut short believed',
    file: BACKUP,
    source: `if (found.checksum === checksum && found.bytes === bytes) return true;`,
    replacement: `if (found.bytes > 0) return true;`,
    breaks: RESTORED,
    caughtBy: test(
      'backup/backup',
      'a segment that a backup which was cut short left behind is judged before it is believed',
    ),
  },
  {
    name: 'markers of spared backups ignored',
    file: 'src/backup/target/retention.ts',
    source: `new Set(marked)`,
    replacement: `new Set([...marked].slice(0, 0))`,
    breaks: RESTORED,
    caughtBy: test('backup/spared', 'newer backups stay until they are discarded'),
  },
  {
    name: 'objects of a backup that stays removed',
    file: BACKUP,
    source: `for (const number of numbers.filter((each) => !old.includes(each))) {`,
    replacement: `for (const number of numbers.slice(old.length + 1)) {`,
    breaks: RESTORED,
    caughtBy: test('backup/backup', 'a backup that stays keeps what only it needs'),
  },
  {
    name: 'backup of the manifest alone after a trim',
    file: 'src/backup/backup.ts',
    source: `.edits === edits;`,
    replacement: `.edits >= edits;`,
    breaks: 'a backup is a state that the store once had',
    caughtBy: test('backup/instants', "the writer's backup has the records that its trims and deletions rest on"),
  },
  {
    name: 'trim overtakes an append that waits for room',
    file: 'src/append/lane.ts',
    source: `this.#queue.lastOf(stream)`,
    replacement: `this.#queue.lastOf({})`,
    breaks: 'calls on a stream take effect in call order',
    caughtBy: test('stream/call-order', 'a trim follows the append that replaces its records'),
  },
  {
    name: 'trim outlives a refused append',
    file: 'src/append/pending-appends.ts',
    source: `queueMicrotask(() => end(error));`,
    replacement: `queueMicrotask(() => end());`,
    breaks: 'a trim never outlives the append called before it',
    caughtBy: test('stream/trim-order', 'a trim fails with an append that the full queue refuses'),
  },
  {
    name: 'append overtakes a truncation',
    file: 'src/stream/removal.ts',
    source: `context.order.block(stream, affects)`,
    replacement: `context.order.block({}, affects)`,
    breaks: 'calls on a stream take effect in call order',
    caughtBy: test('stream/call-order', 'appends of every kind follow a truncation'),
  },
];
