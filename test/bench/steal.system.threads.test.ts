import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { quietRound, stealBetween, stealText, summariseSteal } from '../../bench/steal.ts';

/** Each attempt loses so many of 100 ticks, and measures its own index. */
function roundWith(stolen: readonly number[], repeats: number): Promise<unknown> {
  let attempts = 0;
  let total = 0;
  const attempt = async (): Promise<number> => {
    total += stolen[attempts]!;
    return attempts++;
  };
  return quietRound(attempt, repeats, () => [100 * attempts - total, 0, 0, 0, 0, 0, 0, total]);
}

suite('steal time', () => {
  test('repeats a round until it is at most 5%', async () => {
    assert.deepEqual(await roundWith([5], 2), { value: 0, steal: { share: 0.05, repeats: 0 } });
    assert.deepEqual(await roundWith([6, 2], 2), { value: 1, steal: { share: 0.02, repeats: 1 } });
  });

  test('keeps the quietest attempt when the repeats run out', async () => {
    assert.deepEqual(await roundWith([30, 10, 20, 0], 2), { value: 1, steal: { share: 0.1, repeats: 2 } });
    assert.deepEqual(await roundWith([30, 0], 0), { value: 0, steal: { share: 0.3, repeats: 0 } });
  });

  test('is unknown where the system does not tell, and ignores a single tick', async () => {
    const { steal } = await quietRound(
      async () => 0,
      2,
      () => [],
    );
    assert.equal(stealText(summariseSteal([{ name: 'a', steal: [steal] }])), 'Steal time: unknown.');
    assert.equal(stealBetween([0, 0, 0, 0, 0, 0, 0, 0], [3, 0, 0, 0, 0, 0, 0, 1]), 0);
  });

  test('names what stayed above the limit', () => {
    const quiet = { share: 0.05, repeats: 1 };
    const parts = [
      { name: 'a', steal: [quiet] },
      { name: 'b', steal: [quiet, { share: 0.2, repeats: 2 }] },
      { name: 'c' },
    ];
    assert.deepEqual(summariseSteal(parts), { highest: 0.2, repeats: 4, noisy: ['b'] });
  });
});
