/** Bugs in what a writer does about the one before it: a lock that has failed, or a marker that has stayed. */
import { type PlantedBug, test } from '../bug.ts';

const LOCK = 'src/store/directory/lock.ts';
const SUCCESSION = 'store/directory/lock-succession';
const STALE = 'wal/stale-marker';
const FAILED_LOCK = 'a lock that fails loses no acknowledged record';
const STALE_MARKER = 'a stale shutdown marker hides no record';

export const SUCCESSION_BUGS: readonly PlantedBug[] = [
  {
    name: 'successor leaves the token of its predecessor',
    file: 'src/store/directory/lock-succession.ts',
    source: `path !== own)`,
    replacement: `path === marker)`,
    breaks: FAILED_LOCK,
    caughtBy: test(SUCCESSION, 'replace each other'),
  },
  {
    name: 'successor that fails to open revives its predecessor',
    file: 'src/base/fence.ts',
    source: `expected === TOKEN ? tokenAt(path)`,
    replacement: `expected === TOKEN ? tokenAt(path).replace('revoked', TOKEN)`,
    breaks: FAILED_LOCK,
    caughtBy: test(SUCCESSION, 'a failed open'),
  },
  {
    name: 'successor does not fence a writer without a token',
    file: LOCK,
    source: `replaceLockFile(path);`,
    replacement: ``,
    breaks: FAILED_LOCK,
    caughtBy: test(SUCCESSION, 'a predecessor without a token'),
  },
  {
    name: 'successor overwritten by a queued write to the manifest',
    file: 'src/base/fenced-file-system.ts',
    source: `isHandedOver === true ? file.writeSync(...range) : file.write(...range)`,
    replacement: `file.write(...range)`,
    breaks: FAILED_LOCK,
    caughtBy: test(SUCCESSION, 'a busy thread pool'),
  },
  {
    name: 'successor on Windows takes the pipe of its own spelling',
    file: 'src/store/directory/lock-socket.ts',
    source: `const path = canonical.replace(`,
    replacement: `const path = given.replace(`,
    breaks: 'a store has one writer',
    caughtBy: test('store/directory/lock-names', 'all spellings'),
  },
  {
    name: 'successor believes a stale marker',
    file: 'src/wal/shutdown-marker.ts',
    source: `slotGeneration >= start.slotSequence`,
    replacement: `slotGeneration > start.slotSequence`,
    breaks: STALE_MARKER,
    caughtBy: test(STALE, 'find the records behind a stale marker'),
  },
  {
    name: 'successor keeps the rest of an overwritten run',
    file: 'src/store/recovery/open-log.ts',
    source: `if (hasStaleMarker(input, flushed))`,
    replacement: `if (isNew)`,
    breaks: STALE_MARKER,
    caughtBy: test(STALE, 'overwrote the start of a longer one'),
  },
  {
    name: 'successor takes a corrupt log for an overwritten run',
    file: 'src/wal/stray-blocks.ts',
    source: ` || kept.size === 0`,
    replacement: ``,
    breaks: STALE_MARKER,
    caughtBy: test(STALE, 'a gap in the first block'),
  },
  {
    name: 'successor drops an overwritten run without a copy',
    file: 'src/wal/stray-blocks.ts',
    source: `replaceFileSync(fileSystem, path, bytes);`,
    replacement: ``,
    breaks: STALE_MARKER,
    caughtBy: test(STALE, 'overwrote the start of a longer one'),
  },
  {
    name: 'successor checks a marker against one header',
    file: 'src/wal/shutdown-marker.ts',
    source: `isOver && !isFirst && !salvage`,
    replacement: `!salvage`,
    breaks: STALE_MARKER,
    caughtBy: test(STALE, 'as without a marker'),
  },
];
