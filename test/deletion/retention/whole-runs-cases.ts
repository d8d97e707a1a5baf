/** Which whole runs retention removes. Each backend has its own rule for the due streams, so both run these. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { ManualClock } from '../../../src/base/clock.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { type Coordinator, COORDINATOR_TIMES_DEFAULT } from '../../../src/coordinator/coordinator.ts';
import type { Retention } from '../../../src/record/stream-config.ts';
import type { OpenCoordinator } from '../../../src/testing/coordinator/bench.ts';
import { allRuns, commitRuns, makeStream, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { retentionOf, trimRuns } from '../../support/retention.ts';

const START = 1_700_000_000_000;

function at(timestamp: number) {
  return { firstTimestamp: timestamp, lastTimestamp: timestamp };
}

/** Runs of ten records and 100 user bytes; each is a second older than the next, and the newest is of now. */
async function aged(coordinator: Coordinator, name: string, retention: Retention, count = 10): Promise<number> {
  const streamId = await makeStream(coordinator, name, { retention });
  const runOf = (index: number) => sampleRun(streamId, index * 10, 10, at(START - (count - 1 - index) * 1000));
  await commitRuns(
    coordinator,
    Array.from({ length: count }, (_, index) => runOf(index)),
  );
  return streamId;
}

