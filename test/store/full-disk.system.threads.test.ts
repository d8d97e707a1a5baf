/** The way out of a disk without a free byte. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import type { OpenOptions, Store, Stream } from '../../src/index.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { openIn } from '../../src/store/open/open.ts';
import { SmallDisk } from '../support/small-disk.ts';
import { collect } from '../support/test-store.ts';

const OPTIONS = { dir: '/store', wal: { slots: 2, slotBytes: 256 * KIB } };
const PRODUCER_SLOT = '/store/wal/lane-001-slot-000.wal';
const FULL = { code: 'ERR_MILLRACE_DISK_FULL', message: /trim .*delete a stream/ };

class Machine extends SmallDisk {
  readonly random = new SeededRandom(1);
  readonly #isQuota: boolean;

  constructor(isQuota = false) {
    super(4 * MIB);
    this.#isQuota = isQuota;
  }

  async life<T>(work: (stream: Stream, store: Store) => Promise<T>, options: Partial<OpenOptions> = {}): Promise<T> {
    const store = await openIn(this.environment(this.#isQuota), { ...OPTIONS, ...options });
    try {
      return await work(await store.stream('s'), store);
    } finally {
      await store.close().catch((error: unknown) => assert.equal((error as typeof FULL).code, FULL.code));
    }
  }

  /** Appends until the disk is full. Returns the number of acknowledged records. */
  async overflow(beside?: (stream: Stream, store: Store, offset: number) => Promise<unknown>): Promise<number> {
    let count = 0;
    const appending = this.life(async (stream, store) => {
      for (; ; count += 1) {
        await stream.append(this.random.bytes(20_000));
        await beside?.(stream, store, count);
      }
    });
    await assert.rejects(appending, FULL);
    this.fill();
    return count;
  }

  async goesOn(): Promise<void> {
    await this.life(async (stream, store) => {
      const offset = await stream.append('again');
      await store.flush();
      assert.equal((await stream.get(offset))?.value?.toString(), 'again');
      assert.deepEqual((await store.verify()).problems, []);
    });
    assert.equal(this.usedBytes('/store/RESERVE'), MIB);
  }
}

for (const isQuota of [false, true]) {
  suite(isQuota ? 'an exhausted quota' : 'a full disk', () => {
    test('refuses new metadata, and the manifest stays writable', async () => {
      const machine = new Machine(isQuota);
      const metadata = { text: 'x'.repeat(16_000) };
      await machine.life((stream) => stream.configure({ metadata }));
      const count = await machine.overflow();
      await machine.life(async (stream, store) => {
        await assert.rejects(stream.configure({ metadata: { ...metadata, more: 1 } }), FULL);
        const names = Array.from({ length: 40 }, (_, index) => `new ${index}`);
        await Promise.all(names.map((name) => assert.rejects(store.stream(name, { metadata }), FULL)));
        await store.stream('s', { metadata });
        await stream.configure({ metadata: null });
        await stream.trim(count);
      });
      await machine.goesOn();
    });

    test('is left by a trim, after restarts that read every record and leave the reserve', async () => {
      const machine = new Machine(isQuota);
      const count = await machine.overflow();
      const reserves = new Set<number>();
      for (let restart = 0; restart < 8; restart += 1) {
        await machine.life(async (stream, store) => {
          assert.ok((await collect(stream.read())).length >= count);
          await assert.rejects(store.flush(), FULL);
          await store.compact();
        });
        machine.fill();
        reserves.add(machine.usedBytes('/store/RESERVE'));
      }
      assert.equal(reserves.size, 1);
      await machine.life((stream) => stream.trim(count >> 1));
      await machine.goesOn();
      await machine.life(async (stream) => assert.ok((await collect(stream.read())).length > count - (count >> 1)));
    });

    test('is left by a trim although an idle consumer holds every segment', async () => {
      const machine = new Machine(isQuota);
      const count = await machine.overflow(async (stream, _, offset) => {
        if (offset === 0) await stream.storeOffset('idle', 0, { durable: true });
      });
      await machine.life((stream) => stream.trim(count >> 1));
      await machine.goesOn();
      const gaps: number[] = [];
      const resuming = { from: { reference: 'idle' }, limit: 1, skipped: (from: number) => void gaps.push(from) };
      await machine.life((stream) => collect(stream.read(resuming)));
      assert.deepEqual(gaps, [1]);
    });

    test('is left by deleting a stream that shares every segment with a small one', async () => {
      const machine = new Machine(isQuota);
      const count = await machine.overflow(async (_, store) => (await store.stream('small')).append('x'));
      await machine.life((_, store) => store.deleteStream('s'));
      await machine.goesOn();
      await machine.life(async (_, store) => {
        assert.ok((await collect((await store.stream('small')).read())).length >= count);
      });
    });

    test('is left by trimming unflushed records that outweigh the segments', async () => {
      const machine = new Machine(isQuota);
      await machine.life((stream) => stream.append(machine.random.bytes(100_000)));
      machine.fill();
      await machine.overflow();
      await machine.life(async (stream) => stream.trim((await stream.info()).nextOffset));
      await machine.goesOn();
    });

    test('is left by deleting a stream whose unflushed records outweigh its segments', async () => {
      const machine = new Machine(isQuota);
      await machine.life((stream) => stream.append(machine.random.bytes(100_000)));
      machine.fill();
      await machine.overflow();
      assert.equal(await machine.life((_, store) => store.deleteStream('s')), true);
      await machine.goesOn();
    });
  });
}

