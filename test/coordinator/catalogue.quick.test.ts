/** What a stream costs in the embedded coordinator, and what a question about a few of many costs. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { atOnce } from '../../src/base/slices.ts';
import * as fc from 'fast-check';
import { dropPendingTrims } from '../../src/coordinator/commands/stream-commands.ts';
import { listOffsets, listStreams, pendingTrims, streamTotals } from '../../src/coordinator/queries/stream-queries.ts';
import { apply } from '../../src/coordinator/state/apply.ts';
import { NameIndex } from '../../src/coordinator/state/name-index.ts';
import { setTimeBack } from '../../src/coordinator/state/set-time-back.ts';
import { State } from '../../src/coordinator/state/state.ts';
import { type Named, StreamTable } from '../../src/base/stream-table.ts';
import type { StreamConfig } from '../../src/record/stream-config.ts';
import { PLAIN, sampleRun } from '../../src/testing/coordinator/samples.ts';

function create(state: State, name: string, config: StreamConfig = PLAIN): void {
  apply(state, { type: 'streamCreated', streamId: state.nextStreamId, name, config });
}

function commit(state: State, streamId: number, count: number): void {
  const objectNumber = state.nextObjectNumber;
  apply(state, { type: 'objectsReserved', firstNumber: objectNumber, count: 1, nonce: 0, deadline: 9 });
  const { nextOffset } = state.stream(streamId);
  const runs = Array.from({ length: count }, (_, index) => sampleRun(streamId, nextOffset + index, 1));
  const facts = { bytes: 200, checksum: '0000000000000000', generation: 0, relative: false, wal: undefined };
  apply(state, { type: 'objectCommitted', objectNumber, ...facts, truncations: [], runs, refused: [] });
}

suite('the catalogue', () => {
  test('a name index is what a sorted array would be', async () => {
    const stretch = fc.record({ adds: fc.boolean(), from: fc.nat(2_000), count: fc.nat(1_500) });
    await fc.assert(
      fc.property(fc.nat(700), fc.array(stretch, { maxLength: 8 }), fc.nat(4_000), (initial, stretches, first) => {
        const model = new Set(Array.from({ length: initial }, (_, number) => String(number * 3)));
        const index = new NameIndex([...model].sort());
        for (const { adds, from, count } of stretches) {
          for (let number = from; number < from + count; number += 1) {
            const name = String(number);
            if (adds === model.has(name)) continue;
            for (const names of [model, index]) names[adds ? 'add' : 'delete'](name);
          }
          const sorted = [...model].sort();
          assert.deepEqual([...index.from('')], sorted);
          assert.deepEqual(
            [...index.from(String(first))],
            sorted.filter((name) => name >= String(first)),
          );
        }
      }),
      { numRuns: 30 },
    );
  });

  test('a stream table is what a map would be', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(1, 2 ** 32 - 20),
        fc.array(fc.nat(60), { maxLength: 300, size: 'max' }),
        (firstId, toggled) => {
          const table = new StreamTable<Named>(({ name }) => name);
          const model = new Map<string, Named>();
          for (const [step, number] of toggled.entries()) {
            const name = `s${number}`;
            const stream = model.get(name) ?? { streamId: firstId + step, name };
            assert.equal(table.named(name), model.get(name));
            if (model.delete(name)) table.delete(stream);
            else table.add(stream.streamId, model.set(name, stream).get(name)!);
            assert.equal(table.get(stream.streamId), model.get(name));
          }
          assert.deepEqual([table.size, ...table.values()], [model.size, ...model.values()]);
          for (const [name, stream] of model) assert.equal(table.named(name), stream);
          for (const streamId of [0, -1, firstId + 0.5, NaN]) assert.equal(table.get(streamId), undefined);
        },
      ),
    );
  });

  test('names whose hashes are equal stay apart', () => {
    // Of 200,000 scattered names, nine pairs are expected to share a hash of 31 bits.
    const table = new StreamTable<Named>(({ name }) => name);
    const nameOf = (streamId: number): string => (streamId * 2_654_435_761).toString(36);
    for (let streamId = 1; streamId <= 200_000; streamId += 1)
      table.add(streamId, { streamId, name: nameOf(streamId) });
    for (const stream of table.values()) assert.equal(table.named(stream.name), stream);
  });

  test('a stream table grows in small pieces', (t) => {
    const table = new StreamTable<Named>(({ name }) => name);
    const arrays = t.mock.method(globalThis, 'Float64Array');
    for (let streamId = 1; streamId <= 50_000; streamId += 1) table.add(streamId, { streamId, name: `s${streamId}` });
    const longest = Math.max(...arrays.mock.calls.map(({ result }) => (result as Float64Array).length));
    assert.ok(longest > 0 && longest < table.size / 4, `${longest} numbers at once`);
  });

  test('after the first listing, no page, filter or pending trim walks all streams', (t) => {
    const state = new State();
    for (let number = 1_000; number < 2_000; number += 1) create(state, `s${number}`);
    atOnce(listStreams(state, { limit: 1 }));
    t.mock.method(state.streams, 'values', () => assert.fail('walked all streams'));
    create(state, 's15', { ...PLAIN, cleanup: 'compact' });
    apply(state, { type: 'trimPending', streamId: 7, firstOffset: 3, epoch: 0 });
    const lookUps = t.mock.method(state.streams, 'named');
    const names = (filter: Parameters<typeof listStreams>[1]): string[] =>
      atOnce(listStreams(state, filter)).map(({ name }) => name);
    assert.deepEqual(names({ after: 's1499', limit: 2 }), ['s15', 's1500']);
    assert.deepEqual(names({ prefix: 's1700' }), ['s1700']);
    assert.deepEqual(names({ streamIds: [2] }), ['s1001']);
    assert.deepEqual(names({ configured: true }), ['s15']);
    assert.deepEqual(names({ configured: true, limit: 5 }), ['s15']);
    assert.equal(lookUps.mock.callCount(), 4);
    setTimeBack(state, 1);
    assert.deepEqual([...pendingTrims(state).keys()], [7]);
    for (const event of dropPendingTrims(state).events) apply(state, event);
    assert.equal(state.trimming.size, 0);
  });

  test('equal configs are one object, which no caller can change', () => {
    const state = new State();
    const given = [1, 2, 1].map((maxAge) => ({ ...PLAIN, retention: { maxAge } }));
    for (const [number, config] of given.entries()) create(state, `s${number}`, config);
    assert.equal(state.stream(1).config, state.stream(3).config);
    for (const { retention } of [...given, ...atOnce(listStreams(state, {})).map(({ config }) => config)]) {
      Object.assign(retention, { maxAge: 9 });
    }
    assert.deepEqual(
      atOnce(listStreams(state, {})).map(({ config }) => config.retention.maxAge),
      [1, 2, 1],
    );
  });

  test('questions leave a summary behind only while a stream has many runs', () => {
    const state = new State();
    create(state, 's');
    const stream = state.stream(1);
    const ask = (): number[] => [streamTotals(state, stream).segments, listOffsets(state, stream, -Infinity) ?? -1];
    commit(state, 1, 2);
    assert.deepEqual([ask(), stream.extras], [[1, 0], undefined]);
    commit(state, 1, 100);
    assert.deepEqual(ask(), [2, 0]);
    assert.ok(stream.extras?.times !== undefined && stream.extras.objectCounts !== undefined);
    apply(state, { type: 'streamTrimmed', streamId: 1, firstOffset: 100 });
    assert.deepEqual([ask(), stream.extras.times, stream.extras.objectCounts], [[1, 100], undefined, undefined]);
  });
});
