/**
 * Recovers a lane: reads its slot files into the ring, finds the log in them, and returns the unflushed slot
 * generations for the caller to flush. It changes no file, so a recovery that is killed or repeated gives the same
 * result.
 */
import { join } from 'node:path';
import { messageOf } from '../base/any-error.ts';
import { bytesEqual, PAGE_BYTES } from '../base/bytes.ts';
import type { FileHandle, FileStat } from '../base/file-system.ts';
import { inSlices, mapped, type Sliced, visit } from '../base/slices.ts';
import { xxh64 } from '../codec/checksum.ts';
import { ADVICE } from '../errors/advice.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { MIB } from '../limits/limits.ts';
import { BLOCK_HEADER_BYTES, BLOCK_VERSION_MAX, blockBytes } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION, type RingGeometry, slotBase, slotIndexOf } from '../ring/geometry.ts';
import { LaneWords } from '../ring/lane-words.ts';
import type { LaneStart, SealedSlot } from '../ring/producer.ts';
import { FRAME_KIND } from '../record/frame-format.ts';
import { type FrameHeader, walkFrames } from '../record/frame-reader.ts';
import { expandInPlace, MALFORMED } from './expand.ts';
import { copyLastWrite, type LastWrite } from './last-write.ts';
import { type Corruption, LIST_ITEM_WORK, type LogWalk, slotGenerationsOf, walkLog } from './log-walk.ts';
import { type RecoveredFrame, RecoveredFrames } from './recovered-frames.ts';
import { decide, FILE_TABLE, type FileFacts } from './recovery-table.ts';
import { type LostRange, type LostTruncation, Salvage } from './salvage.ts';
import { findBlocksSliced, type FoundBlock } from './scan.ts';
import { type LanePlace, slotFileName } from './slot-files.ts';
import { readUnflushed } from './sparse-read.ts';
import { fitsHeader, isSoundHeader, readSlotHeader, SLOT_VERSION_GROWING, writeSlotHeader } from './slot-format.ts';

const READ_BYTES: number = 8 * MIB;
/** Recovery reads this many files at once, which is the default size of libuv's thread pool. */
const FILES_AT_ONCE = 4;
/** The walk over a block yields after this many frames, because a single block may fill a whole slot. */
const FRAMES_AT_ONCE = 256;
/**
 * Each power loss that tears the first write of a slot generation uses up one slot sequence (see `nextSlotGeneration`).
 * A block header whose slot sequence is more than this many ahead of the newest valid slot generation cannot be
 * explained that way, and is ignored as corrupt.
 */
const TORN_SLOT_GENERATIONS_MAX: number = 2 ** 20;

export interface RecoveryInput extends LanePlace {
  readonly geometry: RingGeometry;
  readonly ring: SharedArrayBuffer;
  /** The last slot generation that the coordinator has as flushed, and its last block. Both are -1 if none is. */
  readonly flushed: LaneStart;
  /**
   * Returns the next offset and the epoch that the coordinator has for a stream, or `undefined` if the stream was
   * deleted.
   */
  readonly stored: (streamId: number) => StreamPosition | undefined;
  /**
   * Where the lane resumes, if a shutdown marker or its creation just now shows that it has nothing to recover.
   * Recovery then reads only the files' headers.
   */
  readonly clean?: LaneStart | undefined;
  /** Skip corruption and report it, instead of refusing to open. */
  readonly salvage: boolean;
  /** Whether flushed blocks are read into the ring too, as in a salvage. Default false. */
  readonly readsAll?: boolean;
}

/** The offset of a stream's next record, and the stream's epoch. */
export interface StreamPosition {
  readonly nextOffset: number;
  readonly epoch: number;
}

/**
 * What recovery found in a lane's log when the store was opened. The store's report adds up the counts of all lanes.
 */
