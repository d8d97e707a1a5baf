/** One slot file of the write-ahead log, read as a whole and judged by recovery's table. */
import { basename } from 'node:path';
import { bytesEqual, PAGE_BYTES, viewOf } from '../base/bytes.ts';
import type { FileHandle, FileSystem } from '../base/file-system.ts';
import { readFileAtSync } from '../base/whole-file.ts';
import { xxh64 } from '../codec/checksum.ts';
import { MIB } from '../limits/limits.ts';
import type { FrameHeader } from '../record/frame-reader.ts';
import { BLOCK_HEADER_BYTES, BLOCK_MAGIC, BLOCK_VERSION_MAX, readBlockHeader } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION, type RingGeometry } from '../ring/geometry.ts';
import type { VerifyProblem } from '../store/maintenance/verify.ts';
import { walkBlock } from '../wal/expand.ts';
import { decide, FILE_TABLE, type FileDecision, type FileFacts } from '../wal/recovery-table.ts';
import { findBlocks, type FoundBlock } from '../wal/scan.ts';
import { fitsHeader, isSoundHeader, readSlotHeader, SLOT_VERSION_GROWING } from '../wal/slot-format.ts';

const READ_BYTES: number = 8 * MIB;

/** Where a slot file belongs. */
export interface SlotPlace {
  readonly lane: number;
  readonly slotIndex: number;
  readonly geometry: RingGeometry;
  readonly storeId: Uint8Array;
  /** Blocks of this filling and of older ones are not looked at, as in recovery. */
  readonly flushedFilling: number;
  /** Receives the frames of each block. */
  readonly frames?: Map<FoundBlock, FrameHeader[]> | undefined;
}

export interface SlotContents {
  readonly blocks: readonly FoundBlock[];
  /** Records of each block, by stream id. */
  readonly records: ReadonlyMap<FoundBlock, ReadonlyMap<number, number>>;
  readonly problem: VerifyProblem | undefined;
}

const PROBLEMS: Readonly<Record<Exclude<FileDecision, 'use'>, string>> = {
  create: 'missing',
  damaged: 'missing or corrupt',
  'too-new': 'written by a newer millrace',
  foreign: 'belongs to another store',
};

/** Whether the file's first block is of a filling that no segment has: one small read tells. */
export function mayHoldUnflushed(fileSystem: FileSystem, path: string, flushed: number): boolean {
  if (fileSystem.statSync(path)?.kind !== 'file') return false;
  const header = new Uint8Array(BLOCK_HEADER_BYTES);
  if (readFileAtSync(fileSystem, path, header, FIRST_BLOCK_POSITION) !== header.length) return false;
  const { magic, slotSequence } = readBlockHeader(viewOf(header), 0);
  return magic === BLOCK_MAGIC && slotSequence > flushed;
}

/** Reads a slot file. Never throws for damage: the judgement is in `problem`. */
export async function readSlot(fileSystem: FileSystem, path: string, place: SlotPlace): Promise<SlotContents> {
  const image = await readImage(fileSystem, path, place.geometry.slotBytes);
  const facts = factsOf(image, fileSystem.statSync(path) !== undefined, place);
  const blocks = image === undefined ? [] : findBlocks(image, place);
  const versionKnown = facts.versionKnown && blocks.every(({ version }) => version <= BLOCK_VERSION_MAX);
  const row = decide(FILE_TABLE, { ...facts, versionKnown });
  if (row.then !== 'use' || image === undefined) {
    const what = row.then === 'use' ? 'damaged' : row.then;
    const problem = { where: `wal/${basename(path)}`, problem: `${PROBLEMS[what]} (${row.label})` };
    return { blocks: [], records: new Map(), problem };
  }
  const records = new Map(blocks.map((block) => [block, recordsOf(image, block, place)]));
  return { blocks, records, problem: undefined };
}

/** The whole file; `undefined` when there is none that fits a slot of `bytes`. */
async function readImage(fileSystem: FileSystem, path: string, bytes: number): Promise<Uint8Array | undefined> {
  const stat = fileSystem.statSync(path);
  if (stat?.kind !== 'file' || stat.size < PAGE_BYTES || stat.size > bytes) return undefined;
  const file = await fileSystem.open(path, { access: 'read' });
  try {
    return await readFully(file, bytes);
  } finally {
    await file.close();
  }
}

/** Reads to the end as it is after the header was read: the file may be growing. */
async function readFully(file: FileHandle, bytes: number): Promise<Uint8Array> {
  const image = new Uint8Array(bytes);
  for (let position = 0; position < bytes;) {
    const count = await file.read(image, position, Math.min(READ_BYTES, bytes - position), position);
    if (count === 0) return image.subarray(0, position);
    position += count;
  }
  return image;
}

function factsOf(image: Uint8Array | undefined, present: boolean, place: SlotPlace): FileFacts {
  if (image === undefined) {
    return { present, storeBorn: true, headerValid: false, versionKnown: false, sameStore: false, placed: false };
  }
  const header = readSlotHeader(viewOf(image));
  return {
    present,
    storeBorn: true,
    headerValid: isSoundHeader(image, xxh64),
    versionKnown: header.version <= SLOT_VERSION_GROWING,
    sameStore: bytesEqual(header.storeId, place.storeId),
    placed:
      header.lane === place.lane &&
      header.slotIndex === place.slotIndex &&
      header.slots === place.geometry.slots &&
      header.slotBytes === place.geometry.slotBytes &&
      fitsHeader(header, image.length),
  };
}

/** The block's checksum holds, so its frames are what was written. */
function recordsOf(image: Uint8Array, block: FoundBlock, { frames }: SlotPlace): Map<number, number> {
  const totals = new Map<number, number>();
  frames?.set(block, []);
  walkBlock(image, block, (header) => {
    const { streamId, recordCount } = header;
    frames?.get(block)?.push({ ...header });
    totals.set(streamId, (totals.get(streamId) ?? 0) + recordCount);
  });
  return totals;
}
