/** The rule for sealing, applied to a ring whose flushes the test commits, in simulated time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { ackDelay, type LaneState, type SealPolicy, sealReason } from '../../src/append/seal-rule.ts';
import { Sealer } from '../../src/append/sealer.ts';
import type { FlushReason } from '../../src/index.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { allocateRing } from '../../src/ring/geometry.ts';
import { RingProducer, type SealedSlot } from '../../src/ring/producer.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';

const GEOMETRY = { slots: 4, slotBytes: 32 * MIB };
const RING = allocateRing(GEOMETRY);
const AUTO: SealPolicy = { interval: 'auto', isSizeAuto: true };
const RECORD_BYTES = 60 * KIB;

class Rig {
  readonly time = new SimulatedTime();
  readonly producer: RingProducer;
  readonly sealer: Sealer;
  readonly seals: { reason: FlushReason; bytes: number; behind: number }[] = [];
  readonly pending: number[] = [];
  streams = 1;

  constructor(policy: SealPolicy, budget = 0, recovered: SealedSlot[] = [], first = 0) {
    const identity = { lane: 0, storeId: new Uint8Array(16) };
    const start = { slotSequence: first, blockSequence: 0 };
    this.pending.push(...recovered.map(({ slotSequence }) => slotSequence));
    const doorbell = { ring: () => undefined };
    this.producer = new RingProducer(RING, GEOMETRY, identity, start, -1, doorbell, {
      closing: () => undefined,
      closed: () => undefined,
      sealed: ({ slotSequence, endPosition }, reason) => {
        this.seals.push({ reason, bytes: endPosition, behind: this.pending.length });
        this.pending.push(slotSequence);
        this.sealer.sealed(slotSequence, reason);
      },
    });
    this.producer.words.publishBudgetLimit(budget);
    const counts = { streamsIn: () => this.streams, streamsAtMostIn: () => this.streams };
    const options = { policy, recovered, role: 'store', clock: this.time, timers: this.time } as const;
    this.sealer = new Sealer(this.producer, counts, options, {});
  }

  /** Returns how many of the records found room. */
  tick(records: number): number {
    let placed = 0;
    for (let at; placed < records && (at = this.producer.reserve(RECORD_BYTES)) >= 0; placed += 1)
      this.producer.advance(at + RECORD_BYTES);
    this.sealer.placedSingle();
    this.sealer.check();
    this.sealer.startAge();
    return placed;
  }

  commit(): void {
    const slotSequence = this.pending.shift();
    if (slotSequence === undefined) return;
    this.producer.release(slotSequence);
    this.sealer.released(slotSequence);
  }
}

const policies = fc.constantFrom(AUTO, { ...AUTO, isSizeAuto: false }, { interval: 250, isSizeAuto: false });
const LOCAL: SealPolicy = { ...AUTO, hasSlotToSpare: true };
const budgets = fc.constantFrom(0, MIB, 4 * MIB, 16 * MIB);
const steps = fc.array(
  fc.record({
    records: fc.oneof(fc.nat(3), fc.nat(700)),
    streams: fc.constantFrom(1, 500, 5_000),
    pause: fc.constantFrom(0, 100, 11_000, 300_000),
    asked: fc.constantFrom(undefined, undefined, 'deadline', 'retention', 'offsets'),
    commits: fc.constantFrom(0, 0, 0, 1, 4),
  }),
  { maxLength: 40, size: 'max' },
);

test('under any load and budget, an outage finds one short slot at most, and nothing that is due is forgotten', async () => {
  const reasons = new Set<FlushReason>();
  await fc.assert(
    fc.property(policies, budgets, steps, (policy, budget, history) => {
      const rig = new Rig(policy, budget);
      let due = -1;
      for (const { records, streams, pause, asked, commits } of history) {
        rig.streams = streams;
        if (rig.tick(records) < records) assert.equal(rig.pending.length, GEOMETRY.slots);
        const { slotSequence, slotUsedBytes } = rig.producer;
        const isOld = pause >= (policy.interval === 'auto' ? 300_000 : policy.interval);
        if (slotUsedBytes > 0 && (asked || isOld)) due = slotSequence;
        assert.ok(ackDelay(rig.sealer) <= (rig.pending.length === 1 ? 1_000 : 0));
        if (asked) rig.sealer.ask(asked);
        rig.time.advance(pause);
        for (let count = 0; count < commits; count += 1) rig.commit();
        assert.ok(rig.producer.slotSequence > due || rig.pending.length > 0, 'what is due waits only for a flush');
        const share = Math.max(budget || Infinity, streams * KIB);
        assert.ok(rig.producer.slotUsedBytes < share || rig.pending.length > 0, 'and so does a slot beyond its share');
      }
      for (const { reason, bytes, behind } of rig.seals) {
        assert.ok(behind === 0 || bytes > GEOMETRY.slotBytes - 2 * RECORD_BYTES, `${reason} wasted a slot`);
        reasons.add(reason);
      }
    }),
  );
  assert.deepEqual([...reasons].sort(), ['age', 'budget', 'deadline', 'full', 'offsets', 'retention', 'size']);
});

