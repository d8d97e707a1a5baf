/** Every kind of follower can be ended while it waits, and leaves nothing behind. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test, type TestContext } from 'node:test';
import { MillraceError, type ReadOptions, type Stream } from '../../src/index.ts';
import { until } from '../support/child-processes.ts';
import { coded, openStore } from '../support/test-store.ts';
import { watchedStores } from '../support/watched-stores.ts';
import { followerWaits } from './waiting-follower.ts';

const END = { value: undefined, done: true };

const KINDS: Record<string, (stream: Stream, options: ReadOptions) => AsyncIterator<unknown>> = {
  read: (stream, options) => stream.read(options),
  readBatches: (stream, options) => stream.readBatches(options),
  json: (stream, options) => stream.json().read(options),
  readable: (stream, options) => stream.readable(options)[Symbol.asyncIterator](),
};

async function watched(t: TestContext, readOnly: boolean, isDown: boolean): Promise<Stream> {
  const world = await watchedStores(t, { readOnly });
  await world.writer.stream('s');
  const stream = await world.reader.stream('s');
  if (isDown) world.disturb = () => Promise.reject(new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'it is down'));
  return stream;
}

const STORES: Record<string, (t: TestContext) => Promise<Stream>> = {
  'with a WAL': async (t) => (await openStore(t)).stream('s'),
  shared: (t) => watched(t, false, false),
  'read-only': (t) => watched(t, true, false),
  'in an outage': (t) => watched(t, false, true),
};

/** A follower listens to its signal for as long as anything of it is left. */
async function waiting<Kind>(
  t: TestContext,
  start: (options: ReadOptions) => Kind,
): Promise<[Kind, () => Promise<void>]> {
  const { signal } = new AbortController();
  const follower = start({ follow: true, signal });
  const listens = (): boolean => getEventListeners(signal, 'abort').length > 0;
  await followerWaits(t);
  assert.ok(listens());
  return [follower, () => until('nothing is left of the follower', async () => !listens())];
}

for (const [mode, streamOf] of Object.entries(STORES)) {
  test(`${mode}, return and throw end a follower that waits`, async (t) => {
    const stream = await streamOf(t);
    for (const [kind, read] of Object.entries(KINDS)) {
      for (const way of ['return', 'throw']) {
        const [{ records, next }, gone] = await waiting(t, (options) => {
          const begun = read(stream, options);
          return { records: begun, next: begun.next() };
        });
        const error = new Error('enough');
        if (way === 'return') assert.deepEqual(await records.return!(), END, kind);
        else await assert.rejects(records.throw!(error), error);
        assert.deepEqual([await next, await records.next()], [END, END], kind);
        await gone();
      }
    }
  });

  test(`${mode}, destroy ends a readable that waits, with its error if it has one`, async (t) => {
    const stream = await streamOf(t);
    for (const error of [undefined, new Error('enough')]) {
      const [readable, gone] = await waiting(t, (options) => stream.readable(options).resume());
      const errors: unknown[] = [];
      readable.on('error', (emitted) => errors.push(emitted));
      await new Promise((resolve) => readable.destroy(error).on('close', resolve));
      assert.deepEqual(errors, error === undefined ? [] : [error]);
      await gone();
    }
  });
}

test('a JSON follower reports invalid options when it is first asked for a record', async (t) => {
  const records = (await (await openStore(t)).stream('s')).json().read({ follow: true, limit: -1 });
  await assert.rejects(records.next(), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'limit'));
});
