/**
 * The types of a job's layout: which input runs are joined, into which output, and with which offsets.
 * `layout-planner.ts` makes it, `layout-message.ts` carries it to the worker thread, and the executor follows it
 * exactly.
 */
import type { FoundRun, RunReference } from '../../coordinator/coordinator.ts';
import type { ChunkForm } from '../../record/chunk-form.ts';
import type { Generation } from '../../record/generation.ts';

/** An input run, with those of the coordinator's fields that the executor needs. */
export interface LayoutParent extends RunReference {
  readonly byteLength: number;
  readonly chunks: number;
  readonly records: number;
  readonly firstOffset: number;
  readonly nextOffset: number;
  /** The run's records from this offset on were truncated. */
  readonly endOffset: number;
  /** Whether the run holds *needed* tracking: the stream's newest snapshot, or a delta after it. Default false. */
  readonly tracking?: boolean;
}

export interface LayoutRun {
  readonly streamId: number;
  readonly firstOffset: number;
  readonly nextOffset: number;
  /** The records below this offset are trimmed and are not copied, even if the run must still cover their offsets. */
  readonly visibleFrom: number;
  /** How the run's chunks are compressed. It is `zstd` only if the output is to be packed. */
  readonly compression: ChunkForm;
  /** Whether the stream's needed tracking begins in these parents, so that theirs is written as one snapshot. */
  readonly snapshot: boolean;
  /**
   * Which records are kept. `all` compares no keys. `latest` drops each record that a later one in the job replaces.
   * `complete` also drops expired tombstones. That is safe because this job or an earlier one has compacted the stream
   * from its log start up to this run, so no older record of their keys is left.
   */
  readonly keys: 'all' | 'latest' | 'complete';
  /** The parents, in the order of their offsets. */
  readonly parents: readonly LayoutParent[];
}

export interface LayoutOutput {
  /**
   * The output's generation, which also records whether it is compacted and holds tombstones. The layout assumes that
   * none is left, and `jobOutput` corrects that before the commit.
   */
  readonly generation: Generation;
  /** The runs, sorted by stream and offset. */
  readonly runs: readonly LayoutRun[];
}

/** The part of a layout that the executor needs. */
export interface LayoutOutputs {
  readonly outputs: readonly LayoutOutput[];
}

export interface Layout extends LayoutOutputs {
  /** The input runs that go into no output, because they have no readable offset and no needed tracking. */
  readonly dropped: readonly RunReference[];
  /** For a job on one stream, the offset up to which all its records are compacted once the job commits, or 0. */
  readonly completeTo: number;
  /** For a job on one stream, the offset from which `minLag` holds its records back from key compaction. */
  readonly heldFrom: number | undefined;
}

/** The outputs of a layout as `layout-message.ts` makes them: plain data that survives `postMessage`. */
export interface SerializedLayout {
  readonly outputs: readonly SerializedOutput[];
  /** The keys of the inputs that have a parent in the layout. */
  readonly objectKeys: readonly string[];
  /** The fields of all output runs, in the order of the outputs. */
  readonly runs: Float64Array;
  /** The fields of all parents, in the order of the output runs. */
  readonly parents: Float64Array;
}

export interface SerializedOutput {
  readonly generation: Generation;
  /** The number of the output's runs, and the index of the first among all runs of the layout. */
  readonly runs: number;
  readonly firstRun: number;
}

/** An input run, with its object's generation and the other facts that decide into which output run it goes. */
export interface PlacedParent extends Generation {
  readonly run: FoundRun;
  readonly className: string;
  readonly keys: LayoutRun['keys'];
  /**
   * Numbers the unbroken series of the stream's runs in the job. Between two such series lies a run that is not in the
   * job, so only parents with the same number may be joined.
   */
  readonly stretch: number;
  /**
   * Set if `minLag` holds the run back from key compaction. Time is divided into spans of equal length, and this is the
   * end of the span of the run's newest timestamp, or the previous run's value if that is later. It is 0 if the run is
   * held back only because an earlier step of a sweep found unripe records. Parents with different values are not
   * joined, so that young records do not keep old ones from becoming ripe.
   */
  readonly period?: number;
}

/** One stream's input runs. */
export interface StreamParents {
  readonly streamId: number;
  readonly compression: ChunkForm;
  /**
   * Whether this is a hidden stream. Its chunks are never packed, but its runs may share an output with packed ones.
   * Default false.
   */
  readonly isHidden?: boolean;
  /** The stream's log start. */
  readonly firstOffset: number;
  readonly parents: readonly PlacedParent[];
}
