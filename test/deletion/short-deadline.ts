/** A stream gets a short deadline and is deleted at once. Only background work erases it. */
import assert from 'node:assert/strict';
import type { CompactionOptions } from '../../src/compaction/common/settings.ts';
import { SHORT_DEADLINE } from '../../src/coordinator/object-deadline.ts';
import type { Store, Stream } from '../../src/index.ts';
import { texts } from '../support/test-store.ts';
import { DAY } from './history.ts';
import { type Connect, Machine } from './machine.ts';

/** Below the default grace. */
const DEADLINE = 30_000;
/** Too long to lower the date of a segment. */
const HIDDEN_DEADLINE = SHORT_DEADLINE + 30_000;
const OPTIONS = { wal: false, diskless: { slots: 2, slotBytes: 64 * 1024 } } as const;

type Act = (store: Store, doomed: Stream, other: Stream) => Promise<unknown>;

const trim: Act = (_, doomed) => doomed.trim(2);
const merge: Act = (store) => store.compact({ force: true });
const longDeadline: Act = (_, doomed) => doomed.configure({ deletionDeadline: DAY });
const shortDeadline: Act = (_, doomed) => doomed.configure({ deletionDeadline: DEADLINE });
const hiddenDeadline: Act = (_, doomed) => doomed.configure({ deletionDeadline: HIDDEN_DEADLINE });
const trimOther: Act = async (_, __, other) => {
  await other.configure({ deletionDeadline: DAY });
  await other.trim(1);
};

interface Case {
  readonly acts: readonly Act[];
  readonly deadline?: number;
  readonly compaction?: CompactionOptions;
}

const HIDDEN: Case = { acts: [merge, longDeadline, trim, hiddenDeadline], deadline: HIDDEN_DEADLINE };
const CASES: Record<string, Case> = {
  'was under a longer one': { acts: [longDeadline, trim, shortDeadline] },
  'comes under a longer one afterwards': { acts: [trim, shortDeadline, trimOther] },
  'has just been merged': { acts: [merge, trim, shortDeadline] },
  'has just been merged and keeps a later date': HIDDEN,
  'has just been merged and keeps a later date, with a large margin': {
    ...HIDDEN,
    compaction: { deadlineMargin: DAY / 4 },
  },
};

async function play({ acts, deadline = DEADLINE, compaction = {} }: Case, connect?: Connect): Promise<void> {
  const machine = new Machine(connect);
  try {
    const store = await machine.open({ ...OPTIONS, compaction });
    const [doomed, other] = await machine.finish(Promise.all([store.stream('doomed'), store.stream('other')]));
    for (const value of ['first', 'last'])
      await machine.finish(Promise.all([doomed.append('secret'), other.append(value)]));
    for (const act of acts) await machine.finish(act(store, doomed, other));
    const stored = async (): Promise<string[]> =>
      [...(await store.objects()), ...(await store.objects({ state: 'deleting' }))].map(({ key }) => key);
    const old = await machine.finish(stored());
    await machine.finish(store.deleteStream('doomed'));
    for (let step = 0; step < 30; step += 1) await machine.pass(deadline / 30);
    const left = (await machine.finish(stored())).filter((key) => old.includes(key));
    assert.deepEqual(left, []);
    assert.equal((await machine.finish(texts(other.read()))).at(-1), 'last');
    await machine.finish(store.close());
  } finally {
    machine.kill();
  }
}

/** The tests, by name. Each needs a store of its own. */
export const SHORT_DEADLINE_TESTS: [string, (connect?: Connect) => Promise<void>][] = Object.entries(CASES).map(
  ([name, given]) => [
    `a deleted stream's short deadline holds for a segment that ${name}`,
    (connect) => play(given, connect),
  ],
);
