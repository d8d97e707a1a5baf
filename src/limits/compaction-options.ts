/** Every heuristic of compaction: its meaning, default and range in one place. */
import type { DurationInput, SizeInput } from '../units/values.ts';
import { GIB, KIB, MIB, OBJECT_BYTES_MAX } from './limits.ts';

/** Milliseconds and bytes, as everywhere. All times are measured by the coordinator's clock. */
export interface CompactionSettings {
  /**
   * How old an object of appends is before it is merged. Longer: more of it may have expired by then, and is never
   * copied. Shorter: readers meet fewer small objects. Default 15 minutes, and less where runs pile up; a value that is
   * given is always honoured.
   */
  readonly minFirstGenerationAge: number;
  /**
   * How old an object of appends may become before it is merged with whatever is there, even into an object below the
   * target. Longer: fewer, larger merges. Shorter: a bounded number of small objects in quiet stores. Default 30
   * minutes.
   */
  readonly maxFirstGenerationAge: number;
  /**
   * What merges aim at, and the size from which an object is left alone. Larger: fewer objects and requests. Smaller:
   * less to copy when part of an object dies. Default 100 MiB.
   */
  readonly targetBytes: number;
  /** No output and no sum of a merge's inputs is larger, except where one run alone is. Default 1 GiB. */
  readonly maxBytes: number;
  /** Objects that make a merge worthwhile. More: fewer copies of each byte; fewer: fewer objects. Default 4. */
  readonly minInputs: number;
  /** Objects that one merge takes. Bounds the work that a lost lease wastes. Default 8. */
  readonly maxInputs: number;
  /**
   * As `maxInputs` for objects of appends, which are many and small. A merge takes no more once it has a quarter more
   * than `targetBytes`, so this bounds merges of tiny objects: more make fewer objects. Default 64.
   */
  readonly maxFirstGenerationInputs: number;
  /**
   * How often a byte is merged at most, unless its object is below an eighth of `targetBytes`: the bound of write
   * amplification. More: fewer objects and requests of readers. Default 2, and more where runs pile up; a value that is
   * given is always honoured.
   */
  readonly maxGenerations: number;
  /**
   * Share of dead bytes from which an object is rewritten; and the share of records newer than the last key compaction
   * from which a compacted stream is compacted again. A rewrite at `d` copies (1 - d) / d bytes for each byte it frees,
   * and storage is at most 1 / (1 - d) of what lives. Default 0.5.
   */
  readonly dirtyRatio: number;
  /** Share of superseded tracking from which an object is rewritten without it. Default 0.25. */
  readonly trackingRatio: number;
  /**
   * How old the output of a job is before another job takes it, unless a deadline, a full disk or `force` needs it.
   * Longer: fewer copies, and fewer early deletions where storage has a minimum duration. Default 0.
   */
  readonly minAge: number;
  /**
   * Lifetime of an object, after which it is rewritten whatever it holds: all bytes are read, checked and stored anew
   * within this time. Default 30 days.
   */
  readonly maxAge: number;
  /**
   * Streams whose data expires within the same bucket of time share outputs, so that whole objects die at once. Wider:
   * fewer, larger objects. Narrower: less dead data beside live data. Default 1 day.
   */
  readonly expiryBucket: number;
  /**
   * How long a tombstone is kept after the key compaction that dropped its key's older records: a reader that takes
   * longer than this to catch up may not learn of the deletion. Default 24 hours.
   */
  readonly tombstoneRetention: number;
  /**
   * From an object's last use until it is deleted. Default 60 s, and less where garbage piles up. A shared store's
   * default is 36 hours, for the dumps of its database. Any grace is shortened where a deletion deadline needs that.
   */
  readonly deleteGrace: number;
  /**
   * How long before a deletion deadline, beyond `deleteGrace` and the cleaner's interval, the rewrite is due: the time
   * for waiting, running and one failed attempt. Streams with deadlines shorter than all three are rewritten at once.
   * Default 10 minutes.
   */
  readonly deadlineMargin: number;
  /** How long a job stays its worker's without a sign of life. Shorter: faster takeover after a crash. Default 60 s. */
  readonly lease: number;
  /** How often a worker renews the lease. Default 10 s. */
  readonly heartbeat: number;
  /** How often planners look for work. Default 10 s. */
  readonly interval: number;
  /**
   * Memory of a job. More: in a directory larger windows, on S3 more outputs at a time, so that inputs are read less
   * often, and larger parts. Default 64 MiB, which is the least that can be given. A memory budget lowers the default.
   */
  readonly jobBytes: number;
  /** Jobs at the same time. Each takes a pool thread and `jobBytes`. Default 2, or 1 under a small memory budget. */
  readonly maxConcurrentJobs: number;
  /** Input bytes per second, all jobs together. Half of the write rate keeps up with it. Default unlimited. */
  readonly bytesPerSecond: number;
  /**
   * How long a flush may wait for merges once the store has twice its bound of runs. Longer: the bound holds even when
   * appends outrun the merges, because they are slowed down. Default 0.
   */
  readonly maxFlushDelay: number;
}

