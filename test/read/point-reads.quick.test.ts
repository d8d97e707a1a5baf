/** Point reads of chunks that are not cached, from an object store that answers without waiting. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { before, test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { openStore } from '../support/test-store.ts';
import { storedRun } from './stored-run.ts';

before(loadChecksum);

test('a chunk that the object store has at hand is read without waiting, also by many at once', async () => {
  const { segments, run, reads } = await storedRun(0, true);
  await segments.footer(run.objectKey);
  const earlier = reads();
  const found = await Promise.all([0, 1].map((offset) => segments.find(run, offset)));
  assert.deepEqual(
    found.map((record) => record?.value?.toString()),
    ['a', 'b'],
  );
  assert.equal(reads(), earlier);
});

test('a changed byte anywhere in such a chunk is corruption', async () => {
  const { segments, run, content } = await storedRun(0, true);
  const { position, bytes } = (await segments.footer(run.objectKey)).chunk(0);
  const refused = { code: /^ERR_MILLRACE_(SEGMENT_CORRUPT|FORMAT_TOO_NEW)$/ };
  for (let at = position; at < position + bytes; at += 1) {
    content[at]! ^= 1;
    await assert.rejects(segments.find(run, 0), refused, `byte ${at}`);
    content[at]! ^= 1;
  }
  assert.equal((await segments.find(run, 0))?.value?.toString(), 'a');
});

test('every record is found wherever it lies in its chunk, compressed or not, beside a scan', async (t) => {
  const store = await openStore(t, { cacheBytes: 0, wal: { slots: 4, slotBytes: 2 * 1024 * 1024 } });
  const stream = await store.stream('a');
  const random = new SeededRandom(3);
  const values = Array.from({ length: 600 }, (_, index) => {
    const length = index === 100 ? 300_000 : random.below(2_000);
    return index >= 450 ? Buffer.from(random.bytes(length)) : Buffer.alloc(length, `record ${index} `);
  });
  for (let at = 0; at < values.length; at += 20) await stream.appendMany(values.slice(at, at + 20));
  await store.flush();
  const found: unknown[] = [];
  for await (const { offset } of stream.read()) found.push((await stream.get(offset))?.value);
  assert.deepEqual(found, values);
  assert.deepEqual(await Promise.all(values.map(async (_, offset) => (await stream.get(offset))?.value)), values);
});

test('without the kernel, the packages hash and decompress the chunk', () => {
  const url = (path: string): string => JSON.stringify(new URL(path, import.meta.url).href);
  const program = `
    const { Instance, Module } = WebAssembly;
    let refused = 0;
    WebAssembly.Instance = function (module, imports) {
      if (!Module.exports(module).some(({ name }) => name === 'decompress_part')) return new Instance(module, imports);
      refused += 1;
      throw new WebAssembly.CompileError('no SIMD');
    };
    await (await import(${url('../../src/codec/checksum.ts')})).loadChecksum();
    const { segments, run } = await (await import(${url('./stored-run.ts')})).storedRun(0, true, 5_000);
    console.log(refused > 0, String((await segments.find(run, 1)).value) === 'b'.repeat(5_000));`;
  const printed = execFileSync(process.execPath, ['--input-type=module', '--eval', program], { encoding: 'utf8' });
  assert.equal(printed.trim(), 'true true');
});

test('cached chunks of different objects are told apart', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('a');
  const values = ['a', 'b', 'c'];
  for (const value of values) {
    await stream.append(value);
    await store.flush();
  }
  for (let round = 0; round < 3; round += 1) {
    for (const [offset, value] of values.entries()) assert.equal(String((await stream.get(offset))?.value), value);
  }
});

test('records of cached chunks stay whole while other reads evict and free those chunks', async (t) => {
  const store = await openStore(t, { cacheBytes: 200_000, wal: { slots: 4, slotBytes: 2 * 1024 * 1024 } });
  const stream = await store.stream('a');
  const random = new SeededRandom(5);
  const values = Array.from({ length: 400 }, (_, index) =>
    index < 200 ? Buffer.from(random.bytes(4_000)) : Buffer.alloc(4_000, `${index}`),
  );
  await stream.appendMany(values);
  await store.flush();
  const found = await Promise.all(values.map((_, offset) => stream.get(offset)));
  for (const offset of values.keys()) found.push(await stream.get(offset));
  await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(
    found.map((record) => record?.value),
    [...values, ...values],
  );
});
