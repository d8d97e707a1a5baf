/**
 * Random callers on a full ring: they reuse one buffer, append from getters and subscribers, mix sizes, and retry what
 * is refused. The stream must hold exactly what was acknowledged, at the acknowledged offsets.
 */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { attachProducer, isMillraceError, type RecordInput, type Stream } from '../../src/index.ts';
import { shortOrLong } from '../support/length.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { collect, SMALL_WAL, StoreFolder } from '../support/test-store.ts';

const CHANNELS = ['millrace:append', 'millrace:flush'];
const SIZES = [8, 9, 250, 3_001, 20_000, 45_002];
const size = fc.constantFrom(...SIZES);
const step = fc.record({
  does: fc.constantFrom(
    'append',
    'many',
    'getters',
    'throwing',
    'publish',
    'publish',
    'publishMany',
    'retry',
    'pause',
    'disturb',
  ),
  sizes: fc.array(size, { minLength: 1, maxLength: 5 }),
  keyed: fc.boolean(),
});
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;
type Target = Pick<Stream, 'append' | 'appendMany' | 'publisher'>;

/** A record is its label, repeated up to its size; the key and timestamp of a keyed one follow from the label. */
interface Planned {
  readonly label: number;
  readonly bytes: number;
  readonly keyed: boolean;
}

class Caller {
  readonly acknowledged = new Map<number, Planned>();
  /** By publishing id. */
  readonly published: Planned[] = [];
  readonly errors = new Set<string>();
  readonly #target: Target;
  readonly #value = Buffer.alloc(Math.max(...SIZES));
  readonly #key = Buffer.alloc(8);
  readonly #calls: Promise<unknown>[] = [];
  readonly #refused = new Set<number>();
  #labels = 0;

  constructor(target: Target) {
    this.#target = target;
  }

