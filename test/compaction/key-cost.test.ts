/** What key compaction writes depends on the streams that change, not on those beside them or on the store's age. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ONE_RUN } from '../../src/coordinator/coordinator.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { COMPACTED_GENERATION } from '../../src/record/generation.ts';
import type { StreamConfig } from '../../src/record/stream-config.ts';
import { TRACKING_ENTRY } from '../../src/record/tracking-format.ts';
import { DAY, HOUR, keyed, type Part, World } from './world.ts';

const TURNS = 12;
/** What a day's jobs may write for one tiny stream: two objects of one page in each turn. */
const TINY_BYTES = TURNS * 8 * KIB;

/** One object of appends with a keyed stream of each size. */
async function load(world: World, sizes: readonly number[], config: Partial<StreamConfig> = {}): Promise<number[]> {
  const parts: Part[] = [];
  for (const bytes of sizes) {
    const streamId = await world.stream(`s${parts.length}`, { cleanup: 'compact', compression: 'none', ...config });
    const count = Math.ceil(bytes / (32 * KIB));
    parts.push({ streamId, records: keyed(count, count, 'x'.repeat(bytes / count)), compression: 'none' });
  }
  await world.append(...parts);
  return parts.map(({ streamId }) => streamId);
}

/** The bytes that compaction writes on each day, in a new process for each flush. */
async function writtenByDay(world: World, days: number, flush: (turn: number) => Part[]): Promise<number[]> {
  world.clock.advance(HOUR);
  await world.agent().compact();
  const written: number[] = [];
  while (written.length < days) {
    let bytes = 0;
    for (let turn = 0; turn < TURNS; turn += 1) {
      await world.append(...flush(written.length * TURNS + turn));
      world.clock.advance(DAY / TURNS);
      bytes += (await world.agent().compact()).writtenBytes;
    }
    written.push(bytes);
  }
  return written;
}

function status(streamId: number): Part {
  return { streamId, records: keyed(10, 5) };
}

function assertAtMost(written: readonly number[], bytes: number): void {
  assert.ok(Math.max(...written) <= bytes, `wrote ${written.join(', ')}, where ${bytes} are allowed`);
}

for (const [name, config] of [
  ['', {}],
  [' under a deletion deadline', { deletionDeadline: HOUR }],
] as const) {
  test(`a busy tiny stream never has idle compacted streams copied${name}`, async () => {
    const world = await World.open();
    const [tiny = 0] = await load(world, [10, 100 * KIB, MIB, 9 * MIB], config);
    assertAtMost(await writtenByDay(world, 2, () => [status(tiny)]), TINY_BYTES);
    assert.equal((await world.read(tiny)).length, 5);
  });
}

test('bytes per day level off at one copy of the compacted streams that have a trickle of deletions', async () => {
  const world = await World.open();
  const [tiny = 0, medium = 0, large = 0] = await load(world, [10, MIB, 9 * MIB, 9 * MIB]);
  const written = await writtenByDay(world, 6, (turn) => [
    status(tiny),
    ...[medium, large].map((streamId) => ({ streamId, records: [{ key: `gone ${turn}`, value: null }] })),
  ]);
  assertAtMost(written, 10.5 * MIB);
  assert.ok((await world.read(large)).filter(({ value }) => value === null).length <= 3 * TURNS);
});

test('stored offsets do not have an idle compacted stream copied', async () => {
  const world = await World.open();
  const [streamId = 0] = await load(world, [MIB]);
  await world.append({ streamId, tracking: [{ type: TRACKING_ENTRY.offset, reference: 'reader', offset: 0 }] });
  world.clock.advance(HOUR);
  await world.agent().compact();
  await world.append({ streamId, tracking: [{ type: TRACKING_ENTRY.offset, reference: 'reader', offset: 1 }] });
  world.clock.advance(2 * DAY);
  assert.equal((await world.agent().compact()).writtenBytes, 0);
});

for (const count of [30, 300]) {
  test(`${count} idle small streams share an object, and are copied once for a busy one among them`, async () => {
    const world = await World.open();
    const [tiny = 0] = await load(world, [10, ...Array<number>(count).fill(8 * KIB)]);
    const [first = 0, second = 0, ...later] = await writtenByDay(world, 4, () => [status(tiny)]);
    assertAtMost([first + second], count * 9 * KIB + 2 * TINY_BYTES);
    assertAtMost(later, TINY_BYTES);
    assert.equal((await world.committedKeys()).length, 2);
  });
}

test('small streams that change at different times have their object copied about once a day', async () => {
  const world = await World.open();
  const ids = await load(world, Array<number>(100).fill(8 * KIB));
  const [, ...written] = await writtenByDay(world, 4, (turn) => [status(ids[turn] ?? 0)]);
  assertAtMost([written.reduce((sum, bytes) => sum + bytes) / written.length], 900 * KIB + TINY_BYTES);
});

test('a compacted stream that an earlier release compacted into one object with a tiny stream is copied once more', async () => {
  const world = await World.open();
  world.generation = COMPACTED_GENERATION;
  const [tiny = 0] = await load(world, [10, 9 * MIB]);
  world.generation = 0;
  const [first = 0, second = 0, ...later] = await writtenByDay(world, 4, () => [status(tiny)]);
  assertAtMost([first + second], 9.5 * MIB);
  assertAtMost(later, TINY_BYTES);
  assert.equal((await world.read(tiny)).length, 5);
});

for (const config of [{ deletionDeadline: HOUR }, { deletionDeadline: 4 * HOUR }, { retention: { maxBytes: MIB } }]) {
  test(`a stream with ${JSON.stringify(config)} does not set the pace for compacted streams of its size`, async () => {
    const world = await World.open();
    const slow = { deletionDeadline: 30 * DAY, retention: { maxBytes: 100 * MIB } };
    const urgent = await world.stream('s0', { cleanup: 'compact', compression: 'none', ...slow, ...config });
    const all: Part = { streamId: urgent, records: keyed(4, 4, 'x'.repeat(20 * KIB)), compression: 'none' };
    const [, compacted = 0] = await load(world, [80 * KIB, 4 * MIB], slow);
    assertAtMost(await writtenByDay(world, 2, () => [all, status(compacted)]), 7 * MIB);
  });
}

test('the divisions of keyed streams leave each day of expiring data its own object', async () => {
  const world = await World.open();
  const parts: Part[] = [];
  const add = async (config: Partial<StreamConfig>, bytes: number) => {
    const streamId = await world.stream(`s${parts.length}`, config);
    parts.push({ streamId, records: keyed(1, 1, 'x'.repeat(bytes)), compression: 'none' });
  };
  for (const days of [2, 30, 365]) await add({ retention: { maxAge: days * DAY } }, 10);
  for (const config of [{}, ...[1, 4, 48].map((hours) => ({ deletionDeadline: hours * HOUR }))]) {
    for (const bytes of [10, 100 * KIB]) await add({ cleanup: 'compact', ...config }, bytes);
  }
  await world.append(...parts);
  world.clock.advance(HOUR);
  await world.agent().compact();
  const found = await Promise.all(
    parts.slice(0, 3).map(({ streamId }) => world.coordinator.findRuns(streamId, 0, ONE_RUN)),
  );
  assert.equal(new Set(found.map(({ runs }) => runs[0]?.objectKey)).size, 3);
});
