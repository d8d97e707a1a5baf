/** What planners see: plain facts about committed objects, in the order of their commits. */
import { required } from '../../base/assert.ts';
import type { Generation } from '../../record/generation.ts';
import type { StreamParts } from './stream-parts.ts';

export interface ObjectFacts extends Generation {
  readonly key: string;
  readonly bytes: number;
  /** Whether the object is not packed, although it holds a stream with the compression `zstd`. */
  readonly awaitsPacking: boolean;
  /** Whether it holds such a stream, and was packed before there were Bloom filters. Default false. */
  readonly awaitsBlooms?: boolean;
  readonly committedAt: number;
  /** Largest timestamp of its records. */
  readonly lastTimestamp: number;
  /**
   * Whether planners must not take the object, because a job has leased it, it is inline, or its last job failed
   * recently.
   */
  readonly leased: boolean;
  /** When the object's dead bytes must be gone because of a deletion deadline, as a time on the coordinator's clock. */
  readonly rewriteBy: number | undefined;
  /**
   * If the object holds records of deleted streams, whose settings are gone, an estimate of the length of their
   * deletion deadline. Without such a deadline, it is `Infinity` or absent.
   */
  readonly orphanedDeadline?: number;
  readonly liveRuns: number;
  readonly liveBytes: number;
  /** The estimated size of the object with only its live records. That equals `bytes` while it holds no dead data. */
  readonly cleanBytes: number;
  /** The class that holds most of its live bytes. */
  readonly className: string;
  /** The bytes of tracking in live runs that later snapshots replace. It may be 0 if the object has little tracking. */
  readonly supersededBytes: number;
  /**
   * The parts of the object's keyed streams. Later views have the same instance, until the object's runs are fetched
   * from the coordinator again.
   */
  readonly keyedParts: StreamParts;
  /** The ids of the streams with live runs, ascending. They may be missing unless the view was loaded `withStreams`. */
  readonly streamIds: Uint32Array | undefined;
}

export interface CompactionView {
  /** The coordinator's time when the view was loaded. */
  readonly now: number;
  /** The objects, sorted by their commit time. */
  readonly objects: readonly ObjectFacts[];
  /** The shortest `deletionDeadline` of any stream. */
  readonly shortestDeadline?: number;
  /** How many streams the store has. */
  readonly streams: number;
}

/** Estimates the share of an object that a rewrite would free by dropping its dead data. */
export function dirtyRatioOf(object: Pick<ObjectFacts, 'bytes' | 'cleanBytes'>): number {
  return Math.max(0, 1 - object.cleanBytes / object.bytes);
}

export function holdsStream(object: ObjectFacts, streamId: number): boolean {
  return required(object.streamIds, 'a view for one stream knows where it is').includes(streamId);
}