  take({ does, sizes, keyed }: Step): void {
    const plans = sizes.map((bytes) => ({ label: this.#labels++, bytes, keyed }));
    if (does === 'append') for (const plan of plans) this.#append(plan);
    else if (does === 'publish') for (const plan of plans) this.#publish(this.published.push(plan) - 1);
    else if (does === 'publishMany') this.#publishMany(plans);
    else if (does === 'retry')
      for (const id of keyed ? this.#takeRefused().reverse() : this.#takeRefused()) this.#publish(id);
    else if (does === 'many') this.#appendMany(plans);
    else if (does === 'getters') this.#track(plans, this.#target.appendMany(plans.map((plan) => this.#lazy(plan))));
    else if (does === 'throwing') {
      const broken = new Proxy({ value: '' }, { get: () => assert.fail('unreadable') });
      const call = this.#target.appendMany([...plans.map((plan) => this.#lazy(plan)), broken]);
      this.#calls.push(assert.rejects(call, /unreadable/));
    }
  }

  note(): void {
    this.#append({ label: this.#labels++, bytes: 8, keyed: false });
  }

  /** Retries until every published record is acknowledged. */
  async finish(): Promise<void> {
    while (this.#calls.length > 0 || this.#refused.size > 0) {
      await Promise.all(this.#calls.splice(0));
      for (const id of this.#takeRefused()) this.#publish(id);
    }
  }

  #takeRefused(): number[] {
    const ids = [...this.#refused].sort((left, right) => left - right);
    this.#refused.clear();
    return ids;
  }

  #fill({ label, bytes }: Planned): Buffer {
    return this.#value.subarray(0, bytes).fill(textOf(label));
  }

  #options({ label, keyed }: Planned) {
    return keyed ? { key: this.#key.fill(textOf(label)), timestamp: label } : {};
  }

  #append(plan: Planned): void {
    this.#track([plan], this.#target.append(this.#fill(plan), this.#options(plan)));
  }

  #appendMany(plans: Planned[]): void {
    const buffers = plans.map((plan) => Buffer.from(this.#fill(plan)));
    const records = plans.map(({ label, keyed }, index) => {
      const value = label % 2 === 0 ? buffers[index]! : String(buffers[index]);
      return keyed ? { value, key: textOf(label), timestamp: label } : value;
    });
    this.#track(plans, this.#target.appendMany(records));
    for (const buffer of buffers) buffer.fill('?');
    for (const record of records.splice(0)) if (typeof record === 'object' && 'key' in record) record.key = '?';
  }

  #lazy(plan: Planned): RecordInput {
    const value = () => {
      this.note();
      return this.#fill(plan);
    };
    const fields = plan.keyed ? { key: textOf(plan.label), timestamp: plan.label } : {};
    return Object.defineProperty({ ...fields, value: '' }, 'value', { get: value });
  }

  #publish(id: number): void {
    const plan = this.published[id]!;
    const call = this.#target.publisher('p').append(id, this.#fill(plan), this.#options(plan));
    const offset = call.then((answer) => {
      assert.equal(answer.duplicate, false, `id ${id} was never acknowledged before`);
      return answer.offset!;
    });
    this.#track([plan], offset, () => this.#refused.add(id));
  }

  #publishMany(plans: Planned[]): void {
    const ids = plans.map((plan) => this.published.push(plan) - 1);
    const records = plans.map((plan, index) => ({
      publishingId: ids[index]!,
      value: Buffer.from(this.#fill(plan)),
      ...(plan.keyed ? { key: textOf(plan.label), timestamp: plan.label } : {}),
    }));
    const call = this.#target.publisher('p').appendMany(records);
    for (const { value } of records) value.fill('?');
    for (const [index, plan] of plans.entries()) {
      const offset = call.then((answers) => answers[index]!.offset!);
      this.#track([plan], offset, () => this.#refused.add(ids[index]!));
    }
  }

  #track(plans: Planned[], call: Promise<number>, refused?: () => void): void {
    const tracked = call.then(
      (first) => {
        for (const [index, plan] of plans.entries()) {
          assert.ok(!this.acknowledged.has(first + index), 'an offset is acknowledged once');
          this.acknowledged.set(first + index, plan);
        }
      },
      (error: unknown) => {
        if (!isMillraceError(error) || !error.retryable) throw error;
        this.errors.add(error.code);
        refused?.();
      },
    );
    tracked.catch(() => undefined);
    this.#calls.push(tracked);
  }
}

function textOf(label: number): string {
  return String(label).padStart(8, '.');
}

async function check(stream: Stream, caller: Caller): Promise<void> {
  const records = await collect(stream.read());
  assert.equal(records.length, caller.acknowledged.size, 'a refused call stores nothing');
  for (const { offset, key, value, timestamp } of records) {
    const { label, bytes, keyed } = caller.acknowledged.get(offset)!;
    assert.ok(value?.equals(Buffer.alloc(bytes, textOf(label))), `the value at offset ${offset}`);
    assert.equal(key?.toString(), keyed ? textOf(label) : undefined);
    if (keyed) assert.equal(timestamp, label);
  }
  const inOrder = records.map(({ offset }) => caller.acknowledged.get(offset)!);
  assert.deepEqual(
    inOrder.filter((plan) => caller.published.includes(plan)),
    caller.published,
  );
}

/** Returns the codes of the refusals that the caller met. */
async function runHistory(t: TestContext, mode: string, steps: Step[]): Promise<Set<string>> {
  const folder = new StoreFolder(t);
  const shared = mode === 'shared store' ? await sharedStores() : undefined;
  const options = shared?.options ?? { wal: { ...SMALL_WAL, maxQueuedBytes: 100_000 } };
  const store = await folder.open(options);
  const attach = async () => attachProducer(await store.producer({ slots: 2, slotBytes: SMALL_WAL.slotBytes }));
  const producer = mode === 'producer' ? await attach() : undefined;
  const caller = new Caller(await (producer ?? store).stream('s'));
  let notes = 20;
  const subscriber = () => notes-- > 0 && caller.note();
  for (const name of CHANNELS) subscribe(name, subscriber);
  try {
    shared?.service.setRates({ unavailable: 1 });
    caller.take({ does: 'publish', sizes: [8], keyed: false });
    await nextTurn();
    shared?.service.setRates({});
    for (const action of steps) {
      if (action.does === 'pause') await (action.keyed ? caller.finish() : nextTurn());
      else if (action.does === 'disturb' && mode === 'store') {
        await caller.finish();
        await using holder = await attach();
        await holder.stream('s');
        caller.take({ ...action, does: 'publish' });
      } else caller.take(action);
    }
  } finally {
    for (const name of CHANNELS) unsubscribe(name, subscriber);
  }
  await caller.finish();
  await producer?.close();
  await store.close();
  await using reopened = await folder.open(options);
  await check(await reopened.stream('s'), caller);
  return caller.errors;
}

const OVERLOAD: Step[] = [
  { does: 'disturb', sizes: [8], keyed: false },
  { does: 'pause', sizes: [], keyed: true },
  ...Array.from({ length: 3 }, (): Step => ({ does: 'publish', sizes: [45_002, 8, 45_002, 8], keyed: true })),
];

for (const [mode, codes] of [
  ['store', ['ERR_MILLRACE_QUEUE_FULL', 'ERR_MILLRACE_STREAM_HELD']],
  ['producer', ['ERR_MILLRACE_QUEUE_FULL']],
  ['shared store', ['ERR_MILLRACE_QUEUE_FULL', 'ERR_MILLRACE_UNAVAILABLE']],
] as const) {
  test(`a ${mode} keeps what it acknowledged to callers that re-enter, reuse and retry`, async (t) => {
    const met = new Set<string>();
    const property = fc.property(fc.array(step, { minLength: 20, maxLength: 30 }), async (steps) => {
      for (const code of await runHistory(t, mode, steps)) met.add(code);
    });
    await fc.assert(property, { numRuns: shortOrLong(3, 5), examples: [[OVERLOAD]], endOnFailure: true });
    assert.deepEqual([...met].sort(), codes);
  });
}
