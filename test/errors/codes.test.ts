/** Every error code is documented once, and expected by an assertion of some test. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { ERROR_CODES, type ErrorCode } from '../../src/errors/codes.ts';
import { expectedCodes } from './expected-codes.ts';

const ROOT = join(import.meta.dirname, '..', '..');

const codes = Object.keys(ERROR_CODES) as ErrorCode[];

/** The codes that no test file expects. Parses only files that name one which is still missing. */
function unexpectedCodes(): ErrorCode[] {
  const folder = join(ROOT, 'test');
  let missing = codes;
  for (const path of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    if (!path.endsWith('.test.ts') || path === join('errors', 'codes.test.ts')) continue;
    const text = readFileSync(join(folder, path), 'utf8');
    if (!missing.some((code) => text.includes(code))) continue;
    const expected = expectedCodes(text);
    missing = missing.filter((code) => !expected.has(code));
  }
  return missing;
}

suite('error codes', () => {
  test('each has exactly one row in docs/reference/errors.md', () => {
    const page = readFileSync(join(ROOT, 'docs/reference/errors.md'), 'utf8');
    const rows = page.split('\n').filter((line) => line.startsWith('- `ERR_'));
    assert.deepEqual(rows.map((row) => row.split('`')[1]).sort(), [...codes].sort());
  });

  test('docs/reference/errors.md says what the comments in the source say', () => {
    const script = join(ROOT, 'scripts', 'generate-error-docs.mjs');
    const { status, stderr } = spawnSync(process.execPath, [script, '--check'], { encoding: 'utf8' });
    assert.equal(status, 0, stderr);
  });

  test('each is expected by an assertion that fails unless the code is raised', () => {
    assert.deepEqual(unexpectedCodes(), []);
  });

  test('a code counts where an assertion needs it, and not where a test only names or creates it', () => {
    const code = 'ERR_MILLRACE_CLOSED';
    for (const text of [
      `await assert.rejects(work(), coded('${code}', 'a word'));`,
      `const CLOSED = { code: '${code}' }; assert.throws(work, CLOSED);`,
      `assert.deepEqual([answer.status, answer.code], [503, '${code}']);`,
      `assert.match(stderr, /^millrace: ${code}: /);`,
      `assert.ok(isMillraceError(error, '${code}'));`,
    ]) {
      assert.deepEqual([...expectedCodes(text)], [code], text);
    }
    for (const text of [
      `// assert.throws(work, coded('${code}'));`,
      `const ALLOWED = ['${code}']; assert.ok(ALLOWED.includes(error.code));`,
      `if (isMillraceError(error, '${code}')) return;`,
      `assert.ok(!isMillraceError(error, '${code}'));`,
      `assert.notEqual(error.code, '${code}');`,
      `assert.equal(statusOf('${code}'), 503, '${code}');`,
      `assert.equal(error?.code, isLate ? '${code}' : undefined);`,
      `test('t', () => assert.rejects(failWith(new MillraceError('${code}', 'own')), coded('${code}')));`,
      `const OWN = new MillraceError('${code}', 'own'); test('t', () => assert.throws(work, coded('${code}')));`,
    ]) {
      assert.deepEqual([...expectedCodes(text)], [], text);
    }
  });

  test('each can be told from the others by its name', () => {
    for (const code of codes) assert.match(code, /^ERR_MILLRACE(_[A-Z]+)+$/);
  });
});
