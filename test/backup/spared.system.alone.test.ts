/** A store that has gone back in time, and the backups of the history that it has lost. */
import assert from 'node:assert/strict';
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { BACKUP_HEAD_BYTES, backupKey, decodeHead, encodeHead, sparedKey } from '../../src/backup/target/format.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { attachProducer, backups, restore, verifyBackup } from '../../src/index.ts';
import type { BackupOptions, BackupReport, OpenOptions, Store, Stream } from '../../src/index.ts';
import { SAMPLES_MAX } from '../../src/backup/descent.ts';
import { SESSION_TOKEN, SESSIONS_FILE } from '../../src/store/directory/paths.ts';
import { SEED } from '../support/seed.ts';
import { SINGLE_THREAD, useThreads } from '../support/single-thread.ts';
import { coded, numbered, StoreFolder } from '../support/test-store.ts';

type Work = (store: Store) => Promise<unknown>;

const idle: Work = () => Promise.resolve();

function append(count: number, text: string, name: string = 's'): Work {
  return async (store) => (await store.stream(name)).appendMany(numbered(count, text));
}

const trimAll: Work = async (store) => {
  const stream = await store.stream('s');
  await stream.trim((await stream.info()).nextOffset);
};

function skewedBy(skew: () => number): typeof SINGLE_THREAD {
  const { clock } = SINGLE_THREAD;
  const skewed = { ...clock, now: () => clock.now() + skew(), monotonic: () => clock.monotonic() };
  return { ...SINGLE_THREAD, clock: skewed };
}

class Machine extends StoreFolder {
  readonly target: string = join(this.parent, 'target');
  readonly warnings: string[] = [];
  lastWarning: string = '';
  readonly #mode: Partial<OpenOptions>;

  constructor(t: TestContext, environment = SINGLE_THREAD, mode: Partial<OpenOptions> = {}) {
    super(t, environment);
    this.#mode = mode;
    t.mock.method(process, 'emitWarning', (text: string, { code }: { code: string }) => {
      this.warnings.push(code);
      this.lastWarning = text;
    });
  }

