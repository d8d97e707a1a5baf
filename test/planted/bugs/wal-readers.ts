/** Bugs of read-only stores that follow the WAL. */
import { type PlantedBug, test } from '../bug.ts';

const SUITE = 'read-only/followed-log';

export const WAL_READER_BUGS: readonly PlantedBug[] = [
  {
    name: 'reader shows blocks without a sync',
    file: 'src/read-only/wal/lane-follower.ts',
    source: 'syncAsReader(this.#place.fileSystem, file)',
    replacement: 'Promise.resolve()',
    breaks: 'a reader shows no record that a power cut could take back',
    caughtBy: test(SUITE, 'killed before its sync'),
  },
  {
    name: 'reader copies a reused slot over indexed frames',
    file: 'src/read-only/wal/lane-follower.ts',
    source: 'copy.advance(file, flushed, true)',
    replacement: 'copy.advance(file, flushed)',
    breaks: 'a record that a reader has shown stays at its offset',
    caughtBy: test(SUITE, 'reused during a poll'),
  },
  {
    name: 'reader shows a block frame by frame',
    file: 'src/read-only/wal/followed-lane.ts',
    source: 'this.#indexedEnd += header.frameBytes;',
    replacement: 'this.durableEnd = this.#indexedEnd += header.frameBytes;',
    breaks: 'a reader sees all of a batch or none of it',
    caughtBy: test(SUITE, 'newer than the manifest'),
  },
  {
    name: 'reader misses a flushed truncation',
    file: 'src/read-only/wal/followed-streams.ts',
    source: 'streams.use(streamId);',
    replacement: '',
    breaks: 'a read fails when records that it has returned are truncated',
    caughtBy: test(SUITE, 'fails exactly the reads that passed it'),
  },
];
