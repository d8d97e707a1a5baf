/** A coordinator with only the required methods, once completed, against the embedded one on the same state. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { ManualClock } from '../../src/base/clock.ts';
import { Slicer } from '../../src/base/slices.ts';
import { type CompleteCoordinator, completeCoordinator } from '../../src/coordinator/complete/complete-coordinator.ts';
import { type Coordinator, type FoundRun, ONE_RUN } from '../../src/coordinator/coordinator.ts';
import { EmbeddedCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import { timedCoordinator } from '../../src/coordinator/timed-coordinator.ts';
import { open } from '../../src/index.ts';
import { commitRuns, EVERYTHING, makeStream, PLAIN, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { coded, collect } from '../support/test-store.ts';
import { openOver } from './fixture.ts';

const START = 1_000_000;
const OPTIONAL = new Set(
  `storesMetadata commitBatches findManyRuns findRunsBefore dueStreams streamRules cutRuns correctClock identity
  hasRoomForDates takesStreamRanges objectRunsFrom cutStamps reconfiguredStreams oversizedStreams
  declareFeed feedJournal journalSizes previewJob storesKeyCompaction canSpareTables`.split(/\s+/),
);
const REQUIRED = Object.getOwnPropertyNames(EmbeddedCoordinator.prototype).filter(
  (name) => name !== 'constructor' && !OPTIONAL.has(name),
);

const embedded = (clock = new ManualClock(START)) =>
  openOver(new SimulatedDisk({ directories: ['/store'] }), { clock });
const call = (inner: Coordinator, name: string, given: unknown[]): unknown =>
  Reflect.apply(Reflect.get(inner, name) as () => unknown, inner, given);

function plainObject(inner: Coordinator): Coordinator {
  const methods = REQUIRED.map((name) => [name, (...given: unknown[]) => call(inner, name, given)]);
  return { storeId: inner.storeId, ...Object.fromEntries(methods) } as Coordinator;
}

class WithPrivateField {
  readonly #inner: Coordinator;

  constructor(inner: Coordinator) {
    this.#inner = inner;
  }

  get storeId(): Uint8Array {
    return this.#inner.storeId;
  }

  static {
    for (const name of REQUIRED) {
      Reflect.set(this.prototype, name, function (this: WithPrivateField, ...given: unknown[]) {
        return call(this.#inner, name, given);
      });
    }
  }
}

/** Ways to write a coordinator that has none of the optional members. */
const MINIMAL: Record<string, (inner: Coordinator) => Coordinator> = {
  'a plain object': plainObject,
  'a frozen object': (inner) => Object.freeze(plainObject(inner)),
  'a class with private fields': (inner) => new WithPrivateField(inner) as unknown as Coordinator,
  'a proxy': (inner) => {
    const members = plainObject(inner);
    return new Proxy({} as Coordinator, { get: (_, name): unknown => Reflect.get(members, name) });
  },
};

const CONFIGS = [{}, { retention: { maxAge: 50 } }, { retention: { maxBytes: 150 } }, { deletionDeadline: 70 }];
const STREAMS = [1, 2, 3];
const step = fc.tuple(
  fc.constantFrom('records', 'records', 'gap', 'trim', 'truncate', 'configure', 'delete'),
  fc.constantFrom(...STREAMS),
  fc.nat(1_000),
);

async function play(coordinator: Coordinator, kind: string, streamId: number, size: number): Promise<unknown> {
  if ((await coordinator.streams({ streamIds: [streamId] })).length === 0) return undefined;
  const { firstOffset, nextOffset, epoch } = await coordinator.findRuns(streamId, 0, ONE_RUN);
  const inside = firstOffset + (size % (nextOffset - firstOffset + 1));
  if (kind === 'trim') return coordinator.trim(streamId, inside);
  if (kind === 'truncate') return coordinator.truncateStream({ streamId, nextOffset: inside, epoch: epoch + 1 });
  if (kind === 'configure') return coordinator.configureStream(streamId, () => ({ ...PLAIN, ...CONFIGS[size % 4] }));
  if (kind === 'delete') return size % 4 === 0 && coordinator.deleteStream(streamId);
  const span = 1 + (size % 20);
  const more = { epoch, nextOffset: nextOffset + span };
  return commitRuns(coordinator, [sampleRun(streamId, nextOffset, kind === 'gap' ? 0 : span, more)]);
}

