/** Bugs of `retention.deleteWhenEmpty`. */
import { type PlantedBug, test } from '../bug.ts';

const SUITE = 'deletion/retention/emptied';
const GUARD = {
  file: 'src/store/open-streams.ts',
  breaks: 'an append that races with the deletion of an emptied stream is stored or refused',
  replacement: '',
};

export const EMPTIED_BUGS: readonly PlantedBug[] = [
  {
    ...GUARD,
    name: 'emptied stream deleted with unflushed records',
    source: 'lane.memtable.firstOffset(streamId) !== undefined || ',
    caughtBy: test(SUITE, 'an unflushed record keeps the stream'),
  },
  {
    ...GUARD,
    name: 'emptied stream deleted with queued appends',
    source: 'lane.hasQueue || this.#context',
    replacement: 'this.#context',
    caughtBy: test(SUITE, 'an append that waits for room keeps the stream'),
  },
  {
    ...GUARD,
    name: 'emptied stream deleted under a producer',
    source: 'if (this.#parts.writing?.wal?.producers.isGranted(streamId) === true) return true;',
    caughtBy: test(SUITE, 'a stream stays while a producer holds it'),
  },
  {
    ...GUARD,
    name: 'emptied stream takes appends during its deletion',
    source: 'const releases = opened.map(',
    replacement: 'const releases = opened.slice(0, 0).map(',
    caughtBy: test(SUITE, 'is stored or refused'),
  },
  {
    ...GUARD,
    name: 'emptied stream deleted without a second look',
    file: 'src/coordinator/commands/emptied-streams.ts',
    source: 'if (stream !== undefined && !isDue(stream)) continue;',
    caughtBy: test(SUITE, 'a record that was flushed since the listing'),
  },
];
