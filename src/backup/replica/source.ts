/** The store as its replica sees it: whether it has changed, and what a crash at one instant would leave of it. */
import { join } from 'node:path';
import type { LocalWriter } from '../../store/writer/local-writer.ts';
import type { BackupHead } from '../target/format.ts';
import type { Piece } from '../target/point-format.ts';
import { required } from '../../base/assert.ts';
import type { ChangeGate } from '../../base/change-gate.ts';
import type { Facts } from '../../base/facts.ts';
import { mapped, type Sliced } from '../../base/slices.ts';
import type { ImageObject } from '../../coordinator/manifest/image.ts';
import { keyOf, type State } from '../../coordinator/state/state.ts';
import type { ManifestExtent, WritingLedger } from '../../coordinator/writing-ledger.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { LaneWords } from '../../ring/lane-words.ts';
import { blocksOf, type Position } from '../sent-marker.ts';
import type { StoreEnvironment } from '../../store/config/environment.ts';
import { STORE_FILE } from '../../store/directory/identity.ts';
import type { StorePaths } from '../../store/directory/paths.ts';
import type { Collector } from '../../deletion/garbage/collector.ts';
import type { OwnerGuard } from '../../store/ownership/owner-guard.ts';
import type { StoreWriter } from '../../store/writer/store-writer.ts';
import { recordsOf } from './record-count.ts';
import { splitLane, durableBlocks, type SlotGeneration } from './unflushed.ts';

export interface ReplicaSource {
  readonly environment: StoreEnvironment;
  readonly storeId: Uint8Array;
  readonly paths: StorePaths;
  readonly ledger: WritingLedger;
  readonly gate: ChangeGate;
  readonly writer: StoreWriter;
  readonly wal: LocalWriter | undefined;
  readonly objects: ObjectStoreDescriptor;
  readonly collector: Collector;
  /** The location of a restored store's objects, if its predecessor may be using it. */
  readonly inheritance: { readonly guard: OwnerGuard; readonly objects: ObjectStore } | undefined;
}

/** How far the store has come at one instant. */
export interface Standing {
  readonly revision: string;
  readonly edits: string;
  readonly position: Position;
}

export interface ReplicaInstant extends Standing {
  readonly head: Pick<BackupHead, 'createdAt' | 'streams' | 'records' | 'objects' | 'objectBytes' | 'wal'>;
  readonly manifest: ManifestExtent;
  readonly segments: readonly ImageObject[];
  readonly slotGenerations: readonly SlotGeneration[];
  /** Of the pieces of `slotGenerations` that are new. */
  readonly contents: ReadonlyMap<Piece, Uint8Array>;
}

/** Differs after every change. A flush is none: the replica has those records already. */
export function revisionOf(source: ReplicaSource): string {
  return `${source.ledger.revision},${editsOf(source)}`;
}

export const NO_EDITS = '0,0';

/** Differs after every change but those of upkeep. */
export function editsOf({ gate, wal }: ReplicaSource): string {
  let blocks = 0;
  for (const { ring, start } of wal?.openLanes ?? [])
    blocks += new LaneWords(ring).durableBlocks(start.blockSequence) - start.blockSequence;
  return `${gate.edits},${blocks}`;
}

export function standingOf(source: ReplicaSource, state: State): Standing {
  const [revision, edits] = [revisionOf(source), editsOf(source)];
  const ends = source.wal?.openLanes.map((open) => [open.lane, durableBlocks(open, state)] as const) ?? [];
  // Stranded lanes hold an unknown number.
  const blocks = source.wal?.hasStrandedLanes === true ? NaN : blocksOf(state, ends);
  return { revision, edits, position: { manifest: String(source.ledger.revised), blocks } };
}

export function segmentsOf(state: State): Sliced<ImageObject[]> {
  return mapped(state.byState.committed, 1, (object) => {
    const { bytes, checksum } = object;
    return { key: keyOf(object), bytes, checksum };
  });
}

/** Tells a directory from its copies. */
export function identityOf({ identify }: StoreEnvironment, root: string): Facts {
  return identify?.(join(root, STORE_FILE)) ?? {};
}

/** Commits wait while the new frames are copied, and appends go on. `taken` is called before any commit follows. */
export function takeInstant(
  source: ReplicaSource,
  sent: readonly SlotGeneration[],
  taken: (instant: ReplicaInstant) => void,
): Promise<ReplicaInstant> {
  return source.ledger.scan(function* (state) {
    const instant = yield* instantOf(source, state, sent);
    taken(instant);
    return instant;
  });
}

function* instantOf(source: ReplicaSource, state: State, sent: readonly SlotGeneration[]): Sliced<ReplicaInstant> {
  const { environment, ledger, wal } = source;
  // Without the records of such a lane, the point could hold less than the one before.
  if (wal?.hasStrandedLanes === true) throw required(wal.lane.failure, 'a store with stranded lanes has stopped');
  const lanes = [...(wal?.openLanes ?? [])];
  let standing: Standing;
  let ends: number[];
  // The WAL worker goes on, and the ends must be those of one moment.
  do {
    standing = standingOf(source, state);
    ends = lanes.map((lane) => durableBlocks(lane, state));
  } while (standing.revision !== revisionOf(source));
  const [createdAt, manifest] = [Math.floor(environment.clock.now()), ledger.extent];
  const contents = new Map<Piece, Uint8Array>();
  const splitting = { state, sent, contents, random: environment.random };
  const slotGenerations: SlotGeneration[] = [];
  for (const [index, lane] of lanes.entries())
    slotGenerations.push(...(yield* splitLane(lane, ends[index] as number, splitting)));
  const segments = yield* segmentsOf(state);
  const pieces = slotGenerations.flatMap((slotGeneration) => slotGeneration.pieces);
  const records = yield* recordsOf(state, pieces);
  const streams = state.userStreams;
  const totals = { streams, records, objects: segments.length, objectBytes: state.committedBytes };
  return {
    ...standing,
    head: { ...totals, createdAt, wal: lanes[0]?.geometry },
    manifest,
    segments,
    slotGenerations,
    contents,
  };
}
