/** What bodies that do not arrive whole may keep of the server's memory. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { lineMemory } from '../../src/codec/line-memory.ts';
import { ByteCollector } from '../../src/products/lines/byte-collector.ts';
import { LineSplitter } from '../../src/products/lines/line-splitter.ts';
import { BodyMemory } from '../../src/products/server/body-memory.ts';
import { collectGarbage, usedBytes } from '../support/garbage.ts';
import { answerOf, served } from './server-fixture.ts';

const MIB = 1_048_576;
const STAYING = { withdrawal: new AbortController().signal };

function keptBytes(): number {
  collectGarbage();
  return usedBytes();
}

suite('bodies in memory', () => {
  test('a line that arrives byte by byte takes little more memory than its bytes', () => {
    const source = Buffer.alloc(300_000, 'a');
    const splitter = new LineSplitter(lineMemory(1, 65_536), MIB, false);
    const bytes = new ByteCollector();
    const before = keptBytes();
    for (let index = 0; index < source.length; index += 1) {
      for (const _lines of splitter.split(source.subarray(index, index + 1))) assert.fail('no line has ended');
      bytes.push(source.subarray(index, index + 1));
    }
    const grown = keptBytes() - before;
    assert.ok(grown < 8 * MIB, `${grown} bytes for ${2 * source.length} bytes`);
    assert.deepEqual([splitter.pendingBytes, bytes.take().equals(source)], [source.length, true]);
  });

  test('so many huge ones grow at once as fit, and the others go on in turn, or not at all', async () => {
    const memory = new BodyMemory(128 * MIB);
    const gone = new AbortController();
    const rooms = Array.from({ length: 5 }, (_, index) =>
      memory.roomFor(index === 2 ? { withdrawal: gone.signal } : STAYING),
    );
    const done: number[] = [];
    const waits = rooms.map((room, index) =>
      room.hold(33 * MIB).then(
        () => done.push(index),
        () => done.push(-index),
      ),
    );
    await memory.roomFor(STAYING).hold(1_000);
    await setImmediate();
    assert.deepEqual(done, [0, 1]);
    gone.abort();
    rooms[1]?.release();
    await setImmediate();
    assert.deepEqual(done, [0, 1, -2, 3]);
    for (const room of rooms) room.release();
    await Promise.all(waits);
    assert.deepEqual(done, [0, 1, -2, 3, 4]);
    rooms[4]?.release();
    await memory.roomFor(STAYING).hold(33 * MIB);
  });

  test('eight large ones grow at once, however large the largest may be', async () => {
    const memory = new BodyMemory(128 * MIB);
    const rooms = Array.from({ length: 8 }, () => memory.roomFor(STAYING));
    for (const room of rooms) await room.hold(MIB);
    const ninth = memory.roomFor(STAYING).hold(MIB);
    assert.equal(await Promise.race([ninth, setImmediate('waiting')]), 'waiting');
    await rooms[0]?.hold(0);
    await ninth;
  });

  test('a large record waits for those before it to arrive, and for its client alone', async (t) => {
    const serving = await served(t, {}, { wal: { slots: 2, slotBytes: 4 * MIB } });
    await serving.store.stream('s');
    const type = { 'content-type': 'application/octet-stream' };
    const half = Buffer.alloc(200_000, 'x');
    const [first, second, third] = ['a', 'b', 'c'].map((key) =>
      serving.start('POST', `/v1/streams/s/records?key=${key}`, type),
    );
    assert.ok(first !== undefined && second !== undefined && third !== undefined);
    const others = Array.from({ length: 7 }, () => serving.start('POST', '/v1/streams/s/records', type));
    for (const request of [...others, first]) await new Promise((resolve) => request.write(half, resolve));
    second.end(half);
    third.on('error', () => undefined);
    third.write(half);
    const answers = [first, second, ...others].map(answerOf);
    third.destroy();
    for (const request of [first, ...others]) request.end(half);
    for (const answer of await Promise.all(answers)) assert.equal(answer.status, 200);
    const { nextOffset } = await (await serving.store.stream('s')).info();
    assert.equal(nextOffset, 9);
  });
});
