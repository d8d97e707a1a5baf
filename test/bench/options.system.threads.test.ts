import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { command } from '../../bench/engine/main.ts';
import { parseFlags } from '../../bench/options.ts';
import { WORKLOADS } from '../../bench/engine/workloads.ts';

const parse = (...args: string[]): Record<string, unknown> => parseFlags(command.flags, args);

suite('options', () => {
  test('a quick run is small in every respect', () => {
    const sizes = ({ rounds, size, ballastBytes, repeats }: Record<string, unknown>) => [
      rounds,
      size,
      ballastBytes,
      repeats,
    ];
    assert.deepEqual(sizes(parse()), [7, 8e9, 64 * 2 ** 30, 2]);
    assert.deepEqual(sizes(parse('--quick')), [2, 256 * 2 ** 20, 0, 0]);
  });

  test('what is asked for outweighs quick', () => {
    const { rounds, size } = parse('--quick', '--rounds', '9', '--size', '1GB');
    assert.deepEqual([rounds, size], [9, 1e9]);
  });

  test('names are separated by commas or options', () => {
    assert.deepEqual(parse('--only', 'a,b', '--only', 'c')['only'], ['a', 'b', 'c']);
  });

  test('sizes have units, and some values may be 0', () => {
    const { size, ballastBytes, repeats } = parse('--size', '1.5kB', '--ballast', '0', '--repeats', '0');
    assert.deepEqual([size, ballastBytes, repeats], [1_500, 0, 0]);
  });

  test('a wrong value is refused with the name of its flag', () => {
    assert.throws(() => parse('--size', 'much'), /--size must be a size/);
    assert.throws(() => parse('--rounds', '0'), /--rounds must be a positive integer/);
    for (const repeats of ['-1', '', '1.5']) assert.throws(() => parse(`--repeats=${repeats}`), /--repeats must be/);
    assert.throws(() => parse('--fast'), /--fast/);
  });
});

suite('workloads', () => {
  test('have absolute targets only on memory and counts', () => {
    const absolute = WORKLOADS.flatMap(({ figures }) => figures).filter(
      ({ target }) => target !== undefined && target.subject !== 'ratio',
    );
    assert.deepEqual(
      absolute.filter(({ unit }) => unit !== 'bytes' && unit !== 'operations'),
      [],
    );
  });

  test('have names of their own, and figures that do', () => {
    const names = WORKLOADS.map(({ name }) => name);
    assert.equal(new Set(names).size, names.length);
    for (const { figures } of WORKLOADS) {
      assert.ok(figures.length > 0);
      assert.equal(new Set(figures.map(({ name }) => name)).size, figures.length);
    }
  });
});
