/**
 * A shutdown marker says that a lane's slot files hold nothing to recover, so that opening need not scan them. The
 * store writes it when it closes with the lane's whole log flushed and no erasure due, and before it creates the files
 * of a producer's lane. It removes the marker before the lane's next write. If that removal is lost, the marker is
 * *stale*. So a marker counts only while the place of that next write is untouched, and no acknowledged record depends
 * on the removal.
 *
 * Without a marker, it would be unsafe to skip a file just because its first block is flushed: a torn write can leave
 * that old block in front of new ones. A flag in the manifest would cost a sync just as the marker does, and couple the
 * coordinator to the WAL.
 *
 * ```
 *   0 magic u32 "MRCL"
 *   4 version u16, lane u16
 *   8 store id 16 B
 *  24 slot sequence u64, block sequence u64     where the lane resumes; all four are stored plus one, so 0 is none
 *  40 slot sequence u64, block sequence u64     the last flushed ones, which must match the coordinator's
 *  56 checksum u64                              xxh64 of bytes [0, 56)
 * ```
 */
import { join } from 'node:path';
import { changeFile } from '../base/file-changes.ts';
import { assert } from '../base/assert.ts';
import { bytesEqual, PAGE_BYTES, readUint64, viewOf, writeUint64 } from '../base/bytes.ts';
import { SINGLE_VERSIONS } from '../base/format-versions.ts';
import { isSystemError } from '../base/system-error.ts';
import { readFileAtSync } from '../base/whole-file.ts';
import { xxh64 } from '../codec/checksum.ts';
import { STORE_ID_BYTES } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION, slotIndexOf } from '../ring/geometry.ts';
import type { LaneStart } from '../ring/producer.ts';
import { claimedSlotGeneration } from './scan.ts';
import { existingGeometry, type LanePlace, slotFileName } from './slot-files.ts';

export const CLEAN_MAGIC = 0x4c43524d;
export const CLEAN_VERSION: number = SINGLE_VERSIONS.shutdownMarker;
export const CLEAN_BYTES = 64;
const CHECKED_BYTES = 56;
const START = 24;
const FLUSHED = 40;
const SEARCH_BYTES: number = 64 * PAGE_BYTES;

export interface MarkerPlace extends LanePlace {
  /** Whether to search every page of every slot file for writes that make the marker stale. */
  readonly salvage?: boolean;
}

export interface ShutdownMarker {
  readonly start: LaneStart;
  readonly flushed: LaneStart;
}

export function shutdownMarkerName(lane: number): string {
  return `lane-${String(lane).padStart(3, '0')}.clean`;
}

export function isShutdownMarkerName(name: string): boolean {
  return /^lane-\d{3}\.clean$/.test(name);
}

/** Writes the marker whole and durably. The lane must not write again until `takeShutdownMarker` has removed it. */
export function writeShutdownMarker(
  { fileSystem, directory, storeId, lane }: LanePlace,
  marker: ShutdownMarker,
): Promise<void> {
  const bytes = new Uint8Array(CLEAN_BYTES);
  const view = viewOf(bytes);
  view.setUint32(0, CLEAN_MAGIC, true);
  view.setUint16(4, CLEAN_VERSION, true);
  view.setUint16(6, lane, true);
  bytes.set(storeId, 8);
  writeSequences(view, START, marker.start);
  writeSequences(view, FLUSHED, marker.flushed);
  view.setBigUint64(CHECKED_BYTES, xxh64(bytes.subarray(0, CHECKED_BYTES)), true);
  return changeFile(fileSystem, { type: 'replace', path: join(directory, shutdownMarkerName(lane)), bytes });
}

/**
 * Returns the lane's marker, or `undefined` if it is missing, corrupt, stale or does not match `flushed`. Ignoring a
 * marker is safe, because recovery then just scans the files.
 */
export function readShutdownMarker(place: MarkerPlace, flushed: LaneStart): ShutdownMarker | undefined {
  const marker = matchingMarker(place, flushed);
  return marker === undefined || isWritten(place, marker.start) ? undefined : marker;
}

/** Whether the log was written although its marker is still there. */
export function hasStaleMarker(place: MarkerPlace, flushed: LaneStart): boolean {
  const marker = matchingMarker(place, flushed);
  return marker !== undefined && isWritten(place, marker.start);
}

/**
 * If the lane has a valid marker, returns a cheap function that tells whether the marker is still valid. That function
 * only checks that the marker exists, and reads the page at which the lane's next write would begin.
 */
export function watchShutdownMarker(place: LanePlace, flushed: LaneStart): (() => boolean) | undefined {
  const { fileSystem, directory, lane } = place;
  const start = readShutdownMarker(place, flushed)?.start;
  if (start === undefined) return undefined;
  const [path] = filesToSearch(place, start);
  return () => {
    if (path === undefined || fileSystem.statSync(join(directory, shutdownMarkerName(lane))) === undefined)
      return false;
    const page = new Uint8Array(PAGE_BYTES);
    readFileAtSync(fileSystem, path, page, FIRST_BLOCK_POSITION);
    return !(claimedSlotGeneration(page, FIRST_BLOCK_POSITION, place, 0) >= start.slotSequence);
  };
}

/**
 * Whether the lane has written since its marker. Its first write goes to the file of the slot generation `start`, and
 * is durable before any append is acknowledged. So it is enough to search that file. A salvage searches all files,
 * because that one may be destroyed.
 */
