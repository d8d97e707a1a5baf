/** What a load test found: the JSON file, from which the report is made. */
import { SINGLE_VERSIONS } from '../../base/format-versions.ts';
import type { Machine } from '../command/machine.ts';
import type { Percentiles } from './histogram.ts';
import type { LoadSettings } from './settings.ts';

export const LOAD_RESULT_VERSION: number = SINGLE_VERSIONS.loadResult;

/** A moment of the test. Rates and percentiles are those since the sample before; times are milliseconds. */
export interface LoadSample {
  /** Since the test began. */
  readonly seconds: number;
  /** Records a second that were due by the schedule. */
  readonly dueRate: number;
  /** Records a second that were acknowledged. */
  readonly acknowledgedRate: number;
  /** Records a second that all followers together read. */
  readonly receivedRate: number;
  /** From when a record was due to its acknowledgement; `undefined` where there was none. */
  readonly latency: Percentiles | undefined;
  /** From when a record was due to when a follower read it. */
  readonly endToEnd: Percentiles | undefined;
  /** Records sent and not answered. */
  readonly inFlight: number;
  /** The highest lag of the target's own consumers, in records; `undefined` until one has appeared. */
  readonly consumerLag?: number | undefined;
  /** Of the process that runs the test. */
  readonly residentBytes: number;
  /** Of its main thread. */
  readonly heapBytes: number;
  /** Slots of the ring with records that are in no segment yet. */
  readonly slotsInUse: number;
  /** Of appends that wait for room in the ring. */
  readonly queuedBytes: number;
  /** Objects that live. */
  readonly objects: number;
  /** Objects that wait for deletion. */
  readonly deletingObjects: number;
  /** Bytes of objects that are dead or wait for deletion. */
  readonly deadBytes: number;
  /** Done since the store was opened. */
  readonly compactionJobs: number;
  /** Jobs under way. */
  readonly compactionRunning: number;
  /** Processor seconds a second. */
  readonly processors: number;
  /** Of the thread that sends, acknowledges and reads: p99 of how late its timers are. */
  readonly loopDelay: number;
}

/** One of the target's own consumers. A name on several of the test's streams is one consumer. */
export interface LoadConsumer {
  /** Its name. */
  readonly reference: string;
  /** The feed that it reads; absent if it reads the test's streams. */
  readonly feed?: string;
  /** The most records of the test that it had yet to finish. */
  readonly lag: number;
  /** Those that it had not finished in the end. */
  readonly left: number;
  /** Its failed attempts during the test. Only `millrace/consume` counts them, so other consumers have `null`. */
  readonly failures: number | null;
}

/** The consumers of the test's streams and of the feeds that cover them. Without any, the figures are `null`. */
export interface LoadConsumers {
  /** The highest lag, in records. The streams that no consumer covers count as one that finishes nothing. */
  readonly lag: number | null;
  /** Milliseconds from the last acknowledgement until all had caught up; `null` if they did not. */
  readonly drain: number | null;
  /** Their failed attempts, each of which led to a retry or a dead letter; `null` if no consumer counts them. */
  readonly failures: number | null;
  /** The milliseconds for which the test waited for them to catch up. */
  readonly waited: number;
  /** The test's streams that no consumer covered in the end. */
  readonly uncoveredStreams: number;
  /** Those that are furthest behind come first. */
  readonly list: readonly LoadConsumer[];
}

export interface LoadFigures {
  /** Of this format. */
  readonly version: number;
  /** Tells it from other JSON. */
  readonly kind: 'load';
  /** How the test was started, without secrets. */
  readonly command: string;
  /** In ISO 8601. */
  readonly startedAt: string;
  /** The one that ran the test. */
  readonly machine: Machine;
  /** The options with their defaults. */
  readonly settings: LoadSettings;
  /** Of the ring. */
  readonly slots: number;
  /** Of each slot. */
  readonly slotBytes: number;
  /** Seconds until everything was answered. */
  readonly seconds: number;
  /** Records, without the warm-up. */
  readonly sent: number;
  /** Those of them that became durable. */
  readonly acknowledged: number;
  /** Records that were due and never sent, because too much was in flight. */
  readonly unsent: number;
  /** Records sent and neither acknowledged nor refused in the end. */
  readonly unanswered: number;
  /** Refused, by error code. */
  readonly failed: Readonly<Record<string, number>>;
  /** Records that all followers together read. */
  readonly received: number;
  /** The signal that ended the test before its time; records that were not due by then count as `unsent`. */
  readonly interrupted?: string;
  /** Followers that had read everything in the end. */
  readonly followersCaughtUp: number;
  /** With a threshold on consumers, or if the test has a `prefix` or reaches a feed. Followers are not among them. */
  readonly consumers?: LoadConsumers;
  /** From when a record was due to its acknowledgement. */
  readonly latency: Percentiles;
  /** From when a record was due to when a follower read it. */
  readonly endToEnd: Percentiles;
  /** How late the sender itself was: part of both. */
  readonly lateness: Percentiles;
  /** For how long due records waited because too many were in flight; of the sender that waited longest. */
  readonly heldSeconds: number;
  /** The share of its time, from 0 to 1, in which the busiest sending thread was not idle. */
  readonly senderUtilization: number;
  /** Percentile and milliseconds. */
  readonly latencyCurve: readonly (readonly [number, number])[];
  /** The same for followers. */
  readonly endToEndCurve: readonly (readonly [number, number])[];
  /** Of the process that ran the test. */
  readonly peakResidentBytes: number;
  /** Its CPU time. */
  readonly processorSeconds: number;
  /** In the segments of the whole store. */
  readonly storedBytes: number;
  /** Of the whole store, since it was opened. */
  readonly compaction: Readonly<Record<'jobs' | 'readBytes' | 'writtenBytes', number>>;
  /** The course of the test. */
  readonly samples: readonly LoadSample[];
}

