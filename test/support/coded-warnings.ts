import type { TestContext } from 'node:test';

/** Silences the process's warnings for a test. Returns a function that gives the messages with this code so far. */
export function warningsOf(t: TestContext, code: string): () => string[] {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  return () =>
    mock.calls.flatMap(({ arguments: given }) => (JSON.stringify(given).includes(code) ? [String(given[0])] : []));
}
