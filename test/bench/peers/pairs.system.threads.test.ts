import assert from 'node:assert/strict';
import { test } from 'node:test';
import { leastCertain, pairedRatio } from '../../../bench/peers/pairs.ts';

function limited(ratios: number[]) {
  return { limit: 1.1, paired: pairedRatio(ratios, Array<number>(ratios.length).fill(1))! };
}

test('a change of speed between rounds moves neither the ratio nor its interval', () => {
  const { ratio, low, high } = pairedRatio([80, 160, 40], [100, 200, 50])!;
  for (const value of [ratio, low, high]) assert.equal(value.toFixed(6), '0.800000');
});

test('the interval is that of a t-test on the logarithms', () => {
  const { low, high } = limited([1 / Math.E, 1, Math.E]).paired;
  assert.deepEqual([Math.log(low).toFixed(2), Math.log(high).toFixed(2)], ['-2.48', '2.48']);
});

test('rounds that lack a sample make no pairs', () => {
  assert.equal(pairedRatio([1], [1, 2]), undefined);
  assert.equal(pairedRatio([1, 2], [1]), undefined);
  assert.equal(pairedRatio([], []), undefined);
});

test('a narrow pass gets another round as a narrow miss does, and a clear result gets none', () => {
  const clear = [limited([1, 1.01, 0.99]), limited([1.2, 1.21, 1.19])];
  assert.equal(leastCertain(clear), undefined);
  const wide = [limited([0.7, 0.9, 1.1]), limited([1.1, 1.3, 1.5])];
  for (const narrow of [limited([1, 1.08, 1.16]), limited([1.04, 1.12, 1.2])]) {
    assert.equal(leastCertain([...clear, ...wide, narrow]), narrow);
  }
});