test('a local store seals every slot for its size behind a flush, but none under a budget', () => {
  const seals = (policy: SealPolicy, budget = 0): string[] => {
    const rig = new Rig(policy, budget);
    while (rig.tick(10) === 10);
    return rig.seals.map(({ reason }) => reason);
  };
  assert.deepEqual(seals(LOCAL), ['size', 'size', 'size', 'size']);
  for (const others of [seals(AUTO), seals(LOCAL, 16 * MIB)])
    assert.deepEqual(others, ['size', 'full', 'full', 'full']);
  assert.deepEqual(seals({ ...LOCAL, isSizeAuto: false }), ['full', 'full', 'full', 'full']);
});

test('a budget neither seals nor delays a slot with less than 1 KiB for each stream', () => {
  const outcome = (mib: number): unknown[] => {
    const slot = { budgetBytes: 8 * MIB, bytes: mib * MIB, streams: 20 * KIB };
    return [sealReason(state(slot)), ackDelay(state({ ...slot, pendingFlushes: 1 }))];
  };
  assert.deepEqual([19.9, 20, 22].map(outcome), [
    [undefined, 0],
    ['budget', 0],
    ['budget', 500],
  ]);
});

test('however many streams it has, a slot is sealed at four times its share of the budget', () => {
  const reason = (mib: number): unknown => sealReason(state({ budgetBytes: MIB, bytes: mib * MIB, streams: 30_000 }));
  assert.deepEqual([3.9, 4].map(reason), [undefined, 'budget']);
});

test('a burst finds the whole ring, whatever the budget', async () => {
  await fc.assert(
    fc.property(policies, budgets, (policy, budget) => new Rig(policy, budget).tick(3_000) * RECORD_BYTES > 127 * MIB),
  );
});

test('while flushes keep pace, no slot outgrows its size or its budget by more than a tick', async () => {
  await fc.assert(
    fc.property(
      budgets,
      fc.integer({ min: 5, max: 50 }),
      fc.integer({ min: 1, max: 900 }),
      (budget, records, streams) => {
        const rig = new Rig(AUTO, budget);
        rig.streams = streams;
        while (rig.seals.length < 5) {
          rig.tick(records);
          rig.commit();
        }
        const size = Math.min(Math.max(budget || Infinity, streams * KIB), Math.max(8 * MIB, streams * 32 * KIB));
        for (const { bytes } of rig.seals) assert.ok(bytes >= size && bytes <= size + records * 64 * KIB);
      },
    ),
  );
});

test('the automatic interval is 10 s for each 1,000 streams, up to five minutes, and counts streams that join', () => {
  const secondsFor = (streamsAt: (second: number) => number): number => {
    const rig = new Rig(AUTO);
    rig.tick(1);
    let second = 0;
    for (; rig.seals.length === 0; second += 1) {
      rig.streams = streamsAt(second);
      rig.time.advance(1_000);
    }
    return second;
  };
  assert.deepEqual(
    [1, 1_000, 4_000, 30_000, 50_000].map((streams) => secondsFor(() => streams)),
    [10, 10, 40, 300, 300],
  );
  assert.equal(
    secondsFor((second) => Math.min(6_000, second * 200)),
    60,
  );
});

test('a slot that grew old behind a flush stays due when more streams join it', () => {
  const rig = new Rig(AUTO);
  for (let count = 0; count < 2; count += 1) {
    rig.tick(1);
    rig.time.advance(10_000);
  }
  rig.streams = 5_000;
  rig.commit();
  assert.deepEqual(
    rig.seals.map(({ reason }) => reason),
    ['age', 'age'],
  );
});

