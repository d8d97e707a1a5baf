/**
 * Where everything of a job goes: which input runs become one, in which output, with which offsets. Made by
 * `layout-planner.ts`, followed to the letter by the executor, which gets it by `layout-message.ts`.
 */
import type { FoundRun, RunReference } from '../../coordinator/coordinator.ts';
import type { ChunkForm } from '../../record/chunk-form.ts';
import type { Generation } from '../../record/generation.ts';

/** An input run as the executor reads it: what the coordinator says of it, or a part of that. */
export interface LayoutParent extends RunReference {
  readonly byteLength: number;
  readonly chunks: number;
  readonly records: number;
  readonly firstOffset: number;
  readonly nextOffset: number;
  /** Records from here on were truncated. */
  readonly endOffset: number;
  /** It holds tracking that is still needed. Default false. */
  readonly tracking?: boolean;
}

export interface LayoutRun {
  readonly streamId: number;
  readonly firstOffset: number;
  readonly nextOffset: number;
  /** Records below are gone, also where the run has to cover them. */
  readonly visibleFrom: number;
  /** `zstd` only if the run is to be packed now. */
  readonly compression: ChunkForm;
  /** The tracking of its parents is all that the stream has up to here: it becomes a snapshot. */
  readonly snapshot: boolean;
  /**
   * `latest`: records that a later one of the job replaces are left out. `complete`: the run is also part of the
   * stream's unbroken beginning in this job, or was in an earlier one, so that old tombstones have nothing to hide.
   */
  readonly keys: 'all' | 'latest' | 'complete';
  /** In the order of offsets. */
  readonly parents: readonly LayoutParent[];
}

export interface LayoutOutput {
  /** Provided that key compaction leaves no tombstone in it. */
  readonly generation: Generation;
  /** By stream and offset. */
  readonly runs: readonly LayoutRun[];
}

/** What the executor follows. */
export interface LayoutOutputs {
  readonly outputs: readonly LayoutOutput[];
}

export interface Layout extends LayoutOutputs {
  /** Runs that cover nothing readable and hold no needed tracking. */
  readonly dropped: readonly RunReference[];
  /** For a job on one stream: where the unbroken beginning ends whose keys it compacts, or 0. */
  readonly completeTo: number;
  /** For a job on one stream: where the records begin that it leaves alone for their `minLag`. */
  readonly heldFrom: number | undefined;
}

/** The outputs of a layout as `layout-message.ts` makes them: plain data that survives `postMessage`. */
export interface SerializedLayout {
  readonly outputs: readonly SerializedOutput[];
  /** Of the inputs that the layout takes something of. */
  readonly objectKeys: readonly string[];
  /** Of all runs of all outputs, one output behind the other. */
  readonly runs: Float64Array;
  /** Of all parents of all runs, one run behind the other. */
  readonly parents: Float64Array;
}

export interface SerializedOutput {
  readonly generation: Generation;
  /** How many, and the number of the first one. */
  readonly runs: number;
  readonly firstRun: number;
}

/** An input run with what decides its place. */
export interface PlacedParent extends Generation {
  readonly run: FoundRun;
  readonly className: string;
  readonly keys: LayoutRun['keys'];
  /** Parents with different numbers have a run between them that is not in the job. */
  readonly stretch: number;
  /** Set if `minLag` holds it back from key compaction. Parents of different periods are not joined. */
  readonly period?: number;
}

/** One stream's input runs. */
export interface StreamParents {
  readonly streamId: number;
  readonly compression: ChunkForm;
  /** The store's own, whose compression never changes. Default false. */
  readonly isHidden?: boolean;
  /** Log start. */
  readonly firstOffset: number;
  readonly parents: readonly PlacedParent[];
}
