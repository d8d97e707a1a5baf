/** An earlier result, of any release, beside that of this test. */
import { readFileSync } from 'node:fs';
import { messageOf } from '../../base/any-error.ts';
import { usageError } from '../command/usage.ts';
import { printable } from '../../errors/quote.ts';
import { LOAD_RESULT_VERSION, type LoadComparison, type LoadResult } from './result.ts';
import type { LoadSettings } from './settings.ts';
import { METRICS, valueOf } from './thresholds.ts';

/** Returns why the result cannot be measured by the baseline, if so. */
type ResultCheck = (result: LoadResult) => string | undefined;

/** Settings that differ between runs of the same test. */
const INCIDENTAL: ReadonlySet<string> = new Set(['dir', 'url', 'prefix']);
/** These also leave the measured load as it is. A test may be meant to compare two settings of the store. */
const BESIDE_LOAD: ReadonlySet<string> = INCIDENTAL.union(
  new Set(['warmUpSeconds', 'verify', 'eagerCompaction', 'slots', 'slotBytes', 'preallocate']),
);
/** Metrics that are compared only if a threshold names them. */
const ON_REQUEST = /p9[05]$/;

export function readBaseline(given: string | LoadResult): LoadResult {
  const what = typeof given === 'string' ? `the baseline ${given}` : 'the baseline';
  const advice = 'it must be the JSON result of a load test';
  let result: LoadResult;
  try {
    result = typeof given === 'string' ? (JSON.parse(textOf(readFileSync(given))) as LoadResult) : given;
  } catch (error) {
    throw usageError(`${what} cannot be read (${messageOf(error)}): ${advice}`);
  }
  if (!isResult(result)) throw usageError(`${what} lacks figures: ${advice}`);
  return result;
}

/** Windows PowerShell redirects output as UTF-16. */
function textOf(bytes: Buffer): string {
  return new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : 'utf-8').decode(bytes);
}

function isResult(result: LoadResult): boolean {
  try {
    const values = METRICS.map((metric) => valueOf(metric, result)).filter((value) => value !== null);
    const numbers = [...values, ...result.latencyCurve.flatMap(([percentile, time]) => [percentile, time])];
    return result.version === LOAD_RESULT_VERSION && numbers.every(Number.isFinite) && result.startedAt.trim() !== '';
  } catch {
    return false;
  }
}

/**
 * A limit that is a multiple of the baseline means something only if that run was sound, and had the same load. Returns
 * a further check for the result, because only that knows the size of the user's own records.
 */
export function checkComparable(baseline: LoadResult, settings: LoadSettings, isSearch: boolean): ResultCheck {
  const refuse = (needed: string, found: string): Error =>
    usageError(`a threshold that ends in x requires a baseline ${needed}, but ${found}: make the baseline again`);
  const { outcome, interrupted, verdict, search } = baseline as Partial<LoadResult>;
  if (interrupted !== undefined) throw refuse('that did not fail', 'this one was interrupted');
  // A missed threshold hides any other failure in the outcome.
  const isBehind = outcome !== 'passed' && (verdict?.keptUp === false || search?.maxRate === null);
  if (outcome === 'failed' || isBehind) throw refuse('that did not fail', 'this one failed or did not keep up');
  if (isSearch && search === undefined) throw refuse('of the same load', 'this one was made without --find-max');
  const ignored = new Set(BESIDE_LOAD);
  if (isSearch) ignored.add('rate');
  if (settings.records !== 'made up') ignored.add('recordBytes');
  const differences = differencesOf(baseline, settings, ignored);
  if (differences.length > 0) throw refuse('of the same load', differences.join(', and '));
  return ({ sent, settings: { recordBytes: now } }) => {
    // The mean varies between runs of the same load, so only a large change shows other records.
    const before = baseline.settings.recordBytes;
    if (sent === 0 || Math.max(before, now) <= 2 * Math.min(before, now)) return undefined;
    return `the mean size of a record was ${before} bytes and is ${now}`;
  };
}

function differencesOf(baseline: LoadResult, settings: LoadSettings, ignored: ReadonlySet<string>): string[] {
  // Releases that knew nothing else did not record these.
  const before: Partial<LoadSettings> = { target: 'directory', records: 'made up', ...(baseline.settings as object) };
  const { profile } = settings;
  return Object.entries(settings).flatMap(([name, value]) => {
    const earlier = before[name as keyof LoadSettings];
    const isUnused = (name === 'lowRate' && profile === 'steady') || (name === 'period' && profile !== 'burst');
    if (ignored.has(name) || isUnused || earlier === undefined || earlier === value) return [];
    return printable(`${name} was ${JSON.stringify(earlier)} and is ${JSON.stringify(value ?? null)}`);
  });
}

export function compare(baseline: LoadResult, current: LoadResult): LoadComparison {
  const differences = differencesOf(baseline, current.settings, INCIDENTAL);
  const named = new Set(current.thresholds.map(({ metric }) => metric));
  const figures = METRICS.filter((metric) => named.has(metric) || !ON_REQUEST.test(metric)).map((metric) => ({
    metric,
    baseline: valueOf(metric, baseline),
    current: valueOf(metric, current),
  }));
  return {
    startedAt: printable(baseline.startedAt),
    differences: baseline.interrupted === undefined ? differences : ['the baseline was interrupted', ...differences],
    figures: figures.filter((figure) => (figure.baseline ?? figure.current) !== null),
    latencyCurve: baseline.latencyCurve,
  };
}
