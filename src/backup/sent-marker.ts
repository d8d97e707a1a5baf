/**
 * The file `SENT`: at one position of its manifest and WAL, this directory held no edit that a certain point lacks.
 * Any later change moves the position, whichever release makes it. A marker that is stale, torn or missing therefore
 * only makes the directory seem to have changes of its own, and so it is overwritten in place.
 */
import { join } from 'node:path';
import { changeFile } from '../base/file-changes.ts';
import { checksumOf } from './target/point-format.ts';
import type { Facts } from '../base/facts.ts';
import type { FileSystem } from '../base/file-system.ts';
import { readFileAtSync } from '../base/whole-file.ts';
import { flat } from '../base/write-text.ts';
import type { State } from '../coordinator/state/state.ts';
import { SENT_FILE } from '../store/directory/paths.ts';

const FILE_BYTES = 512;
const CHECKSUM_DIGITS = 16;

/** Flushes and recovery leave it as it is. */
export interface Position {
  /** The checksum of the last block of the manifest that is more than bookkeeping, in decimal digits. */
  readonly manifest: string;
  /** Of the WAL, in all lanes together, since the directory was made. */
  readonly blocks: number;
}

export interface SentMarker extends Position {
  /** See `Terms`. */
  readonly history: string | undefined;
  /** The point and its checksum; 0 and none for a new store that has had no edit. */
  readonly number: number;
  readonly point: string | undefined;
  /** Identifies the directory that wrote the point; absent in one that was restored from it. */
  readonly writer?: Facts | undefined;
  /** The user has restored this point although there was a later one. */
  readonly isRewound?: true;
  /** The store has seen that another writer went on. */
  readonly isBehind?: true;
  /** The WAL has lost blocks that this point holds. */
  readonly hasLost?: true;
}

/** `ends`: by lane, one past the last block, where that may be unflushed. */
export function blocksOf({ lanes }: State, ends: readonly (readonly [lane: number, end: number])[]): number {
  const all = new Map(Array.from(lanes, ([lane, { blockSequence }]) => [lane, blockSequence + 1]));
  for (const [lane, end] of ends) all.set(lane, Math.max(end, all.get(lane) ?? 0));
  return [...all.values()].reduce((sum, end) => sum + end, 0);
}

export function isAt(marker: Position | undefined, { manifest, blocks }: Position): boolean {
  return marker?.manifest === manifest && marker.blocks === blocks;
}

export function readSentMarker(fileSystem: FileSystem, root: string): SentMarker | undefined {
  const [path, bytes] = [join(root, SENT_FILE), Buffer.alloc(FILE_BYTES)];
  if (fileSystem.statSync(path) === undefined) return undefined;
  readFileAtSync(fileSystem, path, bytes);
  const body = bytes.subarray(CHECKSUM_DIGITS);
  const isIntact = bytes.toString('latin1', 0, CHECKSUM_DIGITS) === checksumOf(body);
  return isIntact ? (JSON.parse(String(body)) as SentMarker) : undefined;
}

/** A marker without a `writer` is synced, because it is also the right to take the store's objects over. */
export function writeSentMarker(fileSystem: FileSystem, root: string, marker: SentMarker): Promise<void> {
  const path = join(root, SENT_FILE);
  const body = Buffer.from(flat(JSON.stringify(marker).padEnd(FILE_BYTES - CHECKSUM_DIGITS)));
  const bytes = Buffer.concat([Buffer.from(flat(checksumOf(body))), body]);
  return changeFile(fileSystem, { type: 'overwrite', path, bytes, syncs: marker.writer === undefined });
}

/** Tells the next opening that another writer has gone on. `latest` may not be written yet. Never rejects. */
export async function markBehind(fileSystem: FileSystem, root: string, latest?: SentMarker): Promise<void> {
  // No directory is at this position, so it says as much as a missing marker.
  const none: SentMarker = { manifest: '', blocks: 0, history: undefined, number: -1, point: undefined, writer: {} };
  try {
    await writeSentMarker(fileSystem, root, {
      ...(latest ?? readSentMarker(fileSystem, root) ?? none),
      isBehind: true,
    });
  } catch {
    // As on a full disk.
  }
}
