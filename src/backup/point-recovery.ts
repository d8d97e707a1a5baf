/** Recovers the manifest and the WAL of a replica's point from its pieces, as opening does from files. */
import type { BackupHead } from './target/format.ts';
import {
  checksumOf,
  decodeChunks,
  loadPoint,
  type Piece,
  pieceKey,
  type Point,
  type PointSlotGeneration,
} from './target/point-format.ts';
import { viewOf } from '../base/bytes.ts';
import { NodeFileSystem } from '../base/node-file-system.ts';
import { sideBySide } from '../base/side-by-side.ts';
import { inSlices } from '../base/slices.ts';
import { corrupt } from '../coordinator/manifest/failures.ts';
import { FileWindow } from '../coordinator/manifest/file-window.ts';
import { BLOCK_KIND } from '../coordinator/manifest/format.ts';
import { LogReplay, type LogSource } from '../coordinator/manifest/log-reader.ts';
import { readSnapshot } from '../coordinator/manifest/snapshot-reader.ts';
import type { State } from '../coordinator/state/state.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { ObjectStore } from '../object/object-store.ts';
import { BLOCK_HEADER_BYTES, BLOCK_VERSION, blockBytes, writeBlockHeader } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION, ringBytes, slotBase } from '../ring/geometry.ts';
import { type LoadedSlot, recoverSlots } from '../wal/recovery.ts';
import type { FoundBlock } from '../wal/scan.ts';
import type { Captured, CapturedLane } from './capture.ts';

export async function recoverPoint(target: ObjectStore, head: BackupHead): Promise<Omit<Captured, 'problems'>> {
  const point = await loadPoint(target, head);
  const { state, revised } = await replayManifest(target, head, point);
  const lanes: CapturedLane[] = [];
  for (const last of new Map(
    point.slotGenerations.map((slotGeneration) => [slotGeneration.lane, slotGeneration]),
  ).values()) {
    const slotGenerations = point.slotGenerations.filter(({ lane }) => lane === last.lane);
    lanes.push(await recoverLane(target, head, state, last, slotGenerations));
  }
  return { state, revised, lanes };
}

async function replayManifest(
  target: ObjectStore,
  { storeId, number }: BackupHead,
  point: Point,
): Promise<Pick<Captured, 'state' | 'revised'>> {
  const identity = { storeId, fileNumber: point.fileNumber };
  const snapshot = asFile(`the snapshot of backup ${number}`, await readPieces(target, point.snapshot));
  const window = new FileWindow(snapshot, snapshot.sizeSync());
  const { state, end } = await readSnapshot(window, { ...identity, kind: BLOCK_KIND.snapshot });
  const log = asFile(`the log of backup ${number}`, await readPieces(target, point.log));
  const replay = new LogReplay(log, { ...identity, kind: BLOCK_KIND.log }, { ...end, sequence: 0, position: 0 }, state);
  await replay.advance(Infinity);
  // Only durable blocks are sent, so none can be torn.
  if (replay.tornBytes > 0) throw corrupt(log.path, replay.end.position, 'its last block is invalid');
  return { state, revised: replay.revised };
}

/** Each chunk becomes one block of a private ring. */
async function recoverLane(
  target: ObjectStore,
  { storeId, number }: BackupHead,
  state: State,
  { lane, slotBytes }: PointSlotGeneration,
  slotGenerations: readonly PointSlotGeneration[],
): Promise<CapturedLane> {
  const geometry = { slots: slotGenerations.length, slotBytes };
  const ring = new SharedArrayBuffer(ringBytes(geometry, false));
  const flushed = state.lanes.get(lane) ?? { slotSequence: -1, blockSequence: -1 };
  let { slotSequence, blockSequence } = flushed;
  const slots: LoadedSlot[] = [];
  for (const { pieces } of slotGenerations) {
    slotSequence += 1;
    const slot = new Uint8Array(ring, slotBase(geometry, slotSequence), slotBytes);
    const blocks: FoundBlock[] = [];
    let position = FIRST_BLOCK_POSITION;
    for (const frames of decodeChunks(await readPieces(target, pieces))) {
      blockSequence += 1;
      const block = { slotSequence, blockSequence, position, payloadBytes: frames.length };
      writeBlockHeader(viewOf(slot), position, { ...block, lane, storeId });
      slot.set(frames, position + BLOCK_HEADER_BYTES);
      blocks.push({ ...block, version: BLOCK_VERSION, writeStart: position });
      position += blockBytes(frames.length);
    }
    slots.push({ blocks, torn: [], usable: true });
  }
  const place = { fileSystem: new NodeFileSystem(), directory: `backup ${number}`, storeId, lane };
  const input = { ...place, geometry, ring, flushed, salvage: false };
  const recovered = await inSlices(recoverSlots({ ...input, stored: (id) => state.streams.get(id) }, slots));
  return { lane, ring, geometry, recovered };
}

async function readPieces(target: ObjectStore, pieces: readonly Piece[]): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  await sideBySide([...pieces.entries()], async ([index, piece]) => {
    const key = pieceKey(piece);
    parts[index] = await target.read(key, 0, piece.bytes);
    if (checksumOf(parts[index]) === piece.checksum) return;
    const message = `${key} is corrupt: restore another backup by its number or time`;
    throw new MillraceError('ERR_MILLRACE_MANIFEST_CORRUPT', message, { details: { key, position: 0 } });
  });
  return Buffer.concat(parts);
}

export function asFile(path: string, bytes: Uint8Array): LogSource {
  return {
    path,
    sizeSync: () => bytes.length,
    read: async (into, offset, length, position) => {
      into.set(bytes.subarray(position, position + length), offset);
      return length;
    },
  };
}