async function runsBackwards(coordinator: CompleteCoordinator, streamId: number): Promise<FoundRun[]> {
  const look = coordinator.lookBackwards(streamId);
  const all: FoundRun[] = [];
  for (;;) {
    const { runs } = await look(all.at(-1)?.firstOffset ?? Number.MAX_SAFE_INTEGER, 3);
    if (runs.length === 0) return all;
    all.push(...runs);
  }
}

async function cutRuns(coordinator: CompleteCoordinator): Promise<FoundRun[]> {
  return (await Promise.all((await coordinator.cutBlocks()).map((block) => block.runs()))).flat();
}

/** Everything to which there is only one right answer. */
async function answersOf(coordinator: CompleteCoordinator): Promise<unknown> {
  const existing = (await coordinator.streams()).map(({ streamId }) => streamId);
  const unless = { firstOffset: 0, epoch: 0 };
  const questions = STREAMS.flatMap((streamId) => [0, 7].map((fromOffset) => ({ streamId, fromOffset, unless })));
  const lookups = coordinator.shareLookups();
  const place = ({ objectKey, byteOffset }: FoundRun) => `${objectKey}:${byteOffset}`;
  return {
    many: await coordinator.findManyRuns(questions, EVERYTHING),
    shared: await Promise.all(
      STREAMS.map((id) => lookups.findRuns(id, 3, ONE_RUN).catch((error: unknown) => (error as { code: string }).code)),
    ),
    backwards: await Promise.all(existing.map((streamId) => runsBackwards(coordinator, streamId))),
    cut: new Map((await cutRuns(coordinator)).map((run) => [place(run), run])),
    pages: await Promise.all(
      (await coordinator.listObjects({})).map(({ key }) => collect(coordinator.runPages(key, new Slicer()))),
    ),
    deadline: await coordinator.shortestDeadline(),
  };
}

test('the fallbacks give the answers of the optional methods, after any history', async () => {
  const clock = new ManualClock(START);
  const property = fc.property(fc.array(step, { maxLength: 25, size: 'max' }), async (steps) => {
    const inner = await embedded(clock);
    const [native, minimal] = [completeCoordinator(inner), completeCoordinator(plainObject(inner))];
    for (const streamId of STREAMS) await makeStream(inner, `s${streamId}`, CONFIGS[streamId - 1]);
    const watches = [native.watchConfigs(), minimal.watchConfigs()];
    for (const watch of watches) await watch();
    for (const [kind, streamId, size] of steps) {
      const before = await inner.streams();
      await play(inner, kind, streamId, size);
      assert.deepEqual(await answersOf(minimal), await answersOf(native));
      // The lists of due and of changed streams may name too many, and never too few.
      const lists = [
        [await native.dueStreams('runs'), await minimal.dueStreams('runs')],
        [await native.dueStreams('records'), await minimal.dueStreams('records')],
        [await native.expiringStreams(clock), await minimal.expiringStreams(clock)],
      ];
      for (const [due, named] of lists) assert.ok(due?.every((id) => named?.includes(id)));
      for (const watch of watches) {
        const { changed, known, sharedConfig } = await watch();
        for (const { streamId: id, config } of await inner.streams()) {
          for (const told of [known?.get(id), sharedConfig]) assert.deepEqual(told ?? config, config);
          if (changed === 'all' || changed.has(id)) continue;
          assert.deepEqual(before.find((stream) => stream.streamId === id)?.config, config);
        }
      }
    }
    await inner.close();
  });
  await fc.assert(property, { numRuns: 40 });
});

