import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { keptStreams, RECENT_STREAMS, StreamRegistry } from '../../src/store/stream-registry.ts';

interface Open {
  readonly name: string;
  readonly streamId: number;
}

/** A registry of so many streams, with a collector that the test drives. */
class Subject {
  readonly released: number[] = [];
  readonly registry: StreamRegistry<Open>;
  readonly #collectors = new Map<number, () => () => void>();

  constructor(count: number, kept = RECENT_STREAMS) {
    this.registry = new StreamRegistry<Open>(
      kept,
      (streamId) => this.released.push(streamId),
      (collected) => (open, token) => {
        let target: Open | undefined = open;
        const weak = { deref: () => target };
        this.#collectors.set(open.streamId, () => {
          target = undefined;
          return () => collected(token);
        });
        return weak;
      },
    );
    for (let streamId = 1; streamId <= count; streamId += 1) this.registry.add({ name: `s${streamId}`, streamId });
  }

  /** Clears the weak reference, and returns what reports that. */
  collect(streamId: number): () => void {
    return (this.#collectors.get(streamId) ?? assert.fail('still kept'))();
  }
}

test('a collected stream is released once, and the others are still found', () => {
  const subject = new Subject(RECENT_STREAMS + 2);
  const { registry } = subject;
  subject.collect(1)();
  assert.equal(registry.use('s1'), undefined);
  assert.equal(registry.find(1), undefined);
  assert.deepEqual(registry.use('s2'), { name: 's2', streamId: 2 });
  assert.deepEqual([subject.released, registry.size], [[1], RECENT_STREAMS + 1]);
});

test('a late report does not release the stream that was opened again meanwhile', () => {
  const subject = new Subject(RECENT_STREAMS + 1);
  const { registry } = subject;
  const report = subject.collect(1);
  assert.equal(registry.use('s1'), undefined);
  assert.deepEqual(subject.released, [1]);
  const again = { name: 's1', streamId: 1 };
  registry.add(again);
  report();
  assert.equal(registry.use('s1'), again);
  assert.deepEqual(subject.released, [1]);
});

test('the report of a deleted stream does not release its successor of the same name', () => {
  const subject = new Subject(2, 1);
  const { registry } = subject;
  registry.remove({ name: 's1', streamId: 1 });
  const successor = { name: 's1', streamId: 3 };
  registry.add(successor);
  subject.collect(1)();
  assert.equal(registry.use('s1'), successor);
  assert.equal(registry.find(1), undefined);
  assert.deepEqual(subject.released, []);
});

test('pages of ids are bounded, include the recently used streams, and go round all', () => {
  const { registry } = new Subject(RECENT_STREAMS + 1_000);
  registry.use('s777');
  const seen = new Set<number>();
  for (let round = 0; round < 50; round += 1) {
    const ids = registry.nextIds(100);
    assert.ok(ids.length <= RECENT_STREAMS + 100 && ids.includes(777));
    for (const id of ids) seen.add(id);
  }
  assert.equal(seen.size, registry.size);
  assert.deepEqual(new Subject(0).registry.nextIds(100), []);
});

test('a stream whose id is given out again is not mistaken for the new one', () => {
  const { registry } = new Subject(1);
  const other = { name: 'other', streamId: 1 };
  registry.add(other);
  assert.deepEqual([registry.use('s1'), registry.use('other'), registry.size], [undefined, other, 1]);
});

test('streams that are collected together are released over several turns of the event loop', async () => {
  const count = 20_000;
  const subject = new Subject(RECENT_STREAMS + count);
  for (let streamId = 1; streamId <= count; streamId += 1) subject.collect(streamId)();
  assert.ok(subject.released.length < count / 2);
  assert.equal(subject.registry.use(`s${count}`), undefined);
  subject.registry.add({ name: `s${count}`, streamId: count });
  for (let turn = 0; turn < 40; turn += 1) await setImmediate();
  assert.deepEqual([subject.released.length, subject.registry.size], [count, RECENT_STREAMS + 1]);
});

test('a larger heap keeps more streams open, but periodic work looks at no more of them', () => {
  assert.deepEqual(
    [16, 256, 2_048, 65_536].map((mebibytes) => keptStreams(mebibytes * 2 ** 20)),
    [1_024, 4_096, 32_768, 32_768],
  );
  for (const count of [2_000, 20_000]) {
    const subject = new Subject(count, 32_768);
    const { registry } = subject;
    assert.throws(() => subject.collect(1), /still kept/);
    assert.equal(registry.use('s1')?.streamId, 1);
    assert.deepEqual([[...registry.recent()].length, registry.nextIds(0).length], [RECENT_STREAMS, RECENT_STREAMS]);
  }
});
