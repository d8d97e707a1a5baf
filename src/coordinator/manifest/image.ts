/**
 * The state as bytes that do not depend on a directory: what a backup keeps, and what a restored manifest is made from.
 * It is the chain of a snapshot, without what concerns the log and work under way.
 */
import { atOnce, type Sliced, visit } from '../../base/slices.ts';
import { readableRecords } from '../queries/stream-queries.ts';
import { keyOf, type State } from '../state/state.ts';
import type { FileIdentity } from './block-writer.ts';
import { BYTES_PER_WORK } from './codec.ts';
import { FileWindow, type WindowSource } from './file-window.ts';
import { BLOCK_KIND } from './format.ts';
import { writeGeneration } from './manifest.ts';
import type { ManifestPlace } from './place.ts';
import { readRows, readSnapshot } from './snapshot-reader.ts';
import { snapshotRow, type SnapshotRow } from './snapshot-rows.ts';
import { settledRowsOf, snapshotBlocks } from './snapshot-writer.ts';

/** An object that the state needs. */
export interface ImageObject {
  readonly key: string;
  readonly bytes: number;
  /** Of its footer: 16 lower-case hexadecimal digits. */
  readonly checksum: string;
}

/** A state at one instant. */
export interface StateFacts {
  /** The coordinator's time. */
  readonly now: number;
  readonly streams: number;
  /** Readable records; see `StreamTotals`. */
  readonly records: number;
  /** By ascending number. */
  readonly objects: readonly ImageObject[];
}

/** Where an image lies, and whose it is. */
export interface ImagePlace {
  readonly storeId: Uint8Array;
  /** Of the image among those of its store. */
  readonly number: number;
  /** Of its first byte in what holds it: a multiple of 8. */
  readonly position: number;
}

export interface StateImage extends StateFacts {
  readonly encoded: Uint8Array;
}

function identityOf({ storeId, number }: ImagePlace): FileIdentity {
  return { kind: BLOCK_KIND.snapshot, storeId, fileNumber: number };
}

export function factsOf(state: State): StateFacts {
  return atOnce(factsOfSliced(state));
}

export function* factsOfSliced(state: State): Sliced<StateFacts> {
  const objects: ImageObject[] = [];
  yield* visit(state.objects.values(), 2, (object) => {
    const { bytes, checksum } = object;
    if (object.state === 'committed') objects.push({ key: keyOf(object), bytes, checksum });
  });
  let records = 0;
  yield* visit(state.streams.values(), 0.5, (stream) => {
    if (!state.hidden.has(stream.streamId)) records += readableRecords(state, stream);
  });
  return { now: state.now, streams: state.userStreams, records, objects };
}

/** The state must not change until it is done. */
export function* imageOf(state: State, place: ImagePlace): Sliced<StateImage> {
  const parts: Uint8Array[] = [];
  const start = { sequence: 0, previous: 0n, position: place.position };
  for (const { bytes } of snapshotBlocks(identityOf(place), start, settledRowsOf(state))) {
    parts.push(bytes.slice());
    yield bytes.length / BYTES_PER_WORK;
  }
  const encoded = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  yield* visit(
    parts,
    ({ length }) => length / 512,
    (part) => {
      encoded.set(part, at);
      at += part.length;
    },
  );
  return { ...(yield* factsOfSliced(state)), encoded };
}

/** Passes an image's rows to `add`, without the memory that its state would take. Throws as `decodeImage` does. */
export async function visitImage(
  source: WindowSource,
  size: number,
  place: ImagePlace,
  add: (row: SnapshotRow) => void,
): Promise<void> {
  await readRows(new FileWindow(source, size), identityOf(place), place.position, {
    read: (reader) => add(snapshotRow.read(reader)),
    finish: () => undefined,
  });
}

/** Reads an image back. Throws `ERR_MILLRACE_MANIFEST_CORRUPT`, `ERR_MILLRACE_FORMAT_TOO_NEW`. */
export async function decodeImage(source: WindowSource, size: number, place: ImagePlace): Promise<State> {
  const { state } = await readSnapshot(new FileWindow(source, size), identityOf(place), place.position);
  return state;
}

/**
 * Makes a manifest of a state in an empty directory, and returns its `LogReplay.revised`. `checksums`: those that
 * objects have there, by key.
 */
export async function writeManifestOf(
  state: State,
  place: ManifestPlace,
  checksums: ReadonlyMap<string, string>,
): Promise<bigint> {
  for (const object of state.objects.values()) object.checksum = checksums.get(keyOf(object)) ?? object.checksum;
  const { log } = await writeGeneration(place, 1, state);
  await log.close();
  return log.end.previous;
}