export function wholeRunsCases(open: OpenCoordinator): void {
  const opened = async (t: TestContext) => {
    const clock = new ManualClock(START);
    const backend = await open(clock, COORDINATOR_TIMES_DEFAULT);
    const { coordinator } = backend;
    t.after(() => backend.dispose());
    return { coordinator, clock, trim: () => trimRuns(coordinator, clock) };
  };

  test('keeps at least maxBytes, in whole runs, and the newest run always; without a policy everything', async (t) => {
    const { coordinator, trim } = await opened(t);
    for (const maxBytes of [1000, 999, 901, 900, 450, 0]) await aged(coordinator, `s${maxBytes}`, { maxBytes });
    await aged(coordinator, 'all', {});
    assert.deepEqual(await trim(), [
      [4, 10],
      [5, 50],
      [6, 90],
    ]);
  });

  test('drops runs whose newest record is older than the age', async (t) => {
    const { coordinator, clock, trim } = await opened(t);
    await aged(coordinator, 's', { maxAge: 5000 });
    assert.deepEqual(await trim(), [[1, 40]]);
    clock.advance(1000);
    assert.deepEqual(await trim(), [[1, 50]]);
  });

  test("a process whose clock is ahead goes by the coordinator's", async (t) => {
    const { coordinator } = await opened(t);
    await aged(coordinator, 's', { maxAge: 5000 });
    assert.deepEqual(await trimRuns(coordinator, new ManualClock(START + 3_600_000)), [[1, 40]]);
  });

  test('age takes the newest run as well, and what is appended then goes on behind it', async (t) => {
    const { coordinator, clock, trim } = await opened(t);
    const streamId = await aged(coordinator, 's', { maxAge: 5000, maxBytes: 1 });
    assert.deepEqual(await trim(), [[1, 90]]);
    clock.advance(5001);
    assert.deepEqual(await trim(), [[1, 100]]);
    assert.deepEqual(await coordinator.dueStreams('runs'), []);
    await commitRuns(coordinator, [sampleRun(streamId, 100, 10, at(START + 5000))]);
    assert.deepEqual(await trim(), []);
  });

  test('either bound lets a run go, and an old run behind a young one waits for its turn', async (t) => {
    const { coordinator, trim } = await opened(t);
    await aged(coordinator, 'both', { maxAge: 5000, maxBytes: 700 });
    const mixed = await makeStream(coordinator, 'mixed', { retention: { maxAge: 5000 } });
    const runs = [10_000, 1000, 10_000, 0].map((age, index) => sampleRun(mixed, index, 1, at(START - age)));
    await commitRuns(coordinator, runs);
    assert.deepEqual(await trim(), [
      [1, 40],
      [2, 1],
    ]);
  });

  test('runs without offsets or without records do not stop it', async (t) => {
    const { coordinator, trim } = await opened(t);
    const streamId = await makeStream(coordinator, 's', { retention: { maxBytes: 0 } });
    for (const run of [
      sampleRun(streamId, 0, 0),
      sampleRun(streamId, 0, 10),
      sampleRun(streamId, 10, 10, { records: 0, userBytes: 0 }),
      sampleRun(streamId, 20, 10),
      sampleRun(streamId, 30, 0),
    ])
      await commitRuns(coordinator, [run]);
    assert.deepEqual(await trim(), [[1, 20]]);
    assert.equal((await coordinator.streamTotals(streamId)).runs, 2);
  });

  test('a long stream is cut into pieces that end, also while it may not be trimmed', async (t) => {
    const { coordinator, clock, trim } = await opened(t);
    await aged(coordinator, 'long', { maxBytes: 300 }, 4_200);
    const held = retentionOf(coordinator, clock, { hasTruncations: () => true });
    await held.retention.trimRuns();
    assert.deepEqual(held.trimmed, []);
    assert.deepEqual(await trim(), [
      [1, 40_960],
      [1, 41_970],
    ]);
  });

  test('a trim by another process between its questions costs no further run', async (t) => {
    const { coordinator, clock } = await opened(t);
    const streamId = await aged(coordinator, 's', { maxBytes: 500 });
    const findManyRuns: Coordinator['findManyRuns'] = async (...question) => {
      await coordinator.trim(streamId, 30);
      return coordinator.findManyRuns(...question);
    };
    const raced = new Proxy(coordinator, {
      get: (target, name): unknown => (name === 'findManyRuns' ? findManyRuns : Reflect.get(target, name)),
    });
    assert.deepEqual(await trimRuns(raced, clock), [[1, 50]]);
  });

  test('seeded streams keep what the rule says, and none stays due', async (t) => {
    const { coordinator, trim } = await opened(t);
    const random = new SeededRandom(141);
    const expected = new Map<number, number>();
    for (let index = 0; index < 40; index += 1) {
      const retention = {
        ...(random.below(3) > 0 && { maxBytes: random.below(8) * 30 }),
        ...(random.below(3) > 0 && { maxAge: 1 + random.below(10) }),
      };
      const cleanup = random.below(5) === 0 ? 'compact' : 'delete';
      const streamId = await makeStream(coordinator, `s${index}`, { retention, cleanup });
      let end = 0;
      const runs = Array.from({ length: 1 + random.below(14) }, () => {
        const span = random.below(5);
        const isEmpty = span === 0 || random.below(6) === 0;
        const more = isEmpty ? { records: 0, userBytes: 0, ...at(0) } : at(START - random.below(30));
        return sampleRun(streamId, (end += span) - span, span, more);
      });
      await commitRuns(coordinator, runs);
      const start = Math.min(end, random.below(4));
      await coordinator.trim(streamId, start);
      const visible = await allRuns(coordinator, streamId);
      const { maxAge = Infinity, maxBytes = Infinity } =
        cleanup === 'compact' ? { ...retention, maxBytes: Infinity } : retention;
      const kept = visible.findIndex((run, place) => {
        if (run.records > 0 && run.lastTimestamp < START - maxAge) return false;
        const later = visible.slice(place + 1);
        return (
          later.length === 0 || (run.records > 0 && later.reduce((sum, next) => sum + next.userBytes, 0) < maxBytes)
        );
      });
      const gone = maxAge === Infinity && maxBytes === Infinity ? [] : visible.slice(0, kept < 0 ? Infinity : kept);
      if (gone.length > 0) expected.set(streamId, gone.at(-1)!.endOffset);
    }
    assert.ok(expected.size > 20);
    assert.deepEqual(await coordinator.dueStreams('runs'), [...expected.keys()]);
    assert.deepEqual(new Map(await trim()), expected);
    assert.deepEqual([await coordinator.dueStreams('runs'), await coordinator.verify()], [[], []]);
  });
}
