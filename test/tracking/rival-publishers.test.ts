/** Publishers of a shared store whose objects interleave with those of another process, or conflict with them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { isMillraceError, type Published } from '../../src/index.ts';
import { withRival } from '../support/rival-writers.ts';
import { openStore, texts } from '../support/test-store.ts';

const valueOf = (id: number) => `q${id}`.padEnd(3_000);
const recordsOf = (first: number, count: number) =>
  Array.from({ length: count }, (_, index) => ({ publishingId: first + index, value: valueOf(first + index) }));

test('each record of a batch that spans objects is acknowledged with its own offset', async (t) => {
  const store = await openStore(t, await withRival(t, (rival) => rival.append('other')));
  const stream = await store.stream('s');
  const records = recordsOf(0, 100);
  const answers = await stream.publisher('q').appendMany(records);
  const values = await texts(stream.read());
  assert.ok(values.lastIndexOf('other') > answers[0]!.offset!, 'the other writer came in between');
  assert.deepEqual(
    answers.map(({ offset }) => values[offset!]),
    records.map(({ value }) => value),
  );
  const again = await stream.publisher('q').append(99, 'again');
  assert.deepEqual(again, { offset: answers[99]!.offset, duplicate: true });
});

test('batches that are resent after conflicts are stored once, in order, at their acknowledged offsets', async (t) => {
  const counts = fc.array(fc.constantFrom(1, 3, 20, 50), { minLength: 3, maxLength: 6 });
  const conflicts = fc.array(fc.boolean(), { minLength: 4, maxLength: 8 });
  let refusals = 0;
  const property = fc.asyncProperty(counts, conflicts, async (sizes, plan) => {
    const pending = [true, ...plan];
    let id = 0;
    // A run is refused whole when any publisher in it has published elsewhere.
    const options = await withRival(t, (rival) =>
      pending.shift() === true
        ? rival
            .publisher('p')
            .append(id++, 'p')
            .catch(() => rival.publisher('p').skipRefused())
        : rival.append('other'),
    );
    const stream = await (await openStore(t, options)).stream('s');
    const [contested, publisher] = [stream.publisher('p'), stream.publisher('q')];
    await Promise.all([contested.lastPublishingId(), publisher.lastPublishingId()]);
    let total = 0;
    const answers = new Map<number, Published>();
    const send = async (records: ReturnType<typeof recordsOf>): Promise<void> => {
      contested.append(id++, 'p').catch(() => contested.skipRefused());
      try {
        const published = await publisher.appendMany(records);
        for (const [index, answer] of published.entries()) answers.set(records[index]!.publishingId, answer);
      } catch (error) {
        if (!isMillraceError(error, 'ERR_MILLRACE_CONFLICT')) throw error;
        refusals += 1;
        await send(records);
      }
    };
    await Promise.all(sizes.map((count) => send(recordsOf((total += count) - count, count))));
    const values = await texts(stream.read());
    assert.deepEqual(
      values.filter((value) => value?.startsWith('q')),
      recordsOf(0, total).map(({ value }) => value),
    );
    for (const [publishingId, { offset, duplicate }] of answers) {
      if (!duplicate || offset !== undefined) assert.equal(values[offset!], valueOf(publishingId));
    }
  });
  await fc.assert(property, { numRuns: 5, endOnFailure: true });
  assert.ok(refusals > 0);
});
