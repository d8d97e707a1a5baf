/** What an abort looks like to code that knows only Node's conventions. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MillraceError, serializeError, deserializeError } from '../../src/errors/millrace-error.ts';
import { collect, openStore } from '../support/test-store.ts';

const ABORT = { name: 'AbortError', code: 'ERR_MILLRACE_ABORTED', stack: /^AbortError: / };

test('an abort has the name AbortError and its code, also after it has crossed a thread', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const reading = (async () => collect(stream.read({ follow: true, signal: AbortSignal.abort() })))();
  await assert.rejects(reading, ABORT);
  const serialized = serializeError(await reading.catch((error: unknown) => error), 'ERR_MILLRACE_WORKER_DIED');
  await assert.rejects(Promise.reject(deserializeError(structuredClone(serialized))), ABORT);
  assert.equal(new MillraceError('ERR_MILLRACE_CLOSED', 'closed').name, 'MillraceError');
});
