import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import * as fc from 'fast-check';
import { checkStreams } from '../../../bench/start/check.ts';
import type { CorpusStream } from '../../../bench/start/corpus.ts';
import { Expectation } from '../../../bench/start/expectation.ts';
import { Plan } from '../../../bench/start/plan.ts';
import { open, type RecordInput } from '../../../src/index.ts';

function corpusOf(name: string, values: readonly string[]): CorpusStream {
  const records = values.map((value) => Buffer.from(value));
  return { name, records, bytes: records.reduce((sum, { length }) => sum + length, 0) };
}

const CORPUS = [corpusOf('short', ['a', 'bc']), corpusOf('long', ['x'.repeat(1_000), 'y', 'z'.repeat(100_000)])];

suite('benchmark plan', () => {
  test('steps cover every record of every stream once, in order', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 5_000_000 }), (bytes) => {
        const plan = new Plan(CORPUS, bytes);
        assert.ok(plan.totalBytes >= bytes);
        const positions = CORPUS.map(() => 0);
        for (let steps = 0; ; steps += 1) {
          const step = plan.next(positions, steps);
          if (step === undefined) break;
          assert.equal(step.first, positions[step.stream]);
          assert.ok(step.count > 0);
          positions[step.stream] = step.first + step.count;
        }
        assert.deepEqual(positions, plan.totals);
      }),
      { numRuns: 30 },
    );
  });

  test('goes on from wherever the streams stand', () => {
    const plan = new Plan(CORPUS, 1_000_000);
    assert.equal(plan.next(plan.totals, 0), undefined);
    const [, second = 0] = plan.totals;
    const step = plan.next([plan.totals[0] ?? 0, second - 1], 0);
    assert.deepEqual(step, { stream: 1, first: second - 1, count: 1, singly: false });
  });
});

suite('benchmark expectation', () => {
  test('acknowledgements in any order come to the same records and bytes', async () => {
    const plan = new Plan(CORPUS, 400_000);
    const [, total = 0] = plan.totals;
    const splits = fc.uniqueArray(fc.integer({ min: 1, max: total - 1 }), { maxLength: 6 });
    await fc.assert(
      fc.property(splits, fc.iterator(fc.nat(), { minLength: Infinity }), (inner, order) => {
        const bounds = [0, ...inner.sort((left, right) => left - right), total];
        const ranges = bounds.slice(1).map((next, index) => ({ first: bounds[index] ?? 0, next }));
        const expectation = new Expectation(plan);
        while (ranges.length > 0) {
          const [range] = ranges.splice((order.next().value ?? 0) % ranges.length, 1);
          if (range !== undefined) expectation.acknowledge(1, range.first, range.next);
        }
        let bytes = 0;
        for (let index = 0; index < total; index += 1) bytes += plan.value(1, index).length;
        assert.equal(expectation.records(1), total);
        assert.equal(expectation.bytes, bytes);
      }),
      { numRuns: 30 },
    );
  });

  test('a range behind a gap does not count', () => {
    const expectation = new Expectation(new Plan(CORPUS, 400_000));
    expectation.acknowledge(0, 5, 9);
    assert.equal(expectation.records(0), 0);
    expectation.acknowledge(0, 0, 5);
    assert.equal(expectation.records(0), 9);
  });

  test('the check catches a wrong, missing or surplus record, and accepts an unreported one', async (t) => {
    const store = await open({ temporary: true });
    t.after(() => store.close());
    const plan = new Plan([corpusOf('letters', ['ab', 'c', 'd'])], 4);
    const at = (index: number, value: string): RecordInput => ({ value, timestamp: plan.timestamp(index) });
    let streams = 0;
    const check = async (...records: RecordInput[]): Promise<number> => {
      const stream = await store.stream(`case-${streams++}`);
      await stream.appendMany(records);
      const expectation = new Expectation(plan);
      expectation.acknowledge(0, 0, 2);
      await checkStreams([stream], plan, expectation, () => undefined);
      return expectation.records(0);
    };
    const [first, second, third] = [at(0, 'ab'), at(1, 'c'), at(2, 'd')];
    assert.equal(await check(first, second), 2);
    assert.equal(await check(first, second, third), 3);
    await assert.rejects(check(first, at(1, 'x')), /offset 1 differs/);
    await assert.rejects(check(first, at(2, 'c')), /offset 1 differs/);
    await assert.rejects(check(second, first), /offset 0 differs/);
    await assert.rejects(check(at(0, 'a'), at(1, 'bc')), /offset 0 differs/);
    await assert.rejects(check(first, second, at(2, 'x')), /offset 2 differs/);
    await assert.rejects(check(first), /2 records were acknowledged, but only 1/);
    await assert.rejects(check(first, second, third, at(3, 'ab')), /expected at most 3/);
  });
});