test('a recovered slot is waited for, but not a torn one that recovery has skipped', () => {
  const rig = new Rig(AUTO, 0, [{ slotSequence: 0, endPosition: 8 * KIB, lastBlock: 0 }], 2);
  rig.tick(1);
  rig.time.advance(10_000);
  assert.deepEqual(rig.pending, [0]);
  rig.commit();
  assert.deepEqual(rig.pending, [2]);
});

function state({ streams = 1, ...given }: Partial<LaneState>): LaneState {
  const slot = { isEmpty: false, bytes: 8 * KIB, budgetBytes: Infinity, age: -1, sinceSeal: 0, asked: undefined };
  const heap = { streams, streamsAtMost: streams, newStreams: 0, heapBytes: 128 * MIB, spareHeapBytes: 100 * MIB };
  return {
    policy: AUTO,
    hasWal: true,
    hasSingle: true,
    lastFlushTime: 0,
    pendingFlushes: 0,
    ...slot,
    ...heap,
    ...given,
  };
}

test('behind a flush, only a call or a lack of room in the heap seals, unless there is no WAL', () => {
  for (const [given, alone, behind] of [
    [{ asked: 'requested' }, 'requested', 'requested'],
    [{ streams: 20_000 }],
    [{ streams: 20_000, spareHeapBytes: 30 * MIB }, 'streams', 'streams'],
    [{ streams: 1_000, spareHeapBytes: 0 }],
    [{ streams: 1_100, spareHeapBytes: 0 }, 'streams', 'streams'],
    [{ streams: 4_096, newStreams: 2_048 }, 'newStreams'],
    [{ streams: 4_097, newStreams: 2_048 }],
    [{ budgetBytes: KIB }, 'budget'],
    [{ budgetBytes: KIB, hasWal: false }, 'budget', 'budget'],
    [{ age: 10_000 }, 'age'],
    [{ age: 10_000, hasWal: false }, 'age', 'age'],
  ] as const) {
    assert.deepEqual(
      [0, 1].map((pendingFlushes) => sealReason(state({ ...given, pendingFlushes }))),
      [alone, behind],
    );
  }
});

test('beyond the budget, single appends keep to 4 MiB a second, and wait a second at most', () => {
  const delay = (mib: number, sinceSeal: number): number =>
    ackDelay(state({ pendingFlushes: 1, budgetBytes: 4 * MIB, bytes: mib * MIB, sinceSeal }));
  assert.deepEqual([delay(4, 0), delay(6, 0), delay(6, 400), delay(6, 600), delay(30, 0)], [0, 500, 100, 0, 1_000]);
});

test('single appends that outrun a slow bucket for an hour do not fill a slot', () => {
  const rig = new Rig(AUTO, 8 * MIB);
  const bytesPerMillisecond = (6 * MIB) / 1_000;
  for (let elapsed = 0; elapsed < 3_600_000;) {
    rig.tick(8);
    const flushLeft = (rig.seals.at(-1)?.bytes ?? 0) / bytesPerMillisecond - rig.sealer.sinceSeal;
    const wait = Math.max(1, Math.ceil(Math.min(ackDelay(rig.sealer), flushLeft)));
    rig.time.advance(wait);
    elapsed += wait;
    if (wait >= flushLeft) rig.commit();
  }
  const largest = Math.max(...rig.seals.map(({ bytes }) => bytes / MIB));
  assert.ok(largest < 16, String(largest));
});

test('when an outage begins, single appends are held only for as long as the last flush took', () => {
  const delay = (lastFlushTime: number, sinceSeal: number): number =>
    ackDelay(state({ pendingFlushes: 1, budgetBytes: 4 * MIB, bytes: 4.5 * MIB, lastFlushTime, sinceSeal }));
  assert.deepEqual([delay(100, 0), delay(100, 225), delay(3_000, 225), delay(60_000, 5_000)], [225, 0, 1_000, 0]);
});

test('a delay ends with its flush, also if the share has grown meanwhile', async () => {
  const rig = new Rig(AUTO, MIB);
  for (let count = 0; count < 2; count += 1) rig.tick(30);
  const delay = rig.sealer.delay()!;
  rig.producer.words.publishBudgetLimit(4 * MIB);
  rig.commit();
  assert.equal(await Promise.race([delay, Promise.resolve('waits')]), undefined);
});