/** Whether the test kept up with its schedule, by fixed rules. */
export interface LoadVerdict {
  /** `null` for a test that was interrupted, or had no record to send. */
  readonly keptUp: boolean | null;
  /** Records a second, over the whole test. */
  readonly askedRate: number;
  /** Records a second that were acknowledged. */
  readonly achievedRate: number;
  /** The part that did not keep up. */
  readonly behind: 'store' | 'sender' | 'followers' | null;
  /** Why it did not keep up, or has no verdict. */
  readonly reasons: readonly string[];
}

/** What a threshold can limit. */
export type LoadMetric =
  | 'rate'
  | 'errors'
  | `consumer.${'lag' | 'drain' | 'failures'}`
  | `${'' | 'follower.'}${'p50' | 'p90' | 'p95' | 'p99' | 'p999' | 'max'}`;

/** A threshold, and how the test did. */
export interface LoadThreshold {
  /** As it was given. */
  readonly threshold: string;
  /** What it limits. */
  readonly metric: LoadMetric;
  /** How `actual` must compare with `limit`. */
  readonly operator: '<' | '<=' | '>' | '>=' | '==';
  /** In `unit`, also if it was given as a multiple of the baseline. */
  readonly limit: number;
  /** Of `limit` and `actual`. */
  readonly unit: 'ms' | 'records/s' | 'records' | 'attempts' | '%';
  /** `null` for a figure that is not known. */
  readonly actual: number | null;
  /** Never without `actual`. */
  readonly met: boolean;
}

/** A record that was not read back as it was acknowledged. */
export interface LoadFault {
  /** The count that includes it. */
  readonly kind: 'lost' | 'repeated' | 'outOfOrder';
  /** The name of its stream. */
  readonly stream: string;
  /** Its number in the test, from 0. */
  readonly record: number;
}

/** What reading the records back has found. The counts include the warm-up. */
export interface LoadVerification {
  /** All streams were read, and no record is lost, repeated or out of order. */
  readonly ok: boolean;
  /** Records that must be there. */
  readonly acknowledged: number;
  /** Records that are there. */
  readonly read: number;
  /** Acknowledged, and not in their stream. */
  readonly lost: number;
  /** Copies beyond the first. */
  readonly repeated: number;
  /** Directly behind a record that was sent after its acknowledgement, or acknowledged at a later offset. */
  readonly outOfOrder: number;
  /** Stored without an acknowledgement, as when a connection breaks. That is no fault. */
  readonly unacknowledged: number;
  /** Replaced by a later record with the same key. That is no fault. */
  readonly compacted: number;
  /** The first three faults of each kind. */
  readonly examples: readonly LoadFault[];
  /** Why the streams could not be read to their ends. `lost` is then not counted. */
  readonly error?: string;
}

/** One test of a search. */
export interface LoadTrial
  extends Pick<LoadFigures, 'latency' | 'endToEnd' | 'consumers'>, Pick<LoadVerdict, 'achievedRate'> {
  /** Records per second that were asked for. */
  readonly rate: number;
  /** It reached that rate, and met the thresholds. */
  readonly passed: boolean;
  /** Why it did not pass. */
  readonly reasons: readonly string[];
  /** What kept it from passing. */
  readonly limitedBy: 'store' | 'generator' | 'followers' | 'consumers' | null;
}

/** What `findMax` has found. */
export interface LoadSearch {
  /** The highest rate that passed; `null` if none did. */
  readonly maxRate: number | null;
  /** That of the lowest rate that did not pass. */
  readonly limitedBy: LoadTrial['limitedBy'];
  /** In the order in which they ran. A rate that failed may have a second trial, which then counts. */
  readonly trials: readonly LoadTrial[];
  /** Why the next trial could not run, which ended the search. */
  readonly error?: string;
}

/** An earlier run beside this one. The time and the curve are the earlier one's. */
export interface LoadComparison extends Pick<LoadFigures, 'startedAt' | 'latencyCurve'> {
  /** The settings that differ, in words. */
  readonly differences: readonly string[];
  /** Each metric that either run has; p90 and p95 only if a threshold names them. */
  readonly figures: readonly ComparedFigure[];
}

export interface ComparedFigure<Metric = LoadMetric> {
  readonly metric: Metric;
  readonly baseline: number | null;
  readonly current: number | null;
}

/** What a load test found. After a search, the figures are those of its best trial. */
export interface LoadResult extends LoadFigures {
  /** For these, the command exits with 0, 4 and 1. */
  readonly outcome: 'passed' | 'missed' | 'failed';
  /** It decides the outcome where no threshold does. */
  readonly verdict: LoadVerdict;
  /** In the order given. */
  readonly thresholds: readonly LoadThreshold[];
  /** With `verify`. */
  readonly verification?: LoadVerification;
  /** With `findMax`. */
  readonly search?: LoadSearch;
  /** With `baseline`. */
  readonly baseline?: LoadComparison;
}

/** Whether every record that was due was sent and acknowledged, however late. */
export function isComplete({ unsent, unanswered, failed }: LoadFigures): boolean {
  return unsent === 0 && unanswered === 0 && Object.keys(failed).length === 0;
}
