/**
 * The file `SESSIONS`: which opening of the store wrote which blocks of the WAL, counted over all lanes. A copy of the
 * directory goes on under a session of its own, so two directories with the same session at a block have the same WAL
 * up to there. Nothing else depends on the file, so what cannot be read or written is just unknown.
 * See `docs/internals/formats/store.md`.
 */
import { dirname, join } from 'node:path';
import { attempt } from '../../base/any-error.ts';
import type { FileSystem } from '../../base/file-system.ts';
import type { Random } from '../../base/random.ts';
import { readSmallFileSync, writeWholeSync } from '../../base/whole-file.ts';
import { flat } from '../../base/write-text.ts';
import { xxh64 } from '../../codec/checksum.ts';
import { SESSION_TOKEN, SESSIONS_FILE, type StorePaths } from './paths.ts';

const SESSIONS_MAX = 1_000;
const ID_BYTES = 8;
const CHECKSUM_DIGITS = 16;

/** It wrote the blocks from `start` up to the next one's. */
interface Session {
  /** Absent if the writer is not known. */
  readonly id?: string;
  readonly start: number;
  /** A later session recovered its last blocks. */
  readonly isRecovered?: true;
}

export interface Sessions {
  /** Changes when blocks may be counted anew. */
  readonly history: string;
  readonly sessions: readonly Session[];
}

export interface SessionPlace {
  readonly fileSystem: FileSystem;
  readonly paths: StorePaths;
}

export function blocksOf(lastBlocks: readonly { readonly blockSequence: number }[]): number {
  return lastBlocks.reduce((sum, { blockSequence }) => sum + blockSequence + 1, 0);
}

export function readSessions({ fileSystem, paths }: SessionPlace): Sessions | undefined {
  const text = readText(fileSystem, join(paths.root, SESSIONS_FILE));
  const json = text.slice(CHECKSUM_DIGITS);
  if (text !== withChecksum(json)) return undefined;
  const { history, sessions } = JSON.parse(json) as Sessions;
  // A directory that a release up to 0.4.0 wrote last has blocks of no session, and lacks the token.
  const token = readText(fileSystem, join(paths.wal, SESSION_TOKEN));
  const last = sessions.slice(-1).map((session) => (session.id === token ? session : { start: session.start }));
  return { history, sessions: [...sessions.slice(0, -1), ...last] };
}

export function forgetSessions({ fileSystem, paths }: SessionPlace): void {
  fileSystem.removeSync(join(paths.root, SESSIONS_FILE));
}

/**
 * Call it after recovery, which found `blocks` in all, and before the first append. `earlier` was read before recovery.
 * A new store calls it before it makes its slot files and `STORE`, whose directory syncs then serve these files too.
 * Returns the function that ends the session.
 */
export function beginSession(
  place: SessionPlace & { readonly random: Random },
  earlier: Sessions | undefined,
  { blocks, hasRecovered }: { readonly blocks: number; readonly hasRecovered: boolean },
  isNew: boolean = false,
): (blocks: number) => void {
  const { fileSystem, paths, random } = place;
  const id = Buffer.from(random.bytes(ID_BYTES)).toString('hex');
  const isContinued = earlier?.sessions.every(({ start }) => start <= blocks) === true;
  const { history, sessions } = isContinued ? earlier : { history: id, sessions: [] };
  const past = sessions.filter(({ start }) => start < blocks).slice(-SESSIONS_MAX);
  const last = hasRecovered ? past.pop() : undefined;
  if (last !== undefined) past.push({ ...last, isRecovered: true });
  const path = join(paths.root, SESSIONS_FILE);
  const text = (...latest: Session[]): string =>
    withChecksum(JSON.stringify({ history, sessions: [...past, ...latest] }));
  const token = join(paths.wal, SESSION_TOKEN);
  // If it came back after a power loss, the previous session would pass for the writer of this one's blocks.
  if (fileSystem.statSync(token) !== undefined) {
    fileSystem.removeSync(token);
    fileSystem.syncDirectorySync(paths.wal);
  }
  const kind = isNew ? 'new' : 'replaced';
  writeText(fileSystem, path, text({ id, start: blocks }), kind);
  writeText(fileSystem, token, id, kind);
  return (end) => {
    if (end > blocks) writeText(fileSystem, path, text({ id, start: blocks }, { start: end }), 'extended');
  };
}

function withChecksum(json: string): string {
  return (
    xxh64(Buffer.from(flat(json)))
      .toString(16)
      .padStart(CHECKSUM_DIGITS, '0') + json
  );
}

function readText(fileSystem: FileSystem, path: string): string {
  return attempt(() => readSmallFileSync(fileSystem, path).toString('latin1')) ?? '';
}

function writeText(fileSystem: FileSystem, path: string, text: string, kind: 'new' | 'replaced' | 'extended'): void {
  try {
    const isInPlace = kind === 'extended' && fileSystem.statSync(path) !== undefined;
    if (!isInPlace) fileSystem.removeSync(path);
    const file = fileSystem.openSync(path, { access: isInPlace ? 'write' : 'create' });
    try {
      writeWholeSync(file, Buffer.from(flat(text)), 0);
      file.syncSync();
    } finally {
      file.closeSync();
    }
    if (kind !== 'new' && !isInPlace) fileSystem.syncDirectorySync(dirname(path));
  } catch {
    // A store must open and close on a full disk.
  }
}
