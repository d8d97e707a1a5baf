/** An earlier result, of any release, beside that of this test. */
import { readFileSync } from 'node:fs';
import { messageOf } from '../../base/any-error.ts';
import { usageError } from '../command/usage.ts';
import { printable } from '../../errors/quote.ts';
import { LOAD_RESULT_VERSION, type LoadComparison, type LoadResult } from './result.ts';
import type { LoadSettings } from './settings.ts';
import { METRICS, valueOf } from './thresholds.ts';

/** Settings that differ between runs of the same test. */
const INCIDENTAL: ReadonlySet<string> = new Set(['dir', 'url', 'prefix']);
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

export function compare(baseline: LoadResult, current: LoadResult): LoadComparison {
  // Releases that knew nothing else did not record these.
  const before: Partial<LoadSettings> = { target: 'directory', records: 'made up', ...(baseline.settings as object) };
  const differences = Object.entries(current.settings).flatMap(([name, value]) => {
    const earlier = before[name as keyof LoadSettings];
    const isUnused = name === 'lowRate' && current.settings.profile === 'steady';
    if (INCIDENTAL.has(name) || isUnused || earlier === undefined || earlier === value) return [];
    return printable(`${name} was ${JSON.stringify(earlier)} and is ${JSON.stringify(value ?? null)}`);
  });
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
