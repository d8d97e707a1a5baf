import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { CompressionPolicy } from '../../src/wal/compression-policy.ts';

const BACKLOG = MIB;
const reused = (): number => 1;
const repeated = (): number => 0;

/** Writes at `speed` MB/s. */
function write(
  policy: CompressionPolicy,
  count: number,
  { speed = 300, bytes = MIB, isCompressed = false } = {},
): CompressionPolicy {
  const rawBytes = isCompressed ? 3 * bytes : bytes;
  for (let index = 0; index < count; index += 1)
    policy.wrote({ bytes, rawBytes, isCompressed, busy: bytes / speed / 1_000 });
  return policy;
}

function compressing(): CompressionPolicy {
  const policy = write(new CompressionPolicy(), 16);
  policy.begin();
  return policy;
}

suite('automatic WAL compression', () => {
  test('begins under a backlog on a slow disk, which must be slower if the flush compresses again', () => {
    const begins = (share: () => number, waiting = BACKLOG): boolean[] =>
      [100, 300, 3_000].map((speed) => write(new CompressionPolicy(), 16, { speed }).wouldBegin(waiting, share));
    assert.deepEqual(begins(reused), [true, true, false]);
    assert.deepEqual(begins(repeated), [true, false, false]);
    assert.deepEqual(begins(reused, 700 * KIB), [false, false, false]);
  });

  test('takes neither a short burst, small writes nor a stall for a slow disk', () => {
    const policies = [
      write(new CompressionPolicy(), 15),
      write(new CompressionPolicy(), 1_000, { bytes: 64 * KIB }),
      write(write(new CompressionPolicy(), 16, { speed: 3_000 }), 12, { speed: 10 }),
    ];
    for (const policy of policies) assert.equal(policy.wouldBegin(BACKLOG, reused), false);
    const busy = write(new CompressionPolicy(), 16);
    assert.equal(write(busy, 124, { speed: 100 }).wouldBegin(BACKLOG, repeated), false);
    assert.equal(write(busy, 4, { speed: 100 }).wouldBegin(BACKLOG, repeated), true);
  });

  test('walks the waiting frames once in a sample', (t) => {
    const [policy, share] = [write(new CompressionPolicy(), 15), t.mock.fn(repeated)];
    for (let index = 0; index < 8; index += 1) write(policy, 1).wouldBegin(BACKLOG, share);
    assert.equal(share.mock.callCount(), 2);
  });

  test('lasts until the disk is fast, the streams interleave, or the queue stays shallow', () => {
    const after = (speed: number): CompressionPolicy => write(compressing(), 2_000, { speed, isCompressed: true });
    assert.equal(after(300).ends(BACKLOG, reused), false);
    assert.equal(after(3_000).ends(BACKLOG, reused), true);
    assert.equal(after(300).ends(BACKLOG, repeated), true);
    const policy = compressing();
    const queue = [KIB, KIB, BACKLOG, ...new Array<number>(8).fill(KIB)];
    assert.equal(
      queue.findIndex((waiting) => policy.ends(waiting, reused)),
      10,
    );
  });

  test('pauses for a GiB after data that does not shrink', () => {
    const policy = compressing();
    assert.equal(write(policy, 3).ends(BACKLOG, reused), false);
    assert.equal(write(policy, 1).ends(BACKLOG, reused), true);
    assert.equal(write(policy, 1_023).wouldBegin(BACKLOG, reused), false);
    assert.equal(write(policy, 1).wouldBegin(BACKLOG, reused), true);
  });
});
