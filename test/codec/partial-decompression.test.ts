/** Decompression that stops early, against decompression of the whole. */
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import * as fc from 'fast-check';
import { loadChecksum, xxh64 } from '../../src/codec/checksum.ts';
import { CODEC, decompressLazily } from '../../src/codec/compression.ts';
import { memoryInPlace, xxh64InPlace } from '../../src/codec/in-place.ts';
import { KERNEL_SLACK_BYTES, startChunkKernel } from '../../wasm/kernel.ts';
import { compressLz4Block, xxh64InKernel } from '../../wasm/lz4.ts';
import { compressWithPackage, decompressWithPackage } from '../../wasm/lz4-package.ts';

const CORRUPT = { code: 'ERR_MILLRACE_SEGMENT_CORRUPT' };
const GUARD = 0xa5;

/** Noise, runs and words that come again: literals and matches of every length, near and far. */
const contents = fc
  .tuple(
    fc.array(fc.uint8Array({ minLength: 1, maxLength: 70, size: 'max' }), { minLength: 1, maxLength: 20 }),
    fc.array(fc.tuple(fc.nat(), fc.oneof(fc.constant(1), fc.nat(20)), fc.uint8Array()), { maxLength: 80, size: 'max' }),
  )
  .map(([words, uses]) =>
    Buffer.concat(
      uses.flatMap(([word, times, noise]) => [...Array<Uint8Array>(times).fill(words[word % words.length]!), noise]),
    ),
  );
const steps = fc.array(fc.nat(3_000), { maxLength: 20 });

function lines(count: number): Buffer {
  return Buffer.from(Array.from({ length: count }, (_, index) => `{"line":${index * 7_919}}`).join('\n'));
}

describe('lazy decompression', () => {
  before(loadChecksum);

  it('gives the bytes that were reached, in any steps, from blocks of both compressors, in place or not', async () => {
    await fc.assert(
      fc.property(contents, steps, fc.boolean(), fc.boolean(), (raw, strides, own, inPlace) => {
        const block = (own ? compressLz4Block(raw) : compressWithPackage(raw)).slice();
        const stored = inPlace ? memoryInPlace(block.length + 88).subarray(88) : new Uint8Array(block.length);
        stored.set(block);
        const { bytes, reach } = decompressLazily(CODEC.lz4, stored, raw.length);
        let end = 0;
        for (const stride of [...strides, raw.length]) {
          reach((end += stride));
          assert.ok(raw.subarray(0, end).equals(bytes.subarray(0, end)));
        }
      }),
      { numRuns: 300 },
    );
  });

  it('leaves alone what lies far behind the reached bytes', () => {
    const raw = lines(4_000);
    const { bytes, reach } = decompressLazily(CODEC.lz4, compressLz4Block(raw).slice(), raw.length);
    bytes.fill(GUARD);
    reach(1_000);
    assert.ok(bytes.subarray(8_192).every((byte) => byte === GUARD));
  });

  it('refuses a block that is cut, too short or too long, once its end is reached', () => {
    const raw = lines(4_000);
    const block = compressLz4Block(raw).slice();
    for (const [cut, more] of [
      [1, 0],
      [500, 0],
      [0, 1],
      [0, -1],
    ] as const) {
      const { reach } = decompressLazily(CODEC.lz4, block.subarray(0, block.length - cut), raw.length + more);
      reach(1_000);
      assert.throws(() => reach(Infinity), CORRUPT);
    }
  });

  it('keeps a block that lies in place when the memory has to grow for the result', () => {
    const raw = Buffer.alloc(8 * 2 ** 20, 'millrace');
    const block = compressWithPackage(raw).slice();
    const stored = memoryInPlace(block.length);
    stored.set(block);
    const { bytes, reach } = decompressLazily(CODEC.lz4, stored, raw.length);
    reach(raw.length);
    assert.ok(raw.equals(bytes));
  });

  it('hashes in place as the package does', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300, size: 'max' }), fc.nat(40), (bytes, at) => {
        const placed = memoryInPlace(at + bytes.length).subarray(at);
        placed.set(bytes);
        assert.deepEqual([xxh64InKernel(placed), xxh64InKernel(bytes)], [xxh64(bytes), undefined]);
        assert.equal(xxh64InPlace(bytes), xxh64(bytes));
      }),
    );
  });
});

describe('the kernel, in steps', () => {
  it('judges a corrupt block as it does at once, agrees with the package, and writes nothing outside', async () => {
    const kernel = startChunkKernel();
    kernel.memory.grow(8);
    const memory = new Uint8Array(kernel.memory.buffer);
    const progress = Math.ceil(kernel.__heap_base.value / 8) * 8;
    const [input, output] = [progress + 8, progress + 200_000];
    const corruptions = fc.array(fc.tuple(fc.nat(), fc.oneof(fc.nat(255), fc.constantFrom(0, 15, 255))), {
      maxLength: 3,
    });
    const shortage = fc.oneof(fc.constant(0), fc.nat(100));
    await fc.assert(
      fc.property(contents, corruptions, shortage, shortage, steps, (raw, corruption, cut, less, strides) => {
        const whole = compressLz4Block(raw);
        const block = whole.slice(0, Math.max(1, whole.length - cut));
        for (const [at, value] of corruption) block[at % block.length] = value;
        const capacity = Math.max(0, raw.length - less);
        const end = output + capacity + KERNEL_SLACK_BYTES;
        memory
          .fill(0, progress, input)
          .fill(GUARD, output - 4_096, end + 4_096)
          .set(block, input);
        let restored = 0;
        for (const stride of [...strides, 2 ** 31]) {
          const wanted = restored + stride;
          restored = kernel.decompress_part(input, block.length, output, capacity, progress, wanted);
          if (restored < 0 || new Uint32Array(memory.buffer, progress)[0] === block.length) break;
          assert.ok(restored >= wanted && restored <= capacity);
        }
        const stepwise = memory.slice(output, output + Math.max(0, restored));
        assert.equal(kernel.decompress(input, block.length, output, capacity), restored);
        for (const at of [output - 4_096, end])
          assert.ok(memory.subarray(at, at + 4_096).every((byte) => byte === GUARD));
        const expected = restored > 0 ? decompressWithPackage(block, restored) : undefined;
        if (expected !== undefined) assert.ok(Buffer.from(stepwise).equals(expected));
      }),
      { numRuns: 1_000 },
    );
  });
});
