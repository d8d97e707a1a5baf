/** Judges a run of librdkafka's test runner, which also exits with 0 when it has skipped everything. */
import type { Case } from './cases.ts';

export interface Run {
  readonly code: number | null;
  /** Without colours. */
  readonly output: string;
  /** Connections that the listener accepted. */
  readonly connections: number;
}

/** Why the run is not a pass, or `undefined`. */
export function problemOf({ test, subtest }: Pick<Case, 'test' | 'subtest'>, run: Run): string | undefined {
  const { code, output, connections } = run;
  const failure = /### Test .* failed at (\S+).*\n(.*)/.exec(output);
  if (failure !== null) return `${failure[1]} ${failure[2]}`;
  if (code !== 0) return code === null ? 'the runner crashed or timed out' : `the runner exited with ${code}`;
  if (!new RegExp(`= Test ${test}_\\w+ PASSED =`).test(output)) return 'the test was skipped';
  if (subtest !== undefined && !new RegExp(`\\[ ${subtest}:.*: PASS `).test(output)) return 'the subtest was skipped';
  return connections === 0 ? 'the test never connected to the listener' : undefined;
}

/** What a test says that it left out. Tests that need no broker are filtered out on purpose. */
export function skippedParts(output: string): string[] {
  const reasons = [...output.matchAll(/(?:: SKIP: |SKIPPING TEST: |\] (?=Skipping (?!close)))(.*)/g)].map(
    (match) => match[1]!,
  );
  return [...new Set(reasons)].filter((reason) => !reason.startsWith('Filtered due to'));
}
