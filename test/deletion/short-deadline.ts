/** A stream gets a deadline below the default grace and is deleted at once. Only background work erases it. */
import assert from 'node:assert/strict';
import type { Store, Stream } from '../../src/index.ts';
import { texts } from '../support/test-store.ts';
import { DAY } from './history.ts';
import { type Connect, Machine } from './machine.ts';

const DEADLINE = 30_000;
const OPTIONS = { wal: false, diskless: { slots: 2, slotBytes: 64 * 1024 } } as const;

type Act = (store: Store, doomed: Stream, other: Stream) => Promise<unknown>;

const trim: Act = (_, doomed) => doomed.trim(2);
const merge: Act = (store) => store.compact({ force: true });
const longDeadline: Act = (_, doomed) => doomed.configure({ deletionDeadline: DAY });
const shortDeadline: Act = (_, doomed) => doomed.configure({ deletionDeadline: DEADLINE });
const trimOther: Act = async (_, __, other) => {
  await other.configure({ deletionDeadline: DAY });
  await other.trim(1);
};

const CASES: Record<string, readonly Act[]> = {
  'was under a longer one': [longDeadline, trim, shortDeadline],
  'comes under a longer one afterwards': [trim, shortDeadline, trimOther],
  'has just been merged': [merge, trim, shortDeadline],
};

async function play(acts: readonly Act[], connect?: Connect): Promise<void> {
  const machine = new Machine(connect);
  try {
    const store = await machine.open(OPTIONS);
    const [doomed, other] = await machine.finish(Promise.all([store.stream('doomed'), store.stream('other')]));
    for (const value of ['first', 'last'])
      await machine.finish(Promise.all([doomed.append('secret'), other.append(value)]));
    for (const act of acts) await machine.finish(act(store, doomed, other));
    const stored = async (): Promise<string[]> =>
      [...(await store.objects()), ...(await store.objects({ state: 'deleting' }))].map(({ key }) => key);
    const old = await machine.finish(stored());
    await machine.finish(store.deleteStream('doomed'));
    for (let passed = 0; passed < DEADLINE; passed += 1_000) await machine.pass(1_000);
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
  ([name, acts]) => [
    `a deleted stream's short deadline holds for a segment that ${name}`,
    (connect) => play(acts, connect),
  ],
);
