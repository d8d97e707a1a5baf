/** The package inside its users' tests: in Jest's realm, and with fake timers that never advance. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { CLI, LIBRARY, project, TOUR } from './project.ts';
import { RUNTIMES } from './runtimes.ts';

const JEST = createRequire(import.meta.url).resolve('jest/bin/jest');

const jestFile = (beforeImport: string, afterImport: string): string => `
  import { mkdtempSync } from 'node:fs';
  import { jest } from '@jest/globals';
  import { tour } from ${TOUR};
  ${beforeImport};
  const millrace = await import(${LIBRARY});
  ${afterImport};
  test.each([true, false])('WAL: %s', (hasWal) => tour(millrace, mkdtempSync('data-'), hasWal));
  test('system errors get their code', async () => {
    await expect(millrace.open('package.json/store')).rejects.toHaveProperty('code', 'ERR_MILLRACE_DIRECTORY_UNUSABLE');
  });
`;

test('works under Jest, with real timers and with timers faked before or after the import', (t) => {
  const run = project(t, {
    'package.json': JSON.stringify({ type: 'module', jest: { transform: {} } }),
    'real.test.js': jestFile('', ''),
    'before.test.js': jestFile('jest.useFakeTimers()', ''),
    'after.test.js': jestFile('', 'jest.useFakeTimers()'),
  });
  const flags = ['--runInBand', '--json', '--no-watchman', '--cacheDirectory=cache', '--testTimeout=240000'];
  const output = run([process.execPath, '--experimental-vm-modules', JEST, ...flags]);
  assert.equal((JSON.parse(output) as { numPassedTests: number }).numPassedTests, 9);
});

test('a temporary store that a Jest test leaves open is removed at the exit', (t) => {
  const run = project(t, {
    'package.json': JSON.stringify({ type: 'module', jest: { transform: {} } }),
    'open.test.js': `import { open } from ${LIBRARY};
      test('opens', async () => void (await open({ temporary: true })));`,
  });
  run(['env', 'TMPDIR=.', process.execPath, '--experimental-vm-modules', JEST, '--no-watchman', '--no-cache']);
  assert.doesNotMatch(run(['ls']), /millrace-temporary/);
});

const FAKE = `
  mock.timers.enable();
  mock.method(process, 'nextTick', () => {});
  mock.method(globalThis, 'queueMicrotask', () => {});
`;

for (const [when, beforeImport, afterImport, hasWal] of [
  ['before the import', FAKE, '', true],
  ['after the import', '', FAKE, true],
  ['after the import, without a WAL', '', FAKE, false],
  ['during the import only, without a WAL', FAKE, 'mock.reset()', false],
] as const) {
  test(`works with Node's own globals faked ${when}`, (t) => {
    const program = `
      import { mock } from 'node:test';
      import { tour } from ${TOUR};
      ${beforeImport};
      const millrace = await import(${LIBRARY});
      ${afterImport};
      await tour(millrace, '.', ${hasWal});
      mock.reset();
    `;
    project(t, { 'app.mjs': program })([process.execPath, 'app.mjs']);
  });
}

for (const { name, command, missing } of RUNTIMES.filter((runtime) => runtime.name.startsWith('Node'))) {
  test(`on ${name}, neither the command nor the library leaves a compile cache`, { skip: missing }, (t) => {
    const run = project(t, { 'app.mjs': `await (await (await import(${LIBRARY})).open('data')).close();` });
    const node = ['env', '-u', 'NODE_COMPILE_CACHE', 'TMPDIR=.', ...command] as const;
    run([...node, 'app.mjs']);
    run([...node, CLI, 'ls', 'data']);
    assert.equal(run(['ls']), 'app.mjs\ndata\n');
  });
}
