/**
 * Random histories of a whole store against plain lists: appends with and without conditions, batches, reads in both
 * directions, removals at both ends, metadata, deletions, flushes, merges, kills, and backups and feeds beside them.
 */
import assert from 'node:assert/strict';
import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import * as fc from 'fast-check';
import type { OpenOptions, Store, Stream, StreamRecord } from '../../src/index.ts';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { anyShare } from '../support/any-share.ts';
import { assertReached, stepsDuring, watchSteps } from '../support/job-steps.ts';
import { shortOrLong } from '../support/length.ts';
import { SEED } from '../support/seed.ts';
import { SMALL_JOB_LIMITS } from '../support/small-jobs.ts';
import { openReader, type SteppedReader } from '../support/stepped-reader.ts';
import {
  coded,
  collect,
  copyOpenStore,
  flushesSettled,
  numbered,
  SMALL_WAL,
  StoreFolder,
} from '../support/test-store.ts';
import { BackupHistory } from './backup-history.ts';
import { FeedHistory, type FeedStep, feedStep, KEYED } from '../feeds/feed-history.ts';

const NAMES = ['a', 'b', 'c'];
const CONSUMER = 'billing';
const GEOMETRIES = [SMALL_WAL, { ...SMALL_WAL, slots: 3 }, { ...SMALL_WAL, slotBytes: 2 * SMALL_WAL.slotBytes }];

const name = fc.constantFrom(...NAMES);
const share = anyShare();
const headers = fc.array(fc.tuple(fc.constantFrom('trace', 'é'), fc.constantFrom(null, '', 'x', 'ü'.repeat(100))), {
  maxLength: 3,
});
/** Every other record has the headers. `miss`: by how much the expected offset is wrong; `undefined` without one. */
const append = fc.record({
  name,
  count: fc.integer({ min: 0, max: 5 }),
  bytes: fc.constantFrom(0, 50, 3_000, 3_000),
  headers,
  miss: fc.constantFrom(undefined, 0, 0, 0, 0, -1, 1),
});
type Append = typeof append extends fc.Arbitrary<infer T> ? T : never;
/** An append or an offset by itself, or a batch of both. */
const write = fc.oneof(
  append,
  fc.record({ name, share }),
  fc.record({
    appends: fc.array(append, { minLength: 1, maxLength: 3 }),
    offsets: fc.array(fc.record({ name, share }), { maxLength: 2 }),
  }),
);
type Write = typeof write extends fc.Arbitrary<infer T> ? T : never;
const step = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      does: fc.constant('write' as const),
      writes: fc.array(write, { minLength: 1, maxLength: 9 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      does: fc.constant('configure' as const),
      name,
      metadata: fc.constantFrom(null, {}, { owner: 'billing' }, { tags: ['é', null], limits: { bytes: 1.5 } }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ does: fc.constant('merge' as const) }) },
  {
    weight: 8,
    arbitrary: fc.record({
      does: fc.constant('append' as const),
      name,
      count: fc.integer({ min: 1, max: 20 }),
      bytes: fc.constantFrom(0, 50, 2_000),
      many: fc.boolean(),
    }),
  },
  { weight: 2, arbitrary: fc.record({ does: fc.constant('backup' as const), beside: fc.boolean() }) },
  { weight: 3, arbitrary: fc.record({ does: fc.constant('flush' as const) }) },
  { weight: 3, arbitrary: fc.record({ does: fc.constant('truncate' as const), name, share }) },
  { weight: 2, arbitrary: fc.record({ does: fc.constant('trim' as const), name, share }) },
  { weight: 1, arbitrary: fc.record({ does: fc.constant('delete' as const), name }) },
  {
    weight: 1,
    arbitrary: fc.record({ does: fc.constant('close' as const), geometry: fc.constantFrom(...GEOMETRIES) }),
  },
  { weight: 2, arbitrary: fc.record({ does: fc.constant('kill' as const), geometry: fc.constantFrom(...GEOMETRIES) }) },
  { weight: 3, arbitrary: fc.record({ does: fc.constant('read' as const), name, share, limit: fc.nat(30) }) },
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

interface ModelRecord {
  readonly value: string;
  readonly headers: [string, string | null][];
}

