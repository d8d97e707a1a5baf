/**
 * Stored offsets of a stream without a WAL: none is lost to an outage, and each refusal reaches whoever it is about.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { ManualClock } from '../../src/base/clock.ts';
import type { Coordinator, TrackedOffsets } from '../../src/coordinator/coordinator.ts';
import { type ErrorCode, MillraceError } from '../../src/index.ts';
import { SharedReferences } from '../../src/offsets/diskless/shared-references.ts';

/** A coordinator that fails per reference, and timers that run when told to. */
class Subject {
  readonly stored = new Map<string, number | undefined>();
  readonly failing = new Map<string, ErrorCode>();
  readonly timers: (() => void)[] = [];
  /** When offsets reach the coordinator, and when it answers what it has. */
  written: Promise<void> | undefined;
  answered: Promise<void> | undefined;
  readonly references: SharedReferences;

  constructor() {
    const storeOffsets = async (_streamId: number, offsets: ReadonlyMap<string, number | undefined>): Promise<void> => {
      // A batch is refused for the first of its references that is.
      for (const reference of offsets.keys()) {
        const code = this.failing.get(reference);
        if (code !== undefined && (code !== 'ERR_MILLRACE_UNAVAILABLE' || offsets.size === 1)) {
          throw new MillraceError(code, reference);
        }
      }
      await this.written;
      for (const [reference, offset] of offsets) this.stored.set(reference, offset);
    };
    const trackedOffsets = async (): Promise<TrackedOffsets> => {
      const offsets = new Map([...this.stored].filter((entry): entry is [string, number] => entry[1] !== undefined));
      await this.answered;
      return { offsets, firstOffset: 0, nextOffset: 10 };
    };
    this.references = new SharedReferences(1, {
      coordinator: { storeOffsets, trackedOffsets } as unknown as Coordinator,
      clock: new ManualClock(),
      maxInterval: 1_000,
      later: (_milliseconds, callback) => {
        this.timers.push(callback);
        return () => undefined;
      },
      addPendingId: () => undefined,
    });
  }
}

test('an offset that was stored is told, also while it is on its way to the coordinator', async () => {
  const subject = new Subject();
  const { references } = subject;
  let [written, answered] = [(): void => undefined, (): void => undefined];
  subject.written = new Promise((resolve) => (written = resolve));
  await references.store('a', 1, false);
  const writing = references.flush();
  await references.store('b', 2, false);
  assert.deepEqual([(await references.position('a')).offset, (await references.position('b')).offset], [1, 2]);
  // Written between the coordinator's look and its answer.
  subject.answered = new Promise((resolve) => (answered = resolve));
  const asked = references.tracked();
  written();
  await writing;
  await references.flush();
  answered();
  const expected = new Map([
    ['a', 1],
    ['b', 2],
  ]);
  assert.deepEqual(await asked, { offsets: expected, firstOffset: 0, nextOffset: 10 });
});

test('offsets that could not be written one by one are written at the next interval', async () => {
  const { references, failing, stored, timers } = new Subject();
  failing.set('refused', 'ERR_MILLRACE_TOO_MANY_REFERENCES').set('unlucky', 'ERR_MILLRACE_UNAVAILABLE');
  await references.store('refused', 1, false);
  await references.store('unlucky', 2, false);
  await references.store('lucky', 3, false);
  await assert.rejects(references.flush(), { code: 'ERR_MILLRACE_UNAVAILABLE' });
  assert.deepEqual([...stored], [['lucky', 3]]);
  failing.clear();
  timers.at(-1)?.();
  await references.flush().catch(() => undefined);
  assert.equal(stored.get('unlucky'), 2);
});

test('whoever waits for an offset to be durable hears that it was not written, whoever else hears of it', async () => {
  const { references, failing, stored } = new Subject();
  failing.set('a', 'ERR_MILLRACE_WRITE_FAILED');
  // The first write is the flush's, and takes the offsets of both others along.
  const outcomes = await Promise.allSettled([
    references.store('b', 0, true),
    references.flush(),
    references.store('a', 1, true),
    references.store('a', 2, true),
  ]);
  assert.deepEqual(
    outcomes.map(({ status }) => status),
    ['fulfilled', 'rejected', 'rejected', 'rejected'],
  );
  assert.deepEqual([...stored], [['b', 0]]);
});

test('whoever waits for an offset to be durable hears that it was forgotten', async () => {
  const { references, stored } = new Subject();
  const waiting = references.store('a', 1, true);
  references.discard();
  await assert.rejects(waiting, { code: 'ERR_MILLRACE_CLOSED' });
  assert.equal(stored.size, 0);
});

test('a refusal is told to those who store under the same reference, and to no others', async () => {
  const { references, failing, stored } = new Subject();
  failing.set('refused', 'ERR_MILLRACE_TOO_MANY_REFERENCES');
  await references.store('refused', 1, false);
  await references.store('other', 2, true);
  assert.equal(stored.get('other'), 2);
  await references.store('third', 3, true);
  await assert.rejects(references.store('refused', 4, false), { code: 'ERR_MILLRACE_TOO_MANY_REFERENCES' });
});

test('offsets of a stream that was deleted meanwhile keep no flush from going on', async () => {
  const { references, failing } = new Subject();
  failing.set('a', 'ERR_MILLRACE_STREAM_NOT_FOUND');
  await references.store('a', 1, false);
  await references.flush();
  await assert.rejects(references.store('a', 2, true), { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' });
});

test('a listing that is older than a finished write does not lower the count of consumers', async () => {
  const subject = new Subject();
  const { references } = subject;
  let answer = (): void => undefined;
  subject.answered = new Promise((resolve) => (answer = resolve));
  const listing = references.tracked();
  await references.store('a', 1, true);
  answer();
  await listing;
  assert.equal(references.stats().references, 1);
});

test('a batch is not committed while an earlier offset of its reference is on its way', async () => {
  const subject = new Subject();
  const { references } = subject;
  let written = (): void => undefined;
  subject.written = new Promise((resolve) => (written = resolve));
  const storing = references.store('a', 1, true);
  await setImmediate();
  const storedOnceReady = references
    .hold(new Map([['a', 2]]))
    .prepare()
    .then(() => subject.stored.get('a'));
  await setImmediate();
  written();
  assert.deepEqual(await Promise.all([storedOnceReady, storing]), [1, undefined]);
});

test('whoever waits for an offset behind a batch hears that it was forgotten', async () => {
  const { references, stored } = new Subject();
  const hold = references.hold(new Map([['a', 1]]));
  const storing = references.store('a', 2, true);
  references.discard();
  hold.end(false);
  await assert.rejects(storing, { code: 'ERR_MILLRACE_CLOSED' });
  assert.equal(stored.size, 0);
});

test('a checked offset is acknowledged only if it is stored, at whichever step the store stops', async () => {
  const outcomes = new Set<boolean>();
  for (let steps = 0; steps < 12; steps += 1) {
    const { references, stored } = new Subject();
    const storing = references.store('a', 1, true, Promise.resolve());
    for (let step = 0; step < steps; step += 1) await Promise.resolve();
    references.discard();
    const [{ status }] = await Promise.allSettled([storing]);
    assert.equal(status === 'fulfilled', stored.has('a'), `after ${steps} steps`);
    outcomes.add(stored.has('a'));
  }
  assert.equal(outcomes.size, 2, 'some were forgotten, and some stored');
});
