/** The store as its replica sees it: whether it has changed, and what a crash at one instant would leave of it. */
import type { BackupHead } from '../../backup/format.ts';
import type { Piece } from '../../backup/point-format.ts';
import { required } from '../../base/assert.ts';
import { mapped, type Sliced } from '../../base/slices.ts';
import type { ImageObject } from '../../coordinator/manifest/image.ts';
import { keyOf, type State } from '../../coordinator/state/state.ts';
import type { ManifestExtent, WritingLedger } from '../../coordinator/writing-ledger.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import { LaneWords } from '../../ring/lane-words.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { StorePaths } from '../directory/paths.ts';
import type { Collector } from '../maintenance/collector.ts';
import type { WalStoreWriter } from '../writer/store-writer.ts';
import { cutLane, durableBlocks, type Filling } from './unflushed.ts';

export interface ReplicaSource {
  readonly environment: StoreEnvironment;
  readonly storeId: Uint8Array;
  readonly paths: StorePaths;
  readonly ledger: WritingLedger;
  readonly wal: WalStoreWriter | undefined;
  readonly objects: ObjectStoreDescriptor;
  readonly collector: Collector;
}

export interface ReplicaInstant {
  readonly revision: string;
  readonly head: Pick<BackupHead, 'createdAt' | 'streams' | 'records' | 'objects' | 'objectBytes' | 'wal'>;
  readonly manifest: ManifestExtent;
  readonly segments: readonly ImageObject[];
  readonly fillings: readonly Filling[];
  /** Of the pieces of `fillings` that are new. */
  readonly contents: ReadonlyMap<Piece, Uint8Array>;
}

/** Differs after every change. A flush is none: the replica has those records already. */
export function revisionOf({ ledger, wal }: ReplicaSource): string {
  const blocks = wal?.openLanes.map(({ ring }) => new LaneWords(ring).durableBlocks(0)) ?? [];
  return [ledger.revision, ...blocks].join();
}

/** Commits wait while the new frames are copied, and appends go on. `taken` is called before any commit follows. */
export function takeInstant(
  source: ReplicaSource,
  sent: readonly Filling[],
  taken: (instant: ReplicaInstant) => void,
): Promise<ReplicaInstant> {
  return source.ledger.scan(function* (state) {
    const instant = yield* instantOf(source, state, sent);
    taken(instant);
    return instant;
  });
}

function* instantOf(source: ReplicaSource, state: State, sent: readonly Filling[]): Sliced<ReplicaInstant> {
  const { environment, ledger, wal } = source;
  // Without the records of such a lane, the point could hold less than the one before.
  if (wal?.hasStrandedLanes === true) throw required(wal.lane.failure, 'a store with stranded lanes has stopped');
  const lanes = [...(wal?.openLanes ?? [])];
  let revision: string;
  let ends: number[];
  // The WAL worker goes on, and the ends must be those of one moment.
  do {
    revision = revisionOf(source);
    ends = lanes.map((lane) => durableBlocks(lane, state));
  } while (revision !== revisionOf(source));
  const [createdAt, manifest] = [Math.floor(environment.clock.now()), ledger.extent];
  const contents = new Map<Piece, Uint8Array>();
  const cutting = { state, sent, contents, random: environment.random };
  const fillings: Filling[] = [];
  for (const [index, lane] of lanes.entries()) fillings.push(...(yield* cutLane(lane, ends[index] as number, cutting)));
  const segments = yield* mapped(state.byState.committed, 1, (object) => {
    const { bytes, checksum } = object;
    return { key: keyOf(object), bytes, checksum };
  });
  let { records } = state;
  for (const indexId of state.feeds.keys()) records -= state.stream(indexId).records;
  for (const piece of fillings.flatMap(({ pieces }) => pieces)) records += piece.records;
  const streams = state.streams.size - state.feeds.size;
  const totals = { streams, records, objects: segments.length, objectBytes: state.committedBytes };
  return { revision, head: { ...totals, createdAt, wal: lanes[0]?.geometry }, manifest, segments, fillings, contents };
}
