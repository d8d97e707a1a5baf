import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from './temporary-directory.ts';

const REPORTER = import.meta.resolve('../../scripts/test-reporter.mjs');

/** Without a `PATH`, the reporter leaves the processes of other tests alone. */
function reportOf(folder: string, events: readonly object[]): string {
  const program = join(folder, 'report.mjs');
  writeFileSync(
    program,
    `import { Readable } from 'node:stream';
    import report from '${REPORTER}';
    for await (const text of report(Readable.from(${JSON.stringify(events)}))) process.stdout.write(text);`,
  );
  const { stdout, stderr } = spawnSync(process.execPath, [program], { encoding: 'utf8', env: { PATH: '' } });
  assert.equal(stderr, '');
  return stdout;
}

test('the report names the tests in which a process hung', (t) => {
  const folder = temporaryDirectory();
  t.after(() => folder.remove());
  const file = join(folder.path, 'a.test.js');
  const event = (type: string, name: string, details?: object): object => ({
    type: `test:${type}`,
    data: { name, file, line: 7, column: 3, nesting: 0, details: { duration_ms: 1, ...details } },
  });
  const passed = ['dequeue', 'start', 'pass'].map((type) => event(type, 'ends'));
  const timeout = [event('start', file), event('fail', file, { error: { failureType: 'testTimeoutFailure' } })];
  const report = (...events: object[]): string => reportOf(folder.path, [event('dequeue', file), ...passed, ...events]);
  const hung = (...events: object[]): string[] | undefined =>
    /a\.test\.js hung in or after:\n((?: {2}.*\n)+)/
      .exec(report(...events))?.[1]
      ?.split('\n')
      .slice(0, -1)
      .map((line) => line.trim().replace(/\(.*a\.test\.js:7:3\)/, '(place)'));
  const [waits, other] = [event('dequeue', 'waits'), event('dequeue', 'other')];
  assert.deepEqual(hung(waits, ...passed, other, ...timeout), ['"waits" (place)', '"other" (place)']);
  assert.deepEqual(hung(...timeout), ['the last test that it reported']);
  assert.equal(hung(waits), undefined);
});
