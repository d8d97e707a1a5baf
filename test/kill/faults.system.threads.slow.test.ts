/** Operations that fail in processes at work; `npm run test:kill -- --faults` fails one after the other. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { whyNoShim } from '../support/fault-shim.ts';
import { anyFault, checkStopped, failOperation, FAULT_KINDS, FAULT_WORKLOADS, ruleOf } from './fault-campaign.ts';
import { shortOrLong } from '../support/length.ts';
import { SEED } from '../support/seed.ts';

test('late operations fail as often as early ones, of every kind that there is', () => {
  const random = new SeededRandom(1);
  const counts = { write: 300, sync: 40, truncate: 1 };
  const rules = Array.from({ length: 3_000 }, () => anyFault(random, counts));
  assert.deepEqual(new Set(rules.map(({ operation }) => operation)), new Set(Object.keys(counts)));
  const writes = rules.flatMap(({ operation, first }) => (operation === 'write' ? [first ?? 0] : []));
  assert.ok(writes.every((first) => first >= 1 && first <= counts.write));
  const late = writes.filter((first) => first > counts.write / 2).length / writes.length;
  assert.ok(late > 0.45 && late < 0.55, `${late}`);
});

test('a store whose log fails has to refuse appends, whoever is the first to hear of it', () => {
  const calls: Parameters<typeof checkStopped>[1] = [{ operation: 'write', path: '/wal/0/1.wal', outcome: 'EIO' }];
  const survival = {
    type: 'survived',
    errors: [],
    merge: 'merged',
    read: 'read',
    close: 'closed',
    compressedBlocks: 0,
    descriptors: 0,
  } as const;
  checkStopped({ ...survival, append: 'ERR_MILLRACE_WRITE_FAILED' }, calls);
  checkStopped({ ...survival, append: 'ERR_MILLRACE_DISK_FULL' }, calls);
  for (const append of ['appended', 'ERR_MILLRACE_CLOSED']) {
    assert.throws(() => checkStopped({ ...survival, append }, calls));
  }
});

const skip = whyNoShim() ?? false;

test('a process whose disk fails stops, keeps reading, and leaves all that it was told', { skip }, async () => {
  const random = new SeededRandom(SEED);
  // Only the recovery of a torn manifest truncates a file.
  const all = FAULT_KINDS.filter(({ operation }) => operation !== 'truncate');
  const oneForEachOperation = all.filter((kind) => kind === all.find(({ operation }) => operation === kind.operation));
  const kinds = shortOrLong(oneForEachOperation, all);
  let compressed = 0;
  for (const [index, kind] of kinds.entries()) {
    // After the store's creation, each step of which the test `store/writer/fail-stop` fails.
    const first = { write: 40, sync: 25, open: 20, rename: 8 }[kind.operation as string] ?? 4;
    const rule = ruleOf(kind, first + random.below(first), random.below(2) === 0);
    const workload = FAULT_WORKLOADS[index % FAULT_WORKLOADS.length]!;
    const { failed, compressedBlocks } = await failOperation(workload, rule, random.uint32());
    assert.ok(failed !== undefined, `${workload} never reached ${JSON.stringify(rule)}`);
    compressed += compressedBlocks;
  }
  assert.ok(compressed > 0, 'some processes wrote compressed blocks');
});
