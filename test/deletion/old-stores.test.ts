/** Stores written before deadlines covered every file gain the promises when they are opened. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Store } from '../../src/index.ts';
import { contentOf } from '../golden/content.ts';
import { filesBelow, goldenPath, readBytes } from '../golden/fixtures.ts';
import { HOUR } from './history.ts';
import { DIRECTORY, Machine } from './machine.ts';
import { findIn, storedFiles } from './stored-bytes.ts';

/** The numbered values of `test/golden/recipes.ts`. */
const VALUE = /record \d+ |profile \d\.\d |in flight \d/g;

function storedValues({ disk }: Machine): string[] {
  return [...findIn(storedFiles(disk, DIRECTORY), VALUE).keys()].sort();
}

async function readableValues(machine: Machine, store: Store): Promise<string[]> {
  const streams = await machine.finish(contentOf(store, true));
  const values = streams.flatMap(({ records }) => records.flatMap(([, , , value]) => value?.match(VALUE) ?? []));
  return [...new Set(values)].sort();
}

async function openOld(name: string): Promise<{ machine: Machine; store: Store }> {
  const machine = new Machine();
  const source = goldenPath(name, 1);
  for (const file of filesBelow(source)) machine.disk.put(`${DIRECTORY}/${file}`, readBytes(join(source, file)));
  const store = await machine.open({ wal: name === 'diskless' ? false : { slots: 3, slotBytes: 64 * 1024 } });
  return { machine, store };
}

for (const name of ['clean', 'killed', 'compacted', 'diskless']) {
  test(`the ${name} store of version 1 erases old and new deletions within a new deadline, then rests`, async () => {
    const { machine, store } = await openOld(name);
    const streams = await machine.finish(Promise.all((await store.streams()).map(({ name }) => store.stream(name))));
    const before = await readableValues(machine, store);
    if (name === 'clean' || name === 'killed') assert.notDeepEqual(storedValues(machine), before);

    for (const stream of streams) await machine.finish(stream.configure({ deletionDeadline: HOUR }));
    await machine.pass(HOUR);
    assert.deepEqual(await readableValues(machine, store), before);
    assert.deepEqual(storedValues(machine), before);

    for (const stream of streams) await machine.finish(stream.trim((await stream.info()).nextOffset - 1));
    const after = await readableValues(machine, store);
    assert.ok(after.length < before.length);
    await machine.pass(HOUR);
    assert.deepEqual(storedValues(machine), after);

    const { problems, overdueBytes } = await machine.finish(store.verify());
    assert.deepEqual({ problems, overdueBytes }, { problems: [], overdueBytes: 0 });
    assert.equal((await machine.finish(store.compact())).jobs, 0);
    await machine.finish(store.close());
  });
}