export interface RecoveryReport {
  /** The lane of the log. Lane 0 is that of the thread that opened the store. */
  readonly lane: number;
  /** The number of unflushed blocks in the log. */
  readonly blocks: number;
  /** The number of frames recovered from those blocks, which leaves out deleted streams. */
  readonly frames: number;
  /** The number of user records in those frames. */
  readonly records: number;
  /** The label of the recovery rule that ended the log (see `docs/internals/recovery-rules.md`). */
  readonly endedBy: string;
  /** What a salvage skipped. */
  readonly damages: readonly Corruption[];
  /**
   * Offsets of acknowledged records that a salvage had to give up. A loss is noticed only if its stream continues later
   * in the log.
   */
  readonly lost: readonly LostRange[];
  /** Truncations that a salvage had to give up, as far as later frames of their streams reveal them. */
  readonly lostTruncations: readonly LostTruncation[];
}

export interface RecoveredLane {
  /** The slot sequence and the block sequence of the lane's next write. */
  readonly start: LaneStart;
  /** The slot generations up to this slot sequence need no flush, so their slots can be reused. */
  readonly released: number;
  /** Slot generations to flush, oldest first. */
  readonly slotGenerations: readonly SealedSlot[];
  readonly frames: RecoveredFrames;
  /**
   * The indexes of the slot files that a salvage found missing or corrupt. `rebuildSlotFiles` must replace them before
   * the lane is opened.
   */
  readonly unusableFiles: readonly number[];
  readonly report: RecoveryReport;
}

/**
 * Recovers a lane whose slot files exist. The caller must pass `lastWrite` to `repeatWrite` before it relies on the
 * recovered records being durable. Throws a coded error that names the file and the position.
 */
export async function recoverLane(input: RecoveryInput): Promise<RecoveredLane & { readonly lastWrite?: LastWrite }> {
  return inSlices(recoverSlots(input, await loadSlots(input)));
}

/** As `recoverLane`, for files that are in the ring already. */
export function* recoverSlots(
  input: RecoveryInput,
  slots: readonly LoadedSlot[],
): Sliced<RecoveredLane & { readonly lastWrite?: LastWrite }> {
  const { flushed, geometry, clean } = input;
  const slotGenerations = slotGenerationsOf(
    slots.map(({ blocks }) => blocks),
    flushed.slotSequence,
  );
  const walk = yield* walkLog(slotGenerations, flushed.blockSequence + 1);
  const [corruption] = walk.corruptions;
  if (corruption !== undefined && !input.salvage) {
    throw corruptionError(input, corruption, wentRound(slots, flushed.slotSequence));
  }
  const lastWrite = copyLastWrite(input.ring, geometry, walk.blocks);
  yield* expandBlocks(input, walk);
  const { frames, covered, lost, lostTruncations } = yield* collectFrames(input, walk);
  const sealed = yield* sealedSlots(walk, covered);
  const newest = slotGenerations.at(-1)?.slotSequence ?? flushed.slotSequence;
  const slotSequence = nextSlotGeneration(slots, newest, sealed[0], geometry);
  return {
    start: clean ?? { slotSequence, blockSequence: (walk.blocks.at(-1)?.blockSequence ?? flushed.blockSequence) + 1 },
    released: (sealed[0]?.slotSequence ?? clean?.slotSequence ?? slotSequence) - 1,
    slotGenerations: sealed,
    frames,
    unusableFiles: slots.flatMap(({ usable }, index) => (usable ? [] : [index])),
    ...(lastWrite !== undefined && slots[lastWrite.slotIndex]?.usable === true && { lastWrite }),
    report: {
      lane: input.lane,
      blocks: walk.blocks.length,
      frames: frames.length,
      records: frames.records,
      endedBy: walk.endedBy,
      damages: walk.corruptions,
      lost,
      lostTruncations,
    },
  };
}

/**
 * Returns the first slot sequence that no write has used, at which the lane resumes. The lane never continues a
 * recovered slot generation, because a dropped block further on in its file could then pass for the successor of a new
 * block. It also skips a slot generation of which a torn write left only a block header. A new write with partly
 * identical pages could otherwise complete that torn block.
 */