/** Records by offset; those below `first` are trimmed. */
interface ModelStream {
  values: ModelRecord[];
  metadata: object;
  /** The consumer's offset, -1 without one. */
  stored: number;
  first: number;
  /** A run of a segment may have been cut: all of its bytes count as long as it is there. */
  hasCutRun: boolean;
}

/** What `ERR_MILLRACE_OFFSET_CONFLICT` has to tell. */
interface Conflict {
  readonly stream: string;
  readonly expected: number;
  readonly actual: number;
}

async function recordsOf(read: AsyncIterable<StreamRecord>): Promise<ModelRecord[]> {
  return (await collect(read)).map(({ value, headers }) => ({
    value: String(value),
    headers: headers.map(([name, bytes]) => [name, bytes?.toString() ?? null]),
  }));
}

function optionsOf(wal: typeof SMALL_WAL, diskless: boolean): Partial<OpenOptions> {
  const { slots, slotBytes } = wal;
  return { compaction: false, ...(diskless ? { wal: false, diskless: { slots, slotBytes, interval: 1 } } : { wal }) };
}

/** Of a record; `undefined` when the stream has none. */
function offsetIn({ values, first }: ModelStream, share: number): number | undefined {
  return values.length === first ? undefined : first + Math.floor(share * (values.length - 1 - first));
}

function storedOffset({ stored }: ModelStream): number | undefined {
  return stored >= 0 ? stored : undefined;
}

function userBytesOf({ value, headers }: ModelRecord): number {
  return Buffer.byteLength(value + headers.flat().join(''));
}

class Run {
  readonly #folder: StoreFolder;
  readonly #model = new Map<string, ModelStream>();
  readonly #diskless: boolean;
  readonly #backups: BackupHistory;
  readonly #feeds: FeedHistory;
  #store: Store;
  #reader: SteppedReader | undefined;
  #steps = 0;
  #serial = 0;

  private constructor(folder: StoreFolder, store: Store, diskless: boolean) {
    this.#diskless = diskless;
    this.#folder = folder;
    this.#store = store;
    this.#backups = new BackupHistory(folder, CONSUMER);
    this.#feeds = new FeedHistory(diskless, () => (this.#serial += 1_000));
  }

  static async start(t: TestContext, diskless = false, environment = systemEnvironment): Promise<Run> {
    const folder = new StoreFolder(t, environment);
    return new Run(folder, await folder.open(optionsOf(SMALL_WAL, diskless)), diskless);
  }