type Sizes = 'targetBytes' | 'maxBytes' | 'jobBytes' | 'bytesPerSecond';
type Numbers = `${string}Inputs` | `${string}Ratio` | 'maxGenerations' | 'maxConcurrentJobs';

/** What users may set. `null` removes the value that the store remembers, so that the default applies. */
export type CompactionOptions = {
  readonly [Name in keyof CompactionSettings]?:
    | (Name extends Numbers ? number : Name extends Sizes ? SizeInput : DurationInput)
    | null;
};

interface OptionRange {
  readonly default: number;
  readonly least: number;
  readonly most: number;
  readonly unit: 'milliseconds' | 'bytes' | 'bytes per second' | 'ratio' | 'count';
}

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const YEARS = 100 * 365 * DAY;

export const COMPACTION_OPTIONS: Readonly<Record<keyof CompactionSettings, OptionRange>> = {
  minFirstGenerationAge: { default: 15 * MINUTE, least: 0, most: YEARS, unit: 'milliseconds' },
  maxFirstGenerationAge: { default: 30 * MINUTE, least: 0, most: YEARS, unit: 'milliseconds' },
  targetBytes: { default: 100 * MIB, least: 4 * KIB, most: OBJECT_BYTES_MAX, unit: 'bytes' },
  maxBytes: { default: GIB, least: 4 * KIB, most: OBJECT_BYTES_MAX, unit: 'bytes' },
  minInputs: { default: 4, least: 2, most: 128, unit: 'count' },
  maxInputs: { default: 8, least: 2, most: 128, unit: 'count' },
  maxFirstGenerationInputs: { default: 64, least: 2, most: 128, unit: 'count' },
  maxGenerations: { default: 2, least: 1, most: 100, unit: 'count' },
  dirtyRatio: { default: 0.5, least: 0.01, most: 1, unit: 'ratio' },
  trackingRatio: { default: 0.25, least: 0.01, most: 1, unit: 'ratio' },
  minAge: { default: 0, least: 0, most: YEARS, unit: 'milliseconds' },
  maxAge: { default: 30 * DAY, least: MINUTE, most: YEARS, unit: 'milliseconds' },
  expiryBucket: { default: DAY, least: SECOND, most: YEARS, unit: 'milliseconds' },
  tombstoneRetention: { default: DAY, least: 0, most: YEARS, unit: 'milliseconds' },
  deleteGrace: { default: 60 * SECOND, least: 0, most: YEARS, unit: 'milliseconds' },
  deadlineMargin: { default: 10 * MINUTE, least: 0, most: YEARS, unit: 'milliseconds' },
  lease: { default: 60 * SECOND, least: 10, most: DAY, unit: 'milliseconds' },
  heartbeat: { default: 10 * SECOND, least: 1, most: DAY, unit: 'milliseconds' },
  interval: { default: 10 * SECOND, least: 10, most: DAY, unit: 'milliseconds' },
  jobBytes: { default: 64 * MIB, least: 64 * MIB, most: 4 * GIB, unit: 'bytes' },
  maxConcurrentJobs: { default: 2, least: 1, most: 64, unit: 'count' },
  bytesPerSecond: { default: Infinity, least: KIB, most: Infinity, unit: 'bytes per second' },
  maxFlushDelay: { default: 0, least: 0, most: MINUTE, unit: 'milliseconds' },
};

export type CompactionOptionName = keyof CompactionSettings;

/** The key of the option with which a command opens a store, to get the compaction options that the store remembers. */
export const TUNING: unique symbol = Symbol('tuning');

export interface Tuning {
  /** Only of the commands that are there to compact. The store remembers them. */
  readonly changes?: CompactionOptions;
}