function nextSlotGeneration(
  slots: readonly LoadedSlot[],
  newest: number,
  oldest: SealedSlot | undefined,
  geometry: RingGeometry,
): number {
  // The lane cannot have reused the slot of the oldest unflushed slot generation. So a block header is corrupt if its
  // slot sequence is `geometry.slots` or more ahead of that one.
  const most = oldest === undefined ? newest + TORN_SLOT_GENERATIONS_MAX : oldest.slotSequence + geometry.slots - 1;
  const torn = slots.flatMap(({ torn }) => torn).filter((slotSequence) => slotSequence <= most);
  return torn.reduce((last, slotSequence) => Math.max(last, slotSequence), newest) + 1;
}

/** The loads of the slots with lower indexes, which may still be running. */
type Earlier = readonly Promise<unknown>[];

/** What recovery found in one slot file. */
export interface LoadedSlot {
  readonly blocks: readonly FoundBlock[];
  /** The slot sequences in the headers of the blocks that the scan did not accept, such as torn or flushed ones. */
  readonly torn: readonly number[];
  readonly usable: boolean;
}

/**
 * Reads the lane's files, several at once. If any fail, it waits for the running reads, and throws the error of the
 * lowest slot.
 */
export async function loadSlots(input: RecoveryInput): Promise<LoadedSlot[]> {
  const loading: Promise<LoadedSlot>[] = [];
  for (let index = 0; index < input.geometry.slots; index += 1) {
    loading.push(loadSlot(input, index, [...loading]));
    if (loading.length % FILES_AT_ONCE === 0) await allOf(loading);
  }
  return allOf(loading);
}

async function allOf(loading: readonly Promise<LoadedSlot>[]): Promise<LoadedSlot[]> {
  await Promise.allSettled(loading);
  return Promise.all(loading);
}

/** Reads one file into its slot of the ring and finds its valid blocks. */
async function loadSlot(input: RecoveryInput, slotIndex: number, earlier: Earlier): Promise<LoadedSlot> {
  const path = join(input.directory, slotFileName(input.lane, slotIndex));
  const base = slotBase(input.geometry, slotIndex);
  const image = new Uint8Array(input.ring, base, input.geometry.slotBytes);
  const stat = input.fileSystem.statSync(path);
  // Record how much of the slot's memory is written, because that part must be zeroed before another store reuses the
  // ring. A salvage may write anywhere, so it counts the whole slot.
  const words = new LaneWords(input.ring);
  words.touch(slotIndex, input.salvage || input.readsAll === true ? image.length : PAGE_BYTES);
  const row = decide(FILE_TABLE, await readInto(input, path, stat, slotIndex, image, earlier));
  const usable = row.then === 'use';
  if (!usable && !(row.then === 'corrupt' && input.salvage)) throw fileError(path, row.label, row.then);
  if (!usable) restoreHeader(input, slotIndex, image);
  if (input.clean !== undefined) return { blocks: [], torn: [], usable };
  const isHere = (slotSequence: number): boolean => slotIndexOf(input.geometry, slotSequence) === slotIndex;
  const torn = new Set<number>();
  const identity = { lane: input.lane, storeId: input.storeId, flushedSlotGeneration: input.flushed.slotSequence };
  // Scan only as far as the file reaches, so that the rest of the slot takes no physical memory. An unusable file may
  // have lost its end, so a salvage treats it as if zeros filled the rest of its slot.
  const bytes = usable ? image.subarray(0, stat?.size) : image;
  const noteTorn = (slotSequence: number): unknown => torn.add(slotSequence);
  const found = await inSlices(findBlocksSliced(bytes, identity, noteTorn, undefined, words.touchedBytes(slotIndex)));
  const blocks = found.filter(({ slotSequence }) => isHere(slotSequence));
  if (blocks.some(({ version }) => version > BLOCK_VERSION_MAX)) throw fileError(path, 'F4', 'too-new');
  return { blocks, torn: [...torn].filter(isHere), usable };
}

/**
 * Puts a valid header into the image of an unusable file, because `rebuildSlotFiles` later replaces the file with that
 * image.
 */
