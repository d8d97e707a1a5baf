/** What planners see: plain facts about committed objects, in the order of their commits. */
import { required } from '../../base/assert.ts';
import type { Generation } from '../../record/generation.ts';
import type { StreamParts } from './stream-parts.ts';

export interface ObjectFacts extends Generation {
  readonly key: string;
  readonly bytes: number;
  /** It is not packed, and holds a stream with the compression `zstd`. */
  readonly awaitsPacking: boolean;
  readonly committedAt: number;
  /** Largest timestamp of its records. */
  readonly lastTimestamp: number;
  /** Another job has it. */
  readonly leased: boolean;
  /** Coordinator time by which a deletion deadline wants its dead bytes gone. */
  readonly rewriteBy: number | undefined;
  /** With records of deleted streams, whose rules are gone: the time that deadlines give it from its commit. */
  readonly orphanedDeadline?: number;
  readonly liveRuns: number;
  readonly liveBytes: number;
  /** What it would take with nothing but its live records: exactly its size as long as all of them live. */
  readonly cleanBytes: number;
  /** The class that holds most of its live bytes. */
  readonly className: string;
  /** Tracking of live runs that later snapshots replace. */
  readonly supersededBytes: number;
  /** Of the streams whose keys are compacted. The same instance for as long as they do not change. */
  readonly keyedParts: StreamParts;
  /** Streams with live runs, ascending. A view may lack them unless it was asked for them. */
  readonly streamIds: Uint32Array | undefined;
}

export interface CompactionView {
  /** Coordinator time of the view. */
  readonly now: number;
  /** By ascending time of commit. */
  readonly objects: readonly ObjectFacts[];
  /** The shortest `deletionDeadline` of any stream. */
  readonly shortestDeadline?: number;
  /** How many streams the store has. */
  readonly streams: number;
}

/** Share of an object that a rewrite would free. */
export function dirtyRatioOf(object: Pick<ObjectFacts, 'bytes' | 'cleanBytes'>): number {
  return Math.max(0, 1 - object.cleanBytes / object.bytes);
}

export function holdsStream(object: ObjectFacts, streamId: number): boolean {
  return required(object.streamIds, 'a view for one stream knows where it is').includes(streamId);
}