  async take(action: Step | FeedStep): Promise<void> {
    if ('feed' in action) return this.#feeds.take(this.#store, action);
    this.#backups.nextStep();
    if (action.does === 'backup') this.#backups.start(this.#store, action.beside);
    else if (action.does === 'flush') await this.#store.flush();
    else if (action.does === 'close') await this.#reopen(action.geometry, false);
    else if (action.does === 'kill') await this.#reopen(action.geometry, true);
    else if (action.does === 'delete') await this.#delete(action.name);
    else if (action.does === 'append') await this.#append(action);
    else if (action.does === 'write') await this.#write(action.writes);
    else if (action.does === 'merge') await this.#store.compact({ force: true });
    else if (action.does === 'configure') await this.#configure(action);
    else if (action.does !== 'truncate' || !this.#diskless) await this.#removeOrRead(action);
    this.#changed();
    await this.#feeds.check(this.#store);
    // Not at every step, so that the reader also misses frames.
    if (!this.#diskless && ++this.#steps % 3 === 0) await this.#checkReader();
  }

  async #checkReader(): Promise<void> {
    this.#reader ??= await openReader(systemEnvironment.fileSystem, this.#folder.dir);
    await this.#reader.poll();
    await this.#checkStreams(this.#reader.store);
  }

  /** Stops `steps` steps into jobs. Stream `c` goes through key compaction, which keeps its keyless records. */
  async compact(steps: number, force: boolean): Promise<void> {
    const store = this.#store;
    const compacted = this.#model.has('c') ? await store.stream('c') : undefined;
    if (compacted?.config.cleanup === 'delete') await compacted.configure({ cleanup: 'compact' });
    const abort = new AbortController();
    let left = steps;
    const unwatch = watchSteps((trait) => {
      if (trait === 'unfinished job' && (left -= 1) === 0) abort.abort();
    });
    await store.compact({ force, signal: abort.signal }).catch(coded('ERR_MILLRACE_ABORTED')).finally(unwatch);
  }

  /** Called after each change of the model that a backup may see by itself. */
  #changed(): void {
    const model = [...this.#model];
    this.#backups.reached({
      streams: new Map(
        model.map(([name, { values, first, metadata }]) => [
          name,
          { values: values.slice(first).map(({ value }) => value), first, metadata },
        ]),
      ),
      offsets: new Map(model.map(([name, stream]) => [name, storedOffset(stream)])),
    });
  }

  /** Everything is as in the model, now and, after a kill, again. */
  async finish(): Promise<void> {
    await this.#checkAll();
    await this.#reopen(SMALL_WAL, true);
    await this.#checkAll();
    await this.#store.flush();
    await this.#checkAll();
    assert.deepEqual((await this.#store.verify()).problems, []);
    await this.#store.close();
    await this.#checkReader();
    await this.#reader?.store.close();
  }

  #modelOf(stream: string): ModelStream {
    const known = this.#model.get(stream) ?? { values: [], metadata: {}, stored: -1, first: 0, hasCutRun: false };
    this.#model.set(stream, known);
    this.#changed();
    return known;
  }

  async #append({ name, count, bytes, many }: Extract<Step, { does: 'append' }>): Promise<void> {
    const { values } = this.#modelOf(name);
    const stream = await this.#store.stream(name);
    const added = numbered(count, 'x'.repeat(bytes), (this.#serial += 1_000));
    if (many) assert.equal(await stream.appendMany(added), values.length);
    else assert.equal((await Promise.all(added.map((value) => stream.append(value))))[0], values.length);
    for (const value of added) {
      values.push({ value, headers: [] });
      if (!many) this.#changed();
    }
  }

  /** Nothing waits for what is before it: each condition is judged as if all earlier calls had ended. */
  async #write(writes: readonly Write[]): Promise<void> {
    const streams = new Map<string, Stream>();
    for (const name of NAMES) {
      this.#modelOf(name);
      streams.set(name, await this.#store.stream(name));
    }
    const before = structuredClone(this.#model);
    const answers = writes.map(async (write) => {
      if (!('share' in write)) return this.#start(write, streams);
      const offset = offsetIn(before.get(write.name)!, write.share);
      // Without a WAL, nothing orders an offset by itself and a batch that is under way.
      if (offset === undefined || this.#diskless) return;
      this.#modelOf(write.name).stored = offset;
      this.#changed();
      await streams.get(write.name)!.storeOffset(CONSUMER, offset, { durable: true });
    });
    await Promise.all(answers);
  }

  /** Changes the model and makes the call at once; resolves when the answer is as the model says. */
  async #start(write: Exclude<Write, { share: number }>, streams: ReadonlyMap<string, Stream>): Promise<void> {
    const after = new Map(NAMES.map((name) => [name, structuredClone(this.#modelOf(name))]));
    const conflicts: Conflict[] = [];
    const plan = ({ name, count, bytes, headers, miss }: Append) => {
      const { values } = after.get(name)!;
      const actual = values.length;
      const expected = Math.max(0, actual + (miss ?? 0));
      if (expected !== actual) conflicts.push({ stream: name, expected, actual });
      const records = numbered(count, 'x'.repeat(bytes), (this.#serial += 1_000)).map((value, index) => {
        return { value, headers: index % 2 === 0 ? headers : [] };
      });
      values.push(...records);
      return {
        stream: streams.get(name)!,
        records,
        actual,
        options: miss === undefined ? {} : { expectedOffset: expected },
      };
    };
    // Without a WAL, an empty append that has no condition does not ask the coordinator where the stream ends.
    if (this.#diskless && 'count' in write && write.count === 0 && write.miss === undefined) return;
    const planned = ('appends' in write ? write.appends : [write]).map(plan);
    let answer: Promise<number[]>;
    if ('appends' in write) {
      const batch = this.#store.batch();
      for (const { stream, records, options } of planned) batch.append(stream, records, options);
      for (const { name, share } of write.offsets) {
        const model = after.get(name)!;
        const offset = offsetIn(model, share);
        if (offset === undefined) continue;
        model.stored = offset;
        batch.storeOffset(streams.get(name)!, CONSUMER, offset);
      }
      this.#feeds.batched(planned.flatMap(({ records }) => records.map(({ value }) => value)));
      answer = batch.commit();
    } else {
      answer = Promise.all(
        planned.map(({ stream, records, options }) => {
          const [only, second] = records;
          if (only === undefined || second !== undefined) return stream.appendMany(records, options);
          return stream.append(only.value, { ...options, headers: only.headers });
        }),
      );
    }
    const [conflict] = conflicts;
    if (conflict === undefined) {
      for (const [name, model] of after) this.#model.set(name, model);
      this.#changed();
      assert.deepEqual(
        await answer,
        planned.map(({ actual }) => actual),
      );
    } else {
      await assert.rejects(answer, { code: 'ERR_MILLRACE_OFFSET_CONFLICT', details: conflict });
    }
  }

  async #configure({ name, metadata }: Extract<Step, { does: 'configure' }>): Promise<void> {
    this.#modelOf(name).metadata = metadata ?? {};
    await (await this.#store.stream(name)).configure({ metadata });
  }

  async #delete(name: string): Promise<void> {
    const known = this.#model.delete(name);
    assert.equal(await this.#store.deleteStream(name), known);
  }

  async #removeOrRead(action: Extract<Step, { does: 'truncate' | 'trim' | 'read' }>): Promise<void> {
    const model = this.#modelOf(action.name);
    const stream = await this.#store.stream(action.name);
    const offset = model.first + Math.floor(action.share * (model.values.length - model.first));
    if (action.does === 'read') {
      const { limit } = action;
      assert.deepEqual(
        await recordsOf(stream.read({ from: offset, limit })),
        model.values.slice(offset, offset + limit),
      );
      const backwards = model.values.slice(model.first, offset + 1).reverse();
      assert.deepEqual(await recordsOf(stream.read({ from: offset, limit, reverse: true })), backwards.slice(0, limit));
      assert.equal((await stream.get(offset))?.value?.toString(), model.values[offset]?.value);
    } else if (action.does === 'trim') {
      await stream.trim(offset);
      model.first = offset;
      model.hasCutRun ||= offset > 0;
    } else {
      await stream.truncate({ after: offset - 1 });
      model.hasCutRun ||= offset < model.values.length;
      model.values.length = offset;
      model.stored = Math.min(model.stored, offset - 1);
      await assert.rejects(stream.truncate({ after: offset }), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
    }
  }

  async #reopen(wal: (typeof GEOMETRIES)[number], killed: boolean): Promise<void> {
    const { dir, parent } = this.#folder;
    const copy = join(parent, 'copy');
    await this.#feeds.stop();
    await this.#backups.check(optionsOf(SMALL_WAL, this.#diskless));
    if (killed) {
      await flushesSettled(this.#store);
      copyOpenStore(dir, copy);
    }
    await this.#store.close();
    if (killed) {
      await this.#reader?.store.close();
      this.#reader = undefined;
      rmSync(dir, { recursive: true });
      renameSync(copy, dir);
      await this.#checkReader();
    }
    this.#store = await this.#folder.open(optionsOf(wal, this.#diskless));
  }

  async #checkAll(): Promise<void> {
    await this.#feeds.check(this.#store);
    await this.#checkStreams(this.#store);
  }

  async #checkStreams(store: Store): Promise<void> {
    assert.deepEqual(
      (await store.streams()).map((stream) => stream.name).filter((name) => name !== KEYED),
      [...this.#model.keys()].sort(),
    );
    for (const [stream, model] of this.#model) {
      const { values, metadata, first, hasCutRun } = model;
      const handle = await store.stream(stream);
      assert.deepEqual(await recordsOf(handle.read()), values.slice(first));
      assert.deepEqual(await recordsOf(handle.read({ reverse: true })), values.slice(first).reverse());
      assert.equal(await handle.queryOffset(CONSUMER), storedOffset(model));
      const info = await handle.info();
      assert.deepEqual(info.metadata, metadata);
      const { firstOffset, nextOffset, durableOffset, records, userBytes } = info;
      const end = values.length;
      assert.deepEqual([firstOffset, nextOffset, durableOffset, records], [first, end, end, end - first]);
      const bytes = values.slice(first).reduce((sum, record) => sum + userBytesOf(record), 0);
      assert.ok(hasCutRun ? userBytes >= bytes : userBytes === bytes, `${userBytes} user bytes, ${bytes} expected`);
    }
  }
}

for (const [kind, diskless, numRuns] of [
  ['a store', false, shortOrLong(2, 15)],
  ['a diskless store', true, shortOrLong(2, 6)],
] as const) {
  test(`any history of ${kind} reads as plain lists would, before and after kills`, async (t) => {
    const property = fc.property(fc.array(step, { minLength: 8, maxLength: 26 }), async (steps) => {
      const run = await Run.start(t, diskless);
      for (const action of steps) await run.take(action);
      await run.finish();
    });
    await fc.assert(property, { numRuns, endOnFailure: true });
  });

  test(`the feeds of ${kind} have the records of their streams in commit order, at lasting positions`, async (t) => {
    const actions = fc.array(step, { minLength: 1, maxLength: 4 });
    const rounds = fc.array(fc.tuple(feedStep, actions), { minLength: 6, maxLength: 9 });
    const compressing = { ...SMALL_WAL, compression: 'always' };
    const property = fc.property(rounds, async (rounds) => {
      const run = await Run.start(t, diskless);
      for (const [round, [first, actions]] of rounds.entries()) {
        for (const [feed, prefix] of round === 1 ? Object.entries({ one: '', two: 'a' }) : []) {
          await run.take({ does: 'declare', feed, prefix, wait: false });
          for (const many of [false, true]) await run.take({ does: 'append', name: 'a', count: 3, bytes: 50, many });
        }
        if (round === 3) await run.take({ does: 'kill', geometry: compressing });
        for (const action of [...actions, first]) await run.take(action);
        if (round % 4 === 3) for (const does of ['flush', 'merge'] as const) await run.take({ does });
      }
      await run.finish();
    });
    await fc.assert(property, { numRuns: shortOrLong(1, 2), endOnFailure: true });
  });
}

test('histories read as plain lists would when jobs run in small steps and stop between them', async (t) => {
  const reached = stepsDuring(t);
  const round = fc.record({
    flushes: fc.integer({ min: 2, max: 4 }),
    jobSteps: fc.constantFrom(1, 2, Infinity),
    force: fc.boolean(),
    actions: fc.array(step, { maxLength: 4 }),
  });
  const rounds = fc.array(round, { minLength: 3, maxLength: 5 });
  const appends = NAMES.map((name): Append => ({ name, count: 4, bytes: 50, headers: [], miss: 0 }));
  const property = fc.property(fc.boolean(), rounds, async (diskless, rounds) => {
    const run = await Run.start(t, diskless, { ...systemEnvironment, jobLimits: SMALL_JOB_LIMITS });
    for (const { flushes, jobSteps, force, actions } of rounds) {
      for (let flush = 0; flush < flushes; flush += 1) {
        await run.take({ does: 'write', writes: appends });
        await run.take({ does: 'flush' });
      }
      await run.compact(jobSteps, force);
      for (const action of actions) await run.take(action);
    }
    await run.finish();
  });
  await fc.assert(property, { numRuns: 4, endOnFailure: true });
  if (SEED === 1) assertReached(reached, ['unfinished job', 'sweep', 'piled-up runs']);
});

test('truncating the small records of a run never counts fewer user bytes than its large ones hold', async (t) => {
  const run = await Run.start(t);
  await run.take({ does: 'append', name: 'a', count: 4, bytes: 2_000, many: true });
  await run.take({ does: 'append', name: 'a', count: 4, bytes: 50, many: true });
  await run.take({ does: 'flush' });
  await run.take({ does: 'truncate', name: 'a', share: 0.5 });
  await run.finish();
});

test('a condition counts the appends that wait for room in the ring', async (t) => {
  const run = await Run.start(t);
  const one: Append = { name: 'b', count: 1, bytes: 50, headers: [], miss: 0 };
  const ballast = Array.from({ length: 10 }, (): Append => ({ ...one, name: 'a', count: 5, bytes: 3_000 }));
  await run.take({ does: 'write', writes: [...ballast, one, { ...one, miss: -1 }, one] });
  await run.finish();
});

for (const beside of [false, true]) {
  test(`a backup ${beside ? 'beside' : 'by'} the writer is a prefix of a history of appends and trims`, async (t) => {
    const run = await Run.start(t);
    for (let round = 0; round < 30; round += 1) {
      if (round % 10 === 1) await run.take({ does: 'backup', beside });
      await run.take({ does: 'append', name: 'a', count: 2, bytes: 50, many: true });
      await run.take({ does: 'trim', name: 'a', share: 0.7 });
    }
    await run.finish();
  });
}