function restoreHeader({ lane, storeId, geometry }: RecoveryInput, slotIndex: number, image: Uint8Array): void {
  image.fill(0, 0, PAGE_BYTES);
  const { slots, slotBytes } = geometry;
  const view = new DataView(image.buffer, image.byteOffset, PAGE_BYTES);
  writeSlotHeader(view, { lane, slotIndex, slots, slotBytes, storeId }, xxh64);
}

export const NOTHING_KNOWN: FileFacts = {
  present: false,
  storeCreated: true,
  headerValid: false,
  versionKnown: false,
  sameStore: false,
  placed: false,
};

async function readInto(
  input: RecoveryInput,
  path: string,
  stat: FileStat | undefined,
  slotIndex: number,
  image: Uint8Array,
  earlier: Earlier,
): Promise<FileFacts> {
  if (stat === undefined) return NOTHING_KNOWN;
  if (stat.kind !== 'file') return { ...NOTHING_KNOWN, present: true };
  await readImage(input, path, slotIndex, image.subarray(0, stat.size), earlier);
  return headerFacts(image, stat.size, input, slotIndex);
}

/** Checks the header of a slot file. `page` is the start of the file, and `fileBytes` is the file's length. */
export function headerFacts(
  page: Uint8Array,
  fileBytes: number,
  { lane, storeId, geometry }: Pick<RecoveryInput, 'lane' | 'storeId' | 'geometry'>,
  slotIndex: number,
): FileFacts {
  const header = readSlotHeader(new DataView(page.buffer, page.byteOffset, PAGE_BYTES));
  return {
    present: true,
    storeCreated: true,
    headerValid: isSoundHeader(page, xxh64),
    versionKnown: header.version <= SLOT_VERSION_GROWING,
    sameStore: bytesEqual(header.storeId, storeId),
    placed:
      fitsHeader(header, fileBytes) &&
      header.lane === lane &&
      header.slotIndex === slotIndex &&
      header.slots === geometry.slots &&
      header.slotBytes === geometry.slotBytes,
  };
}

async function readImage(
  { fileSystem, salvage, clean, readsAll, flushed, ring }: RecoveryInput,
  path: string,
  slotIndex: number,
  image: Uint8Array,
  earlier: Earlier,
): Promise<void> {
  let file: FileHandle | undefined;
  try {
    file = await fileSystem.open(path, { access: 'write' });
    if (clean !== undefined) await readFully(file, image.subarray(0, PAGE_BYTES), salvage);
    else if (salvage || readsAll === true) await readFully(file, image, salvage);
    else new LaneWords(ring).touch(slotIndex, (await readUnflushed(file, image, flushed.slotSequence)).touchedBytes);
    // The kernel reports a failed sync only once, and `loadSlots` throws only the lowest slot's error. So sync this
    // file only after all lower slots have loaded, or their error could hide this one for good.
    await Promise.all(earlier);
    // Readers will see the recovered records, so they must be durable, but a killed process may have left them only in
    // the page cache. A lane with a shutdown marker has no such records.
    if (clean === undefined) await file.sync();
  } catch (error) {
    throw readFailure(path, error);
  } finally {
    await file?.close();
  }
}

/** Reads as much as the file has. A salvage leaves pages that the disk cannot read as zeros. */
async function readFully(file: FileHandle, target: Uint8Array, skipUnreadable: boolean): Promise<void> {
  let position = 0;
  let length = READ_BYTES;
  while (position < target.length) {
    try {
      const count = await file.read(target, position, Math.min(length, target.length - position), position);
      if (count === 0) break;
      position += count;
    } catch (error) {
      if (!skipUnreadable) throw error;
      if (length === PAGE_BYTES) position += PAGE_BYTES;
      length = PAGE_BYTES;
    }
  }
}

/** Decompresses the log's compressed blocks in the ring, each to the position that it had when it was appended. */
function* expandBlocks(input: RecoveryInput, { blocks }: LogWalk): Sliced<void> {
  const { ring, geometry, salvage } = input;
  const words = new LaneWords(ring);
  for (const block of blocks.toReversed()) {
    const image = new Uint8Array(ring, slotBase(geometry, block.slotSequence), geometry.slotBytes);
    words.touch(slotIndexOf(geometry, block.slotSequence), block.position + blockBytes(block.payloadBytes));
    if (!expandInPlace(image, block, input, salvage)) throw frameError(input, block, MALFORMED, 0);
    yield block.payloadBytes / 1024;
  }
}