test('trims that free nothing leave half of the reserve to one that does', async () => {
  const machine = new Machine();
  await machine.life((stream) => stream.appendMany(Array.from({ length: 2_000 }, () => machine.random.bytes(100))));
  machine.disk.put('/store/RESERVE', new Uint8Array(MIB / 2));
  machine.fill();
  await machine.life(async (stream) => {
    await assert.rejects(async () => {
      for (let offset = 1; offset < 2_000; offset += 1) await stream.trim(offset);
    }, FULL);
  });
  await machine.life((stream) => stream.trim(2_000));
  assert.equal(machine.usedBytes('/store/objects'), 0);
});

test('a store that has not stopped goes on without being opened again', async () => {
  const machine = new Machine();
  await machine.life(async (stream, store) => {
    await stream.append(machine.random.bytes(200_000));
    await store.flush();
    machine.fill();
    await stream.trim(1);
    await stream.append('again');
    await store.flush();
  });
});

test('a grace that was given is kept on a full disk', async () => {
  const machine = new Machine();
  const count = await machine.overflow();
  const options = { compaction: { deleteGrace: 60_000 } };
  const before = machine.usedBytes('/store/objects');
  await machine.life((stream) => stream.trim(count >> 1), options);
  assert.equal(machine.usedBytes('/store/objects'), before);
  machine.time.advance(60_000);
  await machine.life(() => Promise.resolve(), options);
  await machine.goesOn();
});

test('garbage makes way for a flush before its grace has passed', async () => {
  const machine = new Machine();
  await machine.life(async (stream) => {
    await stream.configure({ retention: { maxBytes: 512 * KIB } });
    for (let index = 0; index < 400; index += 1) await stream.append(machine.random.bytes(20_000));
  });
  await machine.goesOn();
});

test('a producer whose files do not fit leaves none behind', async () => {
  const machine = new Machine();
  await machine.life(async (_, store) => {
    machine.capacity = machine.usedBytes('/') + 300 * KIB;
    await assert.rejects(store.producer(), { code: FULL.code });
    assert.equal(machine.usedBytes(PRODUCER_SLOT), 0);
    machine.fill();
  });
  await machine.life(() => Promise.resolve());
});

test('a lane whose creation was interrupted does not keep the store from opening', async () => {
  const machine = new Machine();
  await machine.life((stream) => stream.append(machine.random.bytes(100_000)));
  const { onCall } = machine.disk;
  machine.disk.onCall = ({ path }) => (path.includes('lane-001-slot-001') ? { error: 'EIO' } : undefined);
  await machine.life((_, store) => assert.rejects(store.producer()));
  machine.disk.onCall = onCall;
  assert.notEqual(machine.usedBytes(PRODUCER_SLOT), 0);
  machine.fill();
  await machine.life((stream) => stream.trim(1));
  await machine.goesOn();
});
