/** Reads a snapshot back. It was synced before anything named it: any corruption is an error. */
import { Slicer } from '../../base/slices.ts';
import { oldSpaceBytes } from '../../limits/heap.ts';
import type { State } from '../state/state.ts';
import { readBlock } from './block-reader.ts';
import type { ChainEnd, FileIdentity } from './block-writer.ts';
import { ByteReader } from './byte-reader.ts';
import { BYTES_PER_WORK } from './codec.ts';
import { contentFailure, corrupt } from './failures.ts';
import type { FileWindow } from './file-window.ts';
import { StateLoader } from './state-loader.ts';

const STEP_BYTES: number = 8 * 1024;

export interface LoadedSnapshot {
  readonly state: State;
  /** Where its last block ends: the log and CURRENT are chained to it. */
  readonly end: ChainEnd;
}

/** `position`: where it begins in its file. `heapBytes` and `grown`: see `State`. */
export async function readSnapshot(
  window: FileWindow,
  identity: FileIdentity,
  position = 0,
  heapBytes: number = oldSpaceBytes(),
  grown?: () => void,
): Promise<LoadedSnapshot> {
  const loader = new StateLoader(window.size - position, heapBytes, grown);
  const { result: state, end } = await readRows(window, identity, position, loader);
  return { state, end };
}

interface RowLoader<Result> {
  read(reader: ByteReader): void;
  finish(): Result;
}

/** Has `loader` read every row, and returns what that makes of them. */
export async function readRows<Result>(
  window: FileWindow,
  identity: FileIdentity,
  position: number,
  loader: RowLoader<Result>,
): Promise<{ readonly result: Result; readonly end: ChainEnd }> {
  const slicer = new Slicer();
  let end: ChainEnd = { sequence: 0, previous: 0n, position };
  for (;;) {
    const block = await readBlock(window, identity, end);
    if (block === undefined)
      throw corrupt(window.path, end.position, `block ${end.sequence} of the snapshot is invalid`);
    try {
      const reader = new ByteReader(block.payload);
      while (reader.remaining > 0) await slicer.spend(readSome(reader, loader));
      if (block.last) return { result: loader.finish(), end: block.end };
    } catch (error) {
      throw contentFailure(window.path, end.position, error);
    }
    end = block.end;
  }
}

/** Returns the work done. */
function readSome(reader: ByteReader, loader: RowLoader<unknown>): number {
  const start = reader.position;
  const end = start + Math.min(STEP_BYTES, reader.remaining);
  let rows = 0;
  for (; reader.position < end; rows += 1) loader.read(reader);
  return rows + (reader.position - start) / BYTES_PER_WORK;
}