interface CollectedFrames {
  readonly frames: RecoveredFrames;
  readonly covered: readonly SealedSlot[];
  readonly lost: readonly LostRange[];
  readonly lostTruncations: readonly LostTruncation[];
}

/**
 * Lists the frames of the log, except those of deleted streams, and checks that each continues its stream. In a
 * salvage, it also adds substitutes for the frames that corruption has destroyed.
 */
function* collectFrames(input: RecoveryInput, walk: LogWalk): Sliced<CollectedFrames> {
  const view = new DataView(input.ring);
  const frames = new RecoveredFrames(input.ring);
  const due = new Map<number, StreamPosition>();
  const salvage = new Salvage(input.ring, input, walk.corruptions);
  const add = (header: FrameHeader, { slotSequence, blockSequence }: FoundBlock, at: number): void => {
    const { streamId, firstOffset, offsetSpan, kind } = header;
    const stored = input.stored(streamId);
    if (stored === undefined) return;
    const { nextOffset: expected, epoch } = due.get(streamId) ?? stored;
    const rewinds = kind === FRAME_KIND.truncation && firstOffset <= expected;
    if (firstOffset !== expected && !rewinds) {
      const substitute = substituteFor(salvage, header, expected, epoch);
      if (substitute === undefined) throw gapError(streamId, expected, firstOffset, blockSequence);
      frames.push(substitute);
    }
    due.set(streamId, { nextOffset: firstOffset + offsetSpan, epoch: header.epoch });
    salvage.pass(streamId);
    frames.push({ header, slotSequence, at });
  };
  for (const block of walk.blocks) {
    salvage.reach(block);
    const from = slotBase(input.geometry, block.slotSequence) + block.position + BLOCK_HEADER_BYTES;
    const corrupt = (problem: string, at: number): MillraceError => frameError(input, block, problem, at - from);
    const end = from + block.payloadBytes;
    for (let next = from; next < end;) {
      let walked = 0;
      walkFrames(view, next, end, corrupt, (header, at) => {
        add(header, block, at);
        next = at + header.frameBytes;
        return ++walked < FRAMES_AT_ONCE;
      });
      yield walked;
    }
  }
  const { lost, lostTruncations } = salvage;
  return { frames, covered: salvage.finish(), lost, lostTruncations };
}

/**
 * Returns a frame that replaces those missing before the given one: a lost range if the offsets jump forwards, or a
 * truncation if they go back under a higher epoch. Returns `undefined` if no corruption can explain the jump.
 */
function substituteFor(
  salvage: Salvage,
  { streamId, firstOffset, epoch }: FrameHeader,
  expected: number,
  expectedEpoch: number,
): RecoveredFrame | undefined {
  if (firstOffset > expected) return salvage.cover(streamId, expected, firstOffset, expectedEpoch);
  return epoch > expectedEpoch ? salvage.rewind(streamId, firstOffset, epoch) : undefined;
}

function* sealedSlots(walk: LogWalk, covered: readonly SealedSlot[]): Sliced<SealedSlot[]> {
  const ends = yield* mapped(walk.blocks, LIST_ITEM_WORK, (block) => ({
    slotSequence: block.slotSequence,
    endPosition: block.position + blockBytes(block.payloadBytes),
    lastBlock: block.blockSequence,
  }));
  const slots = new Map<number, SealedSlot>();
  yield* visit([...ends, ...covered], LIST_ITEM_WORK, (end) => {
    const slot = slots.get(end.slotSequence);
    if (slot === undefined || slot.endPosition < end.endPosition) slots.set(end.slotSequence, end);
  });
  return [...slots.values()].sort((left, right) => left.slotSequence - right.slotSequence);
}

const SALVAGE_ADVICE = `restore the file from a backup, or ${ADVICE.walCorrupt}`;

