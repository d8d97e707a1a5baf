/** Histories that random ones reach too rarely for the gate. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StreamChanges } from '../../src/stream/stream-options.ts';
import { type Batch, DAY, HOUR, MINUTE, type Name, type Step, YEAR } from './history.ts';
import { LATE_DEADLINES } from './late-deadline.ts';
import { Machine } from './machine.ts';
import { playHistory } from './run.ts';

function append(stream: Name, batch: Partial<Batch> = {}): Step {
  return { do: 'append', stream, batches: [{ count: 1, bytes: 16, key: -1, skew: 0, ...batch }] };
}

const flush: Step = { do: 'flush' };
const merge: Step = { do: 'compact', force: true };
const toggleClock: Step = { do: 'toggleClock' };
const minute: Step = { do: 'pass', time: MINUTE };
const downtime: Step = { do: 'reopen', downtime: 3 * DAY, togglesClock: false };
const ten = append('plain', { count: 10 });
const tenKeys = append('keyed', { count: 10, key: 0 });
const hours: Step = { do: 'pass', time: 3 * HOUR };

/** `packed` never has a deadline; `options` are those of the other streams. */
const CASES: Record<string, { steps: Step[]; options?: StreamChanges }> = {
  'a stream deleted before its flush is erased from a shared segment': {
    steps: [append('plain'), append('packed'), { do: 'delete', stream: 'plain' }],
  },
  'the deadline of a truncation does not wait for its flush': {
    steps: [ten, flush, ten, merge, hours, { do: 'truncate', stream: 'plain', percent: 90 }],
  },
  'a truncation during a job is erased from its output': {
    steps: [ten, flush, ten, { do: 'interrupt', at: 'end', change: { do: 'truncate', stream: 'plain', percent: 90 } }],
  },
  'a trim of unflushed records keeps its deadline when the clock is corrected': {
    steps: [toggleClock, ten, { do: 'trim', stream: 'plain', percent: 10 }],
  },
  'a flush whose key expired in a clock jump leaves no copy behind': {
    steps: [ten, flush, toggleClock, minute, minute, minute, ten, flush, { do: 'delete', stream: 'plain' }],
  },
  'a tombstone survives a clock jump': {
    steps: [append('keyed', { key: 0, bytes: 0 }), toggleClock, merge],
  },
  'a merge does not postpone the erasure of a value that a future record replaced': {
    steps: [tenKeys, merge, ten, flush, append('keyed', { key: 0, skew: YEAR }), flush],
  },
  'a late flush does not postpone it either': {
    steps: [tenKeys, merge, append('keyed', { key: 0, skew: YEAR })],
  },
  'a run from the far future is erased with the record behind it': {
    steps: [
      append('plain', { skew: YEAR }),
      append('packed'),
      flush,
      append('packed'),
      merge,
      append('plain'),
      downtime,
    ],
    options: { retention: { maxAge: DAY } },
  },
};

for (const [name, { steps, options }] of Object.entries(CASES)) {
  test(name, async () => {
    const plain = { deletionDeadline: 2 * HOUR, ...options };
    const streams = { plain, keyed: plain, packed: {} };
    for (const by of ['compact', 'background'] as const) {
      await playHistory({ by, flushesLate: true, streams, steps }, { hasWal: true });
    }
  });
}

test('a deleted value is erased from the gap behind a compressed write that is not flushed', async () => {
  const streams = { plain: { deletionDeadline: 2 * HOUR }, keyed: {}, packed: {} };
  const large = { count: 5, bytes: 20_000 };
  const steps: Step[] = [
    ...[append('plain', large), append('plain', large), flush, append('packed'), flush],
    ...[{ do: 'trim', stream: 'plain', percent: 100 } as const, append('packed', { count: 2, bytes: 20_000 })],
    append('packed', large),
  ];
  for (const by of ['compact', 'background'] as const) {
    const history = { by, flushesLate: true, streams, steps, compression: ['always'] } as const;
    assert.ok((await playHistory(history, { hasWal: true })) >= 4);
  }
});

test('records trimmed before the first deadline are erased although the stream is deleted at once', async () => {
  for (const history of LATE_DEADLINES) await playHistory(history, { hasWal: true });
});

test('garbage follows a short deadline that was set just before its stream was deleted', async (t) => {
  const machine = new Machine();
  t.after(() => machine.kill());
  const store = await machine.open({});
  const play = async (): Promise<void> => {
    const stream = await store.stream('a');
    await stream.append('secret');
    await store.flush();
    await stream.trim(1);
    assert.equal((await store.objects({ state: 'deleting' })).length, 1);
    await stream.configure({ deletionDeadline: 4_000 });
    await store.deleteStream('a');
    await store.compact();
    assert.deepEqual(await store.objects({ state: 'deleting' }), []);
    await store.close();
  };
  await machine.finish(play());
});

test('compact() meets the deadline of replaced values, although it rewrites their successors', async () => {
  const flushes = [2, 12, 2, 2].flatMap((count) => [
    ...(['plain', 'packed', 'keyed'] as const).map((stream) => ({
      do: 'append' as const,
      stream,
      batches: [{ count, bytes: 16, key: 0, skew: 0 }],
    })),
    { do: 'flush' as const },
  ]);
  const erased = { deletionDeadline: 1_800_000 };
  await playHistory(
    {
      by: 'compact',
      flushesLate: false,
      smallJobs: { targetBytes: 16_384 },
      streams: { plain: erased, packed: {}, keyed: erased },
      steps: [...flushes, { do: 'abort', steps: 1 }, { do: 'pass', time: 'to the next deadline' }],
    },
    { hasWal: true },
  );
});

for (const [what, names, skew] of [
  ['a year ahead, in several passes', ['keyed'], 365 * 86_400_000],
  ['a year ahead, in shared segments', ['plain', 'packed', 'keyed'], 365 * 86_400_000],
  ['minutes ahead, in shared segments', ['plain', 'packed', 'keyed'], 1_500_000],
] as const) {
  test(`compact() meets the deadline of replaced values whose timestamps are ${what}`, async () => {
    const steps = [0, 5, 10, 0, 5, 10].flatMap((key) => [
      ...names.map((stream) => ({ do: 'append' as const, stream, batches: [{ count: 5, bytes: 16, key, skew }] })),
      { do: 'flush' as const },
    ]);
    const streams = { plain: {}, packed: {}, keyed: { deletionDeadline: 1_800_000 } };
    await playHistory(
      { by: 'compact', flushesLate: false, smallJobs: { targetBytes: 16_384 }, streams, steps },
      { hasWal: true },
    );
  });
}
