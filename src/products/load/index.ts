/** `millrace/load`: runs the test of `millrace load` from a script. */
import { CommanderError } from 'commander';
import { invalid } from '../../errors/argument-checks.ts';
import { warn } from '../../errors/warnings.ts';
import { loadTest } from './load-test.ts';
import { withOptionNames } from './option-checks.ts';
import type { AnyLoadOptions, LoadOptions } from './options.ts';
import type * as Any from './result.ts';

export type { Percentiles } from './histogram.ts';
export type { LoadOptions, LoadProgress, PayloadOptions } from './options.ts';
export type { LoadFault, LoadSample, LoadSearch, LoadTrial, LoadVerdict, LoadVerification } from './result.ts';

/** What a threshold can limit, except for p90 and p95: a result has those only if a threshold names them. */
export type LoadMetric = Exclude<Any.LoadMetric, `${string}p9${0 | 5}`>;

type MetricIn<Threshold> = string extends Threshold
  ? never
  : {
      [Metric in Any.LoadMetric]: Threshold extends `${string}${Metric}${string}` ? Metric : never;
    }[Any.LoadMetric];

/** A threshold, and how the test did. */
export interface LoadThreshold<Metric extends Any.LoadMetric = LoadMetric> extends Any.LoadThreshold {
  readonly metric: Metric;
}

/** An earlier run beside this one. The time and the curve are the earlier one's. */
export interface LoadComparison<Metric extends Any.LoadMetric = LoadMetric> extends Any.LoadComparison {
  readonly figures: readonly Any.ComparedFigure<Metric>[];
}

/** What a load test found. After a search, the figures are those of its best trial. */
export interface LoadResult<Metric extends Any.LoadMetric = LoadMetric> extends Any.LoadResult {
  readonly thresholds: readonly LoadThreshold<Metric>[];
  readonly baseline?: LoadComparison<Metric>;
}

type Options<Threshold> = LoadOptions & { readonly thresholds?: readonly Threshold[] | undefined };
type Outcome<Threshold> = Promise<LoadResult<LoadMetric | MetricIn<Threshold>>>;
/** The `any` keeps these assignable to `LoadOptions`, so that a function which takes those is a `typeof load`. */
type GivenOptions<Threshold> = LoadOptions<any> & Omit<Options<Threshold>, 'record'> & Pick<AnyLoadOptions, 'record'>;

/**
 * Runs a load test, and resolves with what `millrace load --json` prints: check its `outcome`. Rejects with
 * `ERR_MILLRACE_INVALID_ARGUMENT` for a wrong option, before any load is sent, with `ERR_MILLRACE_ABORTED` if the
 * signal aborts before the measurement, and with the error of a target that cannot be opened or of a callback.
 */
export function load<Threshold extends string = never>(options: Options<Threshold>): Outcome<Threshold>;
/** With a `record` that returns a `Date` as the timestamp, or an object as headers. */
export function load<Threshold extends string = never>(options: GivenOptions<Threshold>): Outcome<Threshold>;
/** `Parameters<typeof load>` reads the last signature. */
export function load<Threshold extends string = never>(options: Options<Threshold>): Outcome<Threshold>;
export async function load(options: AnyLoadOptions): Promise<LoadResult> {
  try {
    // A script's arguments may be secret.
    const command = ['node', ...process.argv.slice(1, 2)].join(' ');
    const result = await loadTest(options, { command, warn: (text) => warn('MILLRACE_LOAD', withOptionNames(text)) });
    return JSON.parse(JSON.stringify(result)) as LoadResult;
  } catch (error) {
    throw error instanceof CommanderError ? invalid(withOptionNames(error.message)) : error;
  }
}