  /** Opens the store, works, backs up and closes. */
  async run(work: Work, options: BackupOptions = { keep: 1 }, isOutside: boolean = false): Promise<BackupReport> {
    const store = await this.open({ ...this.#mode, compaction: { deleteGrace: 0 } });
    await work(store);
    const source = isOutside ? await this.open({ readOnly: true }) : store;
    return source.backup(this.target, options).finally(() => Promise.all([source.close(), store.close()]));
  }

  /** Leaves the store as it was at backup 1, and `lost` only in backup 2. */
  async lose(lost: Work, isOutside: boolean = false, first: Work = append(10, 'common ')): Promise<void> {
    await this.run(first);
    this.snapshot();
    await this.run(lost, {}, isOutside);
    this.goBack();
  }

  snapshot(): void {
    cpSync(this.dir, `${this.dir}-snapshot`, { recursive: true, filter: (path) => !path.includes('LOCK') });
  }

  goBack(): void {
    rmSync(this.dir, { recursive: true });
    cpSync(`${this.dir}-snapshot`, this.dir, { recursive: true });
  }

  /** Backs up a copy of the directory, as a crash would leave it. */
  async backUpCopy(options: BackupOptions, readOnly: boolean = false): Promise<void> {
    const dir = `${this.dir}-copy`;
    cpSync(this.dir, dir, { recursive: true, filter: (path) => !path.includes('LOCK') });
    const copy = await this.open({ dir, ...(readOnly ? { readOnly } : { compaction: false }) });
    await copy.backup(this.target, options).finally(() => copy.close());
    rmSync(dir, { recursive: true });
  }

  async crash(running: Store): Promise<void> {
    const dir = `${this.dir}-crashed`;
    cpSync(this.dir, dir, { recursive: true, filter: (path) => !path.includes('LOCK') });
    await running.close();
    rmSync(this.dir, { recursive: true });
    renameSync(dir, this.dir);
  }

  async listed(): Promise<string> {
    return (await backups(this.target)).map(({ backup, spared }) => `${backup}${spared ? ' spared' : ''}`).join();
  }
}

function merged(work: Work): Work {
  return async (store) => {
    await work(store);
    await store.flush();
    return store.compact({ force: true });
  };
}

test("newer backups stay until they are discarded, and `keep` bounds the copy's own", async (t) => {
  const machine = new Machine(t);
  await machine.lose(append(20, 'lost '), true);
  for (const work of [idle, merged(append(50, 'new ')), merged((store) => store.deleteStream('s'))])
    assert.deepEqual((await machine.run(work, { keep: 2 })).sparedBackups, [2]);
  assert.equal(await machine.listed(), '2 spared,4,5');
  const { problems, records } = await verifyBackup(machine.target, { backup: 2 });
  assert.deepEqual([problems, records], [[], 30]);
  for (const discard of [[4], [99], [0], 2 as never])
    await assert.rejects(machine.run(idle, { discard }), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  assert.equal((await machine.run(idle, { keep: 1, discard: [1, 2] })).removedBackups, 3);
  const files = ['backups', 'segments'].flatMap((folder) => readdirSync(join(machine.target, folder)));
  assert.deepEqual(files, ['0000000000000006.backup', 'options']);
  assert.equal(machine.warnings.filter((code) => code === 'MILLRACE_BACKUPS_SPARED').length, 3);
});

test('the original is not told that it lacks what an older copy has spared', async (t) => {
  const machine = new Machine(t);
  await machine.lose(append(1, 'lost '));
  await machine.run(idle);
  rmSync(machine.dir, { recursive: true });
  await restore(machine.target, { dir: machine.dir, backup: 2, sameStore: true });
  await machine.run(idle);
  assert.match(machine.lastWarning, /the store or a copy of it was later backed up .*: 2\./);
});

const FORKS: Readonly<Record<string, readonly [lost: Work, since: Work, isOutside: boolean]>> = {
  'has written less': [append(20, 'lost '), append(1, 'new '), true],
  'has written more, and merged': [append(20, 'lost '), merged(append(50, 'new ')), true],
  'lacks a stream': [append(1, 'lost ', 'a'), idle, true],
  'has given its id to another stream': [append(1, 'lost ', 'a'), append(1, 'lost ', 'b'), true],
  'lacks a truncation': [async (store) => (await store.stream('s')).truncate({ after: 4 }), idle, true],
  'lacks a trim': [trimAll, append(1, 'new '), false],
  'lacks a deletion': [(store) => store.deleteStream('s'), append(1, 'new ', 'a'), false],
  'has written more, and deleted it': [
    append(20, 'lost '),
    merged((store) => merged(append(50, 'new '))(store).then(() => store.deleteStream('s'))),
    false,
  ],
};
for (const [name, [lost, since, isOutside]] of Object.entries(FORKS)) {
  test(`an older copy is recognized if it ${name}`, async (t) => {
    const machine = new Machine(t);
    await machine.lose(lost, isOutside);
    await machine.run(since, { keep: 1 }, isOutside);
    assert.equal(await machine.listed(), '2 spared,3');
  });
}

test('a snapshot of a running store is recognized after the keys that it had reserved have expired', async (t) => {
  let skew = 0;
  const machine = new Machine(
    t,
    skewedBy(() => skew),
  );
  const running = await machine.open({ compaction: false });
  await append(10, 'common ')(running);
  await running.flush();
  machine.snapshot();
  await append(20, 'lost ')(running);
  await running.backup(machine.target).finally(() => running.close());
  machine.goBack();
  skew = 2 * 3_600_000;
  await machine.run(merged((store) => merged(append(50, 'new '))(store).then(() => trimAll(store))));
  assert.equal(await machine.listed(), '1 spared,2');
});

test('snapshots of a running store that recover its WAL are of one history', async (t) => {
  const [live, machine] = [new StoreFolder(t, SINGLE_THREAD), new Machine(t)];
  const running = await live.open({ compaction: false });
  await running.feed('all', { prefix: 's' });
  const stream = await running.stream('s');
  for (const [round, work] of [idle, idle, merged(idle), idle, () => stream.trim(15), merged(idle)].entries()) {
    await work(running);
    await append(5, `${round} `)(running);
    await stream.storeOffset('reader', 5 * round, { durable: true });
    await append(1, `${round} `, `s${round % 2}`)(running);
    rmSync(machine.dir, { recursive: true, force: true });
    cpSync(live.dir, machine.dir, { recursive: true, filter: (path) => !path.includes('LOCK') });
    await machine.run(idle, { keep: 2 });
  }
  assert.equal(await machine.listed(), '5,6');
  await running.backup(machine.target, { keep: 1 });
  assert.equal(await machine.listed(), '7');
});

const REMOVALS: Readonly<Record<string, (stream: Stream, store: Store) => Promise<unknown>>> = {
  trims: (_stream, store) => trimAll(store),
  deletes: (_stream, store) => store.deleteStream('s'),
  'removes a consumer from': (stream) => stream.deleteOffset('reader', { durable: true }),
};
for (const [name, remove] of Object.entries(REMOVALS)) {
  test(`\`keep\` prunes the snapshots of a store that ${name} what their WAL held`, async (t) => {
    const [live, machine] = [new StoreFolder(t, SINGLE_THREAD), new Machine(t)];
    const running = await live.open({ compaction: false });
    await running.feed('all', { prefix: 's' });
    for (let night = 0; night < 4; night += 1) {
      const stream = await running.stream('s');
      await stream.storeOffset(night % 2 === 0 ? 'reader' : 'other', await stream.appendMany(numbered(5, 'a ')), {
        durable: true,
      });
      rmSync(machine.dir, { recursive: true, force: true });
      cpSync(live.dir, machine.dir, { recursive: true, filter: (path) => !path.includes('LOCK') });
      const snapshot = await machine.open({ compaction: false });
      await snapshot.backup(machine.target, { keep: 2 }).finally(() => snapshot.close());
      await running.flush();
      await remove(stream, running);
      await running.flush();
    }
    assert.equal(await machine.listed(), '3,4');
  });
}

for (const ending of ['goes on', 'is closed', 'crashes'] as const) {
  test(`\`keep\` prunes the snapshots of a store that trims without a flush and ${ending}`, async (t) => {
    const machine = new Machine(t);
    let running = await machine.open({ compaction: false });
    for (let night = 0; night < 4; night += 1) {
      await append(5, `${night} `)(running);
      await machine.backUpCopy({ keep: 2 });
      await append(1, 'next day ')(running);
      await trimAll(running);
      if (ending === 'goes on') continue;
      await (ending === 'crashes' ? machine.crash(running) : running.close());
      running = await machine.open({ compaction: false });
    }
    assert.equal(await machine.listed(), '3,4');
    assert.equal(readdirSync(join(machine.target, 'backups')).filter((name) => name.endsWith('.origin')).length, 2);
  });
}

const COVERS: Readonly<Record<string, Work>> = {
  trims: trimAll,
  deletes: (store) => store.deleteStream('s'),
  expires: async (store) => {
    const stream = await store.stream('s');
    await stream.configure({ retention: { maxBytes: 1 } });
    await merged(append(1, 'newest '))(store);
    assert.ok((await stream.info()).firstOffset >= 13);
  },
};
for (const [name, cover] of Object.entries(COVERS)) {
  for (const source of ['the store after a crash', 'a snapshot', 'a read-only snapshot'] as const) {
    test(`a backup of ${source} is spared if the store goes back and ${name} its offsets`, async (t) => {
      const machine = new Machine(t);
      const running = await machine.open({ compaction: false });
      await append(10, 'common ')(running);
      machine.snapshot();
      await append(3, 'lost ')(running);
      if (source === 'the store after a crash') await machine.crash(running).then(() => machine.run(idle));
      else await machine.backUpCopy({}, source !== 'a snapshot').finally(() => running.close());
      machine.goBack();
      await machine.run(async (store) => {
        for (let count = 0; count < 6; count += 1) await append(1, 'new ')(store);
        await store.flush();
        await cover(store);
      });
      assert.equal(await machine.listed(), '1 spared,2');
    });
  }
}

test('what a release without sessions has written is not taken for the work of the session before it', async (t) => {
  const machine = new Machine(t);
  const running = await machine.open({ compaction: false });
  await append(10, 'common ')(running);
  machine.snapshot();
  await append(3, 'lost ')(running);
  await machine.backUpCopy({}).finally(() => running.close());
  machine.goBack();
  const earlier = await machine.open({ compaction: false });
  for (let count = 0; count < 6; count += 1) await append(1, 'new ')(earlier);
  await machine.crash(earlier);
  cpSync(join(`${machine.dir}-snapshot`, SESSIONS_FILE), machine.path(SESSIONS_FILE));
  rmSync(machine.path('wal', SESSION_TOKEN));
  await machine.run(trimAll);
  assert.equal(await machine.listed(), '1 spared,2');
});

test('a backup that would lack a lane fails, and leaves no origin', async (t) => {
  useThreads(t);
  const [live, machine] = [new StoreFolder(t), new Machine(t)];
  const running = await live.open({ compaction: false });
  const producer = await attachProducer(await running.producer());
  await (await producer.stream('other')).append('x');
  await append(3, 'unflushed ')(running);
  cpSync(live.dir, machine.dir, { recursive: true, filter: (path) => !/LOCK|lane-001-slot-000/.test(path) });
  await producer.close();
  const reader = await machine.open({ readOnly: true });
  await assert.rejects(reader.backup(machine.target), coded('ERR_MILLRACE_WAL_CORRUPT'));
  assert.ok(!readdirSync(machine.target).includes('backups'));
});

test('a store that was restored under its id spares no backup for counting its blocks anew', async (t) => {
  const machine = new Machine(t);
  const running = await machine.open({ compaction: false });
  await append(3, 'unflushed ')(running);
  await machine.backUpCopy({}).finally(() => running.close());
  rmSync(machine.dir, { recursive: true });
  await restore(machine.target, { dir: machine.dir, sameStore: true });
  await machine.run(append(3, 'new '));
  assert.equal(await machine.listed(), '2');
});

for (const isFlushed of [false, true]) {
  test(`a backup after a crash is spared for ${isFlushed ? 'flushed records' : 'records that differ'}`, async (t) => {
    const [live, machine] = [new StoreFolder(t, SINGLE_THREAD), new Machine(t)];
    const replay =
      (text: string): Work =>
      async (store) =>
        (await store.stream('s')).appendMany([text, 'last'].map((value) => ({ value, timestamp: 1 })));
    await machine.run(append(10, 'common '));
    machine.snapshot();
    cpSync(`${machine.dir}-snapshot`, live.dir, { recursive: true });
    const running = await live.open({ compaction: false });
    await replay('lost')(running);
    if (isFlushed) await running.flush().then(() => append(1, 'lost ')(running));
    rmSync(machine.dir, { recursive: true });
    cpSync(live.dir, machine.dir, { recursive: true, filter: (path) => !path.includes('LOCK') });
    const crashed = await machine.open({ compaction: false });
    await crashed.backup(machine.target).finally(() => crashed.close());
    machine.goBack();
    const trimmed: Work = (store) => merged(append(50, 'new '))(store).then(() => merged(trimAll)(store));
    assert.deepEqual((await machine.run(isFlushed ? trimmed : replay('anew'))).sparedBackups, [2]);
  });
}

test('a lost record is found before a last one that is the same', async (t) => {
  const machine = new Machine(t);
  const replay =
    (text: string): Work =>
    async (store) =>
      (await store.stream('s')).appendMany([text, 'last'].map((value) => ({ value, timestamp: 1 })));
  await machine.lose(replay('lost'));
  assert.deepEqual((await machine.run(replay('anew'))).sparedBackups, [2]);
});

test('a lost rewind of a consumer is not taken for progress', async (t) => {
  const machine = new Machine(t);
  const moveTo =
    (offset: number): Work =>
    async (store) =>
      (await store.stream('s')).storeOffset('reader', offset);
  await machine.lose(moveTo(2), false, (store) => append(10, 'common ')(store).then(() => moveTo(8)(store)));
  assert.deepEqual((await machine.run(idle)).sparedBackups, [2]);
});

test('lost records are found beneath a backup that has trimmed them', async (t) => {
  const machine = new Machine(t);
  await machine.run(append(10, 'common '));
  machine.snapshot();
  for (const work of [append(20, 'lost '), trimAll]) await machine.run(work, { keep: 2 });
  machine.goBack();
  await machine.run((store) => append(50, 'new ')(store).then(() => trimAll(store)), { keep: 2 });
  assert.equal(await machine.listed(), '2 spared,3,4');
});

const REVISIONS: Readonly<Record<string, (stream: Stream, value: number) => Promise<unknown>>> = {
  'a setting': (stream, value) => stream.configure({ retention: { maxBytes: value * 1e9 } }),
  metadata: (stream, value) => stream.configure({ metadata: { value: `${value}` } }),
  'a consumer offset': (stream, value) => stream.storeOffset('reader', value),
};
for (const [name, revise] of Object.entries(REVISIONS)) {
  for (const mode of [{}, { wal: false }] as const) {
    test(`${name} that was lost is told from a later change${'wal' in mode ? ', without a WAL' : ''}`, async (t) => {
      let skew = 0;
      const machine = new Machine(
        t,
        skewedBy(() => skew),
        mode,
      );
      const set =
        (value: number): Work =>
        async (store) => ((skew += 1_000), revise(await store.stream('s'), value));
      await machine.lose(set(1));
      await machine.run(append(1, 'new '));
      assert.equal(await machine.listed(), '2 spared,3');
      for (const [index, days] of [0, 2, -2, 0].entries()) {
        skew += days * 86_400_000;
        await machine.run(set(2 + index), { keep: 2 }, index % 2 === 1);
      }
      rmSync(machine.dir, { recursive: true });
      await restore(machine.target, { dir: machine.dir, sameStore: true });
      await machine.run(idle);
      assert.equal(await machine.listed(), '2 spared,8');
    });
  }
}

test('one stream that differs is found among more than are compared', async (t) => {
  const machine = new Machine(t);
  const names = numbered(3 * SAMPLES_MAX, 's');
  const first: Work = (store) => Promise.all(names.map((name) => append(1, 'common ', name)(store)));
  await machine.lose(append(1, 'lost ', 's40'), true, first);
  assert.deepEqual((await machine.run(merged(append(2, 'new ', 's40')))).sparedBackups, [2]);
});

test('a restore with the same id spares the later backups, also beneath one that marked nothing', async (t) => {
  const machine = new Machine(t);
  for (const text of ['a', 'b', 'c']) await machine.run(append(5, text), {});
  rmSync(machine.dir, { recursive: true });
  await restore(machine.target, { dir: machine.dir, backup: 1, sameStore: true });
  assert.deepEqual((await machine.run(append(50, 'new '), {})).sparedBackups, [2, 3]);
  for (const number of [2, 3]) rmSync(join(machine.target, sparedKey(number)));
  const bytes = readFileSync(join(machine.target, backupKey(4)));
  const head = decodeHead(bytes.subarray(0, BACKUP_HEAD_BYTES), backupKey(4), bytes.length);
  bytes.set(encodeHead({ ...head, followsAll: false }));
  writeFileSync(join(machine.target, backupKey(4)), bytes);
  await machine.run(idle, { keep: 3 });
  assert.equal(await machine.listed(), '1,2 spared,3 spared,4,5');
});

test('a segment is not replaced by another one of the same name', async (t) => {
  const random = new SeededRandom(1);
  t.mock.method(random, 'bytes', (length: number) => new Uint8Array(length).fill(7));
  const machine = new Machine(t, { ...SINGLE_THREAD, random });
  await machine.lose(append(1, 'lost '));
  await assert.rejects(machine.run(append(1, 'anew ')), coded('ERR_MILLRACE_FOREIGN_FILE', 'new target'));
  assert.deepEqual((await verifyBackup(machine.target, { backup: 2 })).problems, []);
});

test('corrupt backups and segments prevent no later backup', async (t) => {
  const machine = new Machine(t);
  for (const text of ['a', 'b']) await machine.run(append(5, text), {});
  const segments = readdirSync(join(machine.target, 'segments')).map((name) => `segments/${name}`);
  for (const key of [backupKey(1), ...segments]) writeFileSync(join(machine.target, key), 'corrupt');
  await machine.run(merged(idle));
  assert.equal(await machine.listed(), '3');
});

test('no backup is ahead of its own store, through removals, crashes, moves and wrong clocks', async (t) => {
  const random = new SeededRandom(SEED);
  const below = (limit: number): number => random.uint32() % limit;
  let skew = 0;
  const machine = new Machine(
    t,
    skewedBy(() => skew),
  );
  const crashed = `${machine.dir}-crashed`;
  const change: Work = async (store) => {
    const name = `s${below(3)}`;
    const stream = await store.stream(name, { cleanup: name === 's0' ? 'compact' : 'delete' });
    for (const value of numbered(3, `${below(1e6)} `)) await stream.append(value, { key: `${below(3)}` });
    const { firstOffset, nextOffset } = await stream.info();
    const offset = firstOffset + below(nextOffset - firstOffset + 1);
    const endings: Work[] = [idle, merged(idle), () => store.flush(), () => stream.trim(offset)];
    if (name !== 's0')
      endings.push(
        () => stream.truncate({ after: offset - 1 }),
        () => store.deleteStream(name),
      );
    await endings[below(endings.length)]?.(store);
  };
  for (let round = 0; round < 12; round += 1) {
    skew = (below(3) - 1) * 2 * 86_400_000;
    const work: Work = async (store) => {
      for (let step = 0; step < 4; step += 1) await change(store);
    };
    if (round % 4 === 1) {
      const store = await machine.open({ compaction: false });
      await append(3, 'unflushed ', 's1')(store);
      cpSync(machine.dir, crashed, { recursive: true, filter: (path) => !path.includes('LOCK') });
      await store.close();
      rmSync(machine.dir, { recursive: true });
      cpSync(crashed, machine.dir, { recursive: true });
      rmSync(crashed, { recursive: true });
      const reader = await machine.open({ readOnly: true });
      await reader.backup(machine.target).finally(() => reader.close());
    } else if (round % 4 === 3) {
      rmSync(machine.dir, { recursive: true });
      await restore(machine.target, { dir: machine.dir, sameStore: true });
    }
    assert.equal((await machine.run(work, { keep: 3 }, below(2) === 0)).sparedBackups, undefined, `round ${round}`);
  }
});