/** The advice for a manifest and a WAL that come from different moments in the store's life. */
const MANIFEST_ADVICE =
  'restore the `manifest/` that belongs to this WAL, or the whole store from a backup; salvaging the WAL ' +
  'would not recover records flushed since';

/**
 * Whether every slot holds a slot generation that the manifest does not know to be flushed. A slot is reused only after
 * its flush. So if the log then begins later than the manifest expects, the blocks before it were flushed and not lost,
 * and the manifest is outdated.
 */
function wentRound(slots: readonly LoadedSlot[], flushed: number): boolean {
  return slots.every(({ blocks }) => blocks.some(({ slotSequence }) => slotSequence > flushed));
}

function corruptionError(input: RecoveryInput, corruption: Corruption, roundIsFull: boolean): MillraceError {
  const path = join(input.directory, slotFileName(input.lane, slotIndexOf(input.geometry, corruption.slotSequence)));
  const { position, blockSequence, label, resumesWith } = corruption;
  return new MillraceError('ERR_MILLRACE_WAL_CORRUPT', `${path}: ${problem()}`, {
    details: { file: path, position, blockSequence, rule: label },
  });

  function problem(): string {
    // The log lacks its very first block. Either those blocks are lost, or they were flushed and the manifest is too
    // old to know that.
    const beginsLater = position === FIRST_BLOCK_POSITION && blockSequence === input.flushed.blockSequence + 1;
    if (label !== 'B2' && !(label === 'B5' && beginsLater)) {
      return `block ${blockSequence} at ${position} was acknowledged and is corrupt (${label}): ${SALVAGE_ADVICE}`;
    }
    const begins = `the WAL begins with block ${resumesWith}, but the manifest expects ${blockSequence} (${label})`;
    if (roundIsFull) return `${begins}: the manifest is older than the WAL: ${MANIFEST_ADVICE}`;
    return `${begins}: if the manifest is older than the WAL, ${MANIFEST_ADVICE}; otherwise ${SALVAGE_ADVICE}`;
  }
}

/** The error for a frame that does not continue its stream, when no corruption in the log explains the gap. */
function gapError(streamId: number, expected: number, found: number, blockSequence: number): MillraceError {
  const mismatch = found > expected ? 'is older than' : 'does not match';
  return new MillraceError(
    'ERR_MILLRACE_WAL_GAP',
    `stream ${streamId}: the WAL continues at offset ${found}, expected ${expected}: the manifest ${mismatch} ` +
      `the WAL: ${MANIFEST_ADVICE}`,
    { details: { streamId, expected, found, blockSequence } },
  );
}

function frameError(input: RecoveryInput, block: FoundBlock, problem: string, at: number): MillraceError {
  const path = join(input.directory, slotFileName(input.lane, slotIndexOf(input.geometry, block.slotSequence)));
  const position = block.position + BLOCK_HEADER_BYTES + at;
  return new MillraceError('ERR_MILLRACE_WAL_CORRUPT', `${path}: ${problem} at ${position}: ${SALVAGE_ADVICE}`, {
    details: { file: path, position },
  });
}

export function fileError(
  path: string,
  label: string,
  decision: 'create' | 'corrupt' | 'too-new' | 'foreign',
): MillraceError {
  const details = { file: path, position: 0, rule: label };
  if (decision === 'too-new') {
    return new MillraceError('ERR_MILLRACE_FORMAT_TOO_NEW', `${path}: written by a newer version: upgrade millrace`, {
      details,
    });
  }
  if (decision === 'foreign') {
    const message = `${path}: belongs to another store: replace it with this store's file`;
    return new MillraceError('ERR_MILLRACE_FOREIGN_FILE', message, { details });
  }
  return new MillraceError('ERR_MILLRACE_WAL_CORRUPT', `${path}: missing or corrupt (${label}): ${SALVAGE_ADVICE}`, {
    details,
  });
}

function readFailure(path: string, error: unknown): MillraceError {
  const message = `${path}: ${messageOf(error)}: check the disk and the file's permissions`;
  return new MillraceError('ERR_MILLRACE_READ_FAILED', message, { details: { file: path }, cause: error });
}
