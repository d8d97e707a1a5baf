/** Keeps the mutation catalogue current: each entry matches the source and names an existing test file. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { testPath } from '../support/test-path.ts';
import { plant, type PlantedBug } from './bug.ts';
import { PLANTED_BUGS, turnOf } from './catalogue.ts';
import { ROOT } from './tree.ts';

const text = (...path: string[]): string => readFileSync(join(ROOT, ...path), 'utf8');

describe('a planted bug', () => {
  it('changes one place of the production code', () => {
    for (const bug of PLANTED_BUGS) {
      assert.match(bug.file, /^(src|workers)\//);
      const right = text(bug.file);
      assert.notEqual(plant(right, bug), right, bug.name);
    }
  });

  it('is refused when its place is gone, or when there are two', () => {
    const bug: PlantedBug = { ...(PLANTED_BUGS[0] as PlantedBug), source: 'await sync();', replacement: '' };
    assert.equal(plant('write(); await sync(); ack();', bug), 'write();  ack();');
    assert.throws(() => plant('write(); ack();', bug), /does not have this/);
    assert.throws(() => plant('await sync(); await sync();', bug), /more than once/);
  });

  it('names a test file that is there', () => {
    for (const { name, caughtBy } of PLANTED_BUGS) assert.doesNotThrow(() => testPath(caughtBy.file), name);
  });

  it('has a unique name', () => {
    assert.equal(new Set(PLANTED_BUGS.map(({ name }) => name)).size, PLANTED_BUGS.length);
  });

  it('has its turn: seeds that follow each other leave none out', () => {
    const turns = Math.ceil(PLANTED_BUGS.length / 7);
    const taken = Array.from({ length: turns }, (_, seed) => turnOf(PLANTED_BUGS, 7, 1_000 + seed)).flat();
    assert.equal(new Set(taken).size, PLANTED_BUGS.length);
  });
});