function isWritten(place: MarkerPlace, start: LaneStart): boolean {
  return filesToSearch(place, start).some((path) => hasHeaderFrom(place, path, start));
}

function filesToSearch({ fileSystem, directory, lane, salvage }: MarkerPlace, start: LaneStart): string[] {
  const geometry = existingGeometry(fileSystem, directory, lane);
  if (geometry === undefined) return [];
  return Array.from({ length: salvage === true ? geometry.slots : 1 }, (_, index) =>
    join(directory, slotFileName(lane, slotIndexOf(geometry, start.slotSequence + index))),
  ).filter((path) => fileSystem.statSync(path)?.kind === 'file');
}

/**
 * Whether the file has a block header of the slot generation `start` or a later one. The first block's header may be
 * corrupt, so the search goes on in reads of `SEARCH_BYTES`. It stops after such a read if that holds a header of an
 * older slot generation, or ends with a page of zeros. A salvage searches the whole file.
 */
function hasHeaderFrom(place: MarkerPlace, path: string, start: LaneStart): boolean {
  const { fileSystem, salvage = false } = place;
  for (let from = FIRST_BLOCK_POSITION; ;) {
    const isFirst = from === FIRST_BLOCK_POSITION;
    const bytes = new Uint8Array(isFirst ? PAGE_BYTES : SEARCH_BYTES);
    try {
      if (readFileAtSync(fileSystem, path, bytes, from) === 0) return false;
    } catch (error) {
      // If the first page is unreadable, or in a salvage, distrust the marker, so that recovery reports or salvages the
      // file. Otherwise trust it: a bad sector further on must not keep a cleanly closed store from opening.
      if (isSystemError(error, 'EIO', 'EACCES')) return isFirst || salvage;
      throw error;
    }
    let isOver = bytes.subarray(-PAGE_BYTES).every((byte) => byte === 0);
    for (let at = 0; at < bytes.length; at += PAGE_BYTES) {
      const slotGeneration = claimedSlotGeneration(bytes, from + at, place, at);
      if (slotGeneration >= start.slotSequence) return true;
      isOver ||= !Number.isNaN(slotGeneration);
    }
    if (isOver && !isFirst && !salvage) return false;
    from += bytes.length;
  }
}

function matchingMarker(place: LanePlace, flushed: LaneStart): ShutdownMarker | undefined {
  const { fileSystem, directory, storeId, lane } = place;
  const path = join(directory, shutdownMarkerName(lane));
  if (fileSystem.statSync(path) === undefined) return undefined;
  const bytes = new Uint8Array(CLEAN_BYTES);
  const count = readFileAtSync(fileSystem, path, bytes);
  const view = viewOf(bytes);
  const marker = parseShutdownMarker(view);
  const holds =
    count === CLEAN_BYTES &&
    view.getUint32(0, true) === CLEAN_MAGIC &&
    marker.version === CLEAN_VERSION &&
    marker.lane === lane &&
    bytesEqual(marker.storeId, storeId) &&
    marker.sound &&
    marker.flushed.slotSequence === flushed.slotSequence &&
    marker.flushed.blockSequence === flushed.blockSequence &&
    marker.start.slotSequence > flushed.slotSequence &&
    marker.start.blockSequence === flushed.blockSequence + 1;
  return holds ? { start: marker.start, flushed: marker.flushed } : undefined;
}

/** Takes the marker away, durably, and returns it as `readShutdownMarker` does. */
export async function takeShutdownMarker(place: MarkerPlace, flushed: LaneStart): Promise<ShutdownMarker | undefined> {
  const { fileSystem, directory, lane } = place;
  const path = join(directory, shutdownMarkerName(lane));
  if (fileSystem.statSync(path) === undefined) return undefined;
  const marker = readShutdownMarker(place, flushed);
  await changeFile(fileSystem, { type: 'remove', path });
  // Until the removal is durable, a power loss could bring the marker back in front of a log with records.
  await changeFile(fileSystem, { type: 'syncDirectory', path: directory });
  return marker;
}

/** The fields of a marker as they were read, before any validation. */
export interface ShutdownMarkerFields extends ShutdownMarker {
  readonly version: number;
  readonly lane: number;
  readonly storeId: Uint8Array;
  /** The checksum holds. */
  readonly sound: boolean;
}

/** Parses a marker from a view of exactly `CLEAN_BYTES`. */
export function parseShutdownMarker(view: DataView): ShutdownMarkerFields {
  assert(view.byteLength === CLEAN_BYTES, 'a marker is read whole');
  const bytes = new Uint8Array(view.buffer, view.byteOffset, CLEAN_BYTES);
  return {
    version: view.getUint16(4, true),
    lane: view.getUint16(6, true),
    storeId: bytes.slice(8, 8 + STORE_ID_BYTES),
    start: readSequences(view, START),
    flushed: readSequences(view, FLUSHED),
    sound: view.getBigUint64(CHECKED_BYTES, true) === xxh64(bytes.subarray(0, CHECKED_BYTES)),
  };
}

function writeSequences(view: DataView, at: number, { slotSequence, blockSequence }: LaneStart): void {
  writeUint64(view, at, slotSequence + 1);
  writeUint64(view, at + 8, blockSequence + 1);
}

function readSequences(view: DataView, at: number): LaneStart {
  return { slotSequence: readUint64(view, at) - 1, blockSequence: readUint64(view, at + 8) - 1 };
}