test('a fallback makes no call that it does not need, and metrics name only real methods', async () => {
  const clock = new ManualClock(START);
  const inner = await embedded(clock);
  await makeStream(inner, 's', { retention: { maxAge: 50 } });
  const callsOf = async (work: (coordinator: CompleteCoordinator) => Promise<unknown>) => {
    const { coordinator, timings } = timedCoordinator(plainObject(inner), clock);
    await work(completeCoordinator(coordinator));
    return Object.entries(timings.snapshot()).map(([name, { durations }]) => `${name} ${durations.count}`);
  };
  assert.deepEqual(await callsOf((complete) => complete.correctClock()), []);
  assert.deepEqual(await callsOf((complete) => complete.identity()), []);
  assert.deepEqual(await callsOf((complete) => complete.dueStreams('runs')), ['streams 1']);
  assert.deepEqual(await callsOf((complete) => complete.expiringStreams(clock)), ['streams 1']);
  assert.deepEqual(await callsOf((complete) => complete.shortestDeadline()), ['streams 1']);
  assert.deepEqual(await callsOf(cutRuns), ['streams 1', 'findRuns 1']);
  assert.deepEqual(await callsOf((complete) => complete.lookBackwards(1)(9, 1)), ['findRuns 1']);
  const sharing = (complete: CompleteCoordinator) => {
    const lookups = complete.shareLookups();
    return Promise.all([0, 0, 1].map((offset) => lookups.findRuns(1, offset, ONE_RUN)));
  };
  assert.deepEqual(await callsOf(sharing), ['findRuns 2']);
  await inner.close();
});

test("without findManyRuns, one stream's failing lookup does not fail another's", async () => {
  const inner = await embedded();
  const [sound, broken] = [await makeStream(inner, 'sound'), await makeStream(inner, 'broken')];
  const findRuns: Coordinator['findRuns'] = (streamId, ...rest) =>
    streamId === broken ? Promise.reject(new Error('broken')) : inner.findRuns(streamId, ...rest);
  const lookups = completeCoordinator({ ...plainObject(inner), findRuns }).shareLookups();
  const outcomes = await Promise.allSettled([sound, broken].map((id) => lookups.findRuns(id, 0, ONE_RUN)));
  assert.deepEqual(
    outcomes.map(({ status }) => status),
    ['fulfilled', 'rejected'],
  );
  await inner.close();
});

test('without feeds and inline objects, their listings are empty and their other calls are refused', async () => {
  const complete = completeCoordinator({} as Coordinator);
  assert.deepEqual([complete.supports('feeds'), complete.supports('inline')], [false, false]);
  assert.deepEqual([await complete.journalSizes(), await complete.listInline()], [[], []]);
  assert.equal(await complete.previewJob({ kind: 'merge', inputKeys: [], hints: {} }), undefined);
  await assert.rejects(complete.feedJournal(1, 0, 0), coded('ERR_MILLRACE_UNSUPPORTED', 'feeds need'));
  const calls = [complete.enableInline(), complete.reserveInline(1), complete.readInline([]), complete.inlineTotals()];
  await Promise.all(calls.map((call) => assert.rejects(call, coded('ERR_MILLRACE_UNSUPPORTED', 'inline objects'))));
});

test('a completed coordinator keeps its class and its own methods', async () => {
  const complete = completeCoordinator(timedCoordinator(await embedded(), new ManualClock(START)).coordinator);
  assert.ok(complete instanceof EmbeddedCoordinator);
  assert.deepEqual(await complete.pendingTrims(), new Map());
  await complete.close();
});

for (const [shape, minimal] of Object.entries(MINIMAL)) {
  test(`a store works on ${shape} with the required methods, and refuses what needs more`, async (t) => {
    const directory = temporaryDirectory();
    const coordinator = { open: async () => minimal(await embedded(new ManualClock(Date.now()))) };
    const objects = join(directory.path, 'objects');
    const store = await open({ wal: false, diskless: { interval: 1 }, coordinator, objects });
    t.after(() => store.close().finally(() => directory.remove()));
    const stream = await store.stream('s', { retention: { maxAge: 3_600_000 } });
    for (const value of ['a', 'b']) await stream.appendMany([value, value]);
    await stream.trim(1);
    assert.equal((await store.compact({ force: true })).recordsDropped, 1);
    const offsets = async (options: object) => (await collect(stream.read(options))).map(({ offset }) => offset);
    assert.deepEqual(await offsets({ from: 'first', follow: true, limit: 3 }), [1, 2, 3]);
    assert.deepEqual(await offsets({ reverse: true }), [3, 2, 1]);
    const unsupported = (member: string) => coded('ERR_MILLRACE_UNSUPPORTED', member);
    await assert.rejects(stream.append('c', { expectedOffset: 4 }), unsupported('commitBatches'));
    await assert.rejects(stream.configure({ metadata: { a: 1 } }), unsupported('storesMetadata'));
    await assert.rejects(store.feed('all', { prefix: '' }), unsupported('feeds need'));
    assert.equal(await stream.append('c'), 4);
  });
}
