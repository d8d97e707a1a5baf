/** Writes the whole state as a chain of blocks. Until it is done, the state may only gain streams. */
import type { FileHandle, FileSystem } from '../../base/file-system.ts';
import { writeWhole } from '../../base/whole-file.ts';
import type { State } from '../state/state.ts';
import { BlockWriter, type ChainEnd, type FileIdentity } from './block-writer.ts';
import { snapshotRow, type SnapshotRow } from './snapshot-rows.ts';
import { StreamWriter } from './stream-writer.ts';

/** The thread is given back between blocks: one of this size takes a few milliseconds to encode. */
const BLOCK_PAYLOAD_BYTES_TARGET = 128 * 1024;

/** Beyond a commit's payload: for its header, for whole pages, and for what others write at that moment. */
const MARGIN_BYTES = 64 * 1024;

const FILE_START: ChainEnd = { sequence: 0, previous: 0n, position: 0 };

/** Sees to it that the snapshot does not hold the room that a write of `bytes` to another file needs. */
export type MakeRoom = (bytes: number) => Promise<void>;

type Between = (makeRoom: MakeRoom) => Promise<void>;

/** Returns where the file ends; it is written, and not yet synced. It lacks the streams that `between` creates. */
export async function writeSnapshot(
  fileSystem: FileSystem,
  handle: FileHandle,
  identity: FileIdentity,
  state: State,
  between?: Between,
): Promise<ChainEnd> {
  let end = FILE_START;
  for (const block of snapshotBlocks(identity, FILE_START, rowsOf(state))) {
    if (between !== undefined && end !== FILE_START) await giveWay(fileSystem, handle, end.position, between);
    await writeWhole(handle, block.bytes, end.position);
    end = block.end;
  }
  return end;
}

/** Only a write tells of a quota, so the room is tried in this file, which can be given up as a log cannot. */
async function giveWay(fileSystem: FileSystem, handle: FileHandle, position: number, between: Between): Promise<void> {
  let failure: { readonly error: unknown } | undefined;
  await between(async (bytes) => {
    try {
      await writeWhole(handle, new Uint8Array(bytes + MARGIN_BYTES), position);
    } catch (error) {
      failure = { error };
    }
    const size = failure === undefined ? position : 0;
    // The other thread may lack a descriptor, which must not fail the commit.
    const isShrunk = await fileSystem.delegate?.({ type: 'truncate', path: handle.path, size })?.catch(() => false);
    if (isShrunk !== true) handle.truncateSync(size);
  });
  if (failure !== undefined) throw failure.error;
}

/** A block of the chain, and where it ends. */
interface SealedBlock {
  /** Valid until the next block is asked for. */
  readonly bytes: Uint8Array;
  readonly end: ChainEnd;
}

/** Puts rows and the row that ends them into a chain of blocks from `start` on. */
export function* snapshotBlocks(
  identity: FileIdentity,
  start: ChainEnd,
  content: Iterable<SnapshotRow | StreamWriter>,
): Generator<SealedBlock> {
  const blocks = new BlockWriter(identity, start);
  let rows = 0;
  for (const part of content) {
    do {
      if (part instanceof StreamWriter) rows += part.fill(blocks, BLOCK_PAYLOAD_BYTES_TARGET);
      else {
        blocks.add(snapshotRow, part);
        rows += 1;
      }
      if (blocks.payload.length < BLOCK_PAYLOAD_BYTES_TARGET) break;
      yield { bytes: blocks.seal(), end: blocks.end };
      blocks.payload.reset();
    } while (part instanceof StreamWriter);
  }
  blocks.add(snapshotRow, { type: 'end', rows });
  yield { bytes: blocks.seal(true), end: blocks.end };
}

function* rowsOf(state: State): Generator<SnapshotRow | StreamWriter> {
  const streams = new StreamWriter(state, { hasPendingTrims: true });
  yield headOf(state);
  for (const slot of state.lanes.values()) yield { type: 'lane', ...slot };
  for (const object of state.objects.values()) yield { type: 'object', ...object };
  yield streams;
  for (const job of state.jobs.values()) yield { type: 'job', ...job };
  for (const job of state.finishedJobs.values()) yield { type: 'finishedJob', ...job };
}

/** What the state says of streams and the objects they live in: neither of its log, nor of work under way or done. */
export function* settledRowsOf(state: State): Generator<SnapshotRow | StreamWriter> {
  yield headOf(state);
  for (const object of state.objects.values()) {
    if (object.state === 'committed') yield { type: 'object', ...object };
  }
  yield new StreamWriter(state, { hasPendingTrims: false });
}

function headOf({ now, nextStreamId, nextObjectNumber, nextJobId }: State): SnapshotRow {
  return { type: 'head', now, nextStreamId, nextObjectNumber, nextJobId };
}
