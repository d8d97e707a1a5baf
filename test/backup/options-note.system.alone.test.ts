import assert from 'node:assert/strict';
import { test } from 'node:test';
import { notedOptions } from '../../src/backup/target/options-note.ts';
import { MillraceError } from '../../src/errors/millrace-error.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { warningsOf } from '../support/coded-warnings.ts';

function failingToList(error: MillraceError): MemoryObjectStore {
  const list = (): never => {
    throw error;
  };
  return Object.assign(new MemoryObjectStore(), { list });
}

function readFailure(code: string): MillraceError {
  return new MillraceError('ERR_MILLRACE_READ_FAILED', code, { cause: Object.assign(new Error(code), { code }) });
}

test('a restore goes without options only if it may not list the target', async (t) => {
  const warnings = warningsOf(t, 'MILLRACE_COMPACTION_OPTIONS');
  for (const denial of [readFailure('EACCES'), new MillraceError('ERR_MILLRACE_REFUSED', 'denied')])
    assert.equal(await notedOptions(failingToList(denial)), '');
  for (const fault of [readFailure('EIO'), new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'down')])
    await assert.rejects(notedOptions(failingToList(fault)), fault);
  assert.equal(warnings().length, 2);
});
