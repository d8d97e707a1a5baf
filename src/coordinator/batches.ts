/** Atomic batches as they go into the coordinator, and what it decides about them. */

/** What a batch does to one stream. */
export interface BatchPart {
  /** The stream. */
  readonly streamId: number;
  /** The high watermark that the stream must have before the batch. A negative one never holds. */
  readonly expectedOffset?: number | undefined;
  /** The run to append, as an index into the commit's runs. */
  readonly run?: number | undefined;
  /** Consumer offsets to store, by reference. They may name records of the run. */
  readonly offsets?: ReadonlyMap<string, number> | undefined;
}

/** In order of precedence. The stored answer of a commit holds their indexes. */
export const REFUSAL_REASONS = ['deleted', 'conflict', 'publisher', 'outOfRange', 'tooManyReferences'] as const;

/** Why nothing of a batch was applied. */
export interface BatchRefusal {
  /**
   * The first of these that any part meets: its stream was `deleted`, its expected offset is in `conflict`, a
   * `publisher` of its run has moved on, a consumer offset is `outOfRange`, or the stream would have
   * `tooManyReferences`.
   */
  readonly reason: 'deleted' | 'conflict' | 'publisher' | 'outOfRange' | 'tooManyReferences';
  /** Index of the first part that meets it. */
  readonly part: number;
  /** @internal What the caller is told, where no reason says it. */
  readonly error?: Error;
}

/** What became of a batch. */
export interface BatchAnswer {
  /** For each part, its stream's high watermark before the batch; `undefined` for a deleted stream. */
  readonly nextOffsets: readonly (number | undefined)[];
  /** Absent when the batch was applied. */
  readonly refusal?: BatchRefusal;
}
