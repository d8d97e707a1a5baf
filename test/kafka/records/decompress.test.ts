import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { it } from 'node:test';
import zlib from 'node:zlib';
import { LoopShare } from '../../../src/base/loop-share.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { CODES, KafkaError } from '../../../src/products/kafka/errors.ts';
import { CODEC } from '../../../src/products/kafka/records/batch-format.ts';
import { decompress, releaseDecompressed } from '../../../src/products/kafka/records/decompress.ts';
import { MIB } from '../../../src/limits/limits.ts';
import { COMPRESSED_SAMPLES, rawSnappy, SAMPLE_BODY } from './compressed-samples.ts';

const MALFORMED = { code: CODES.INVALID_RECORD };
const TOO_LARGE = { code: CODES.MESSAGE_TOO_LARGE };
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');
const decode = (codec: number, bytes: Buffer, max = MIB): Promise<Buffer> =>
  decompress(codec, bytes, max, new LoopShare());

/** Skewed noise, with repeats of many distances and lengths. */
function compressible(length: number): Buffer {
  const random = new SeededRandom(length);
  const bytes = Buffer.alloc(length);
  const alphabet = 2 << random.below(8);
  for (let at = 0; at < length;) {
    bytes[at++] = random.below(1 + random.below(alphabet));
    const distance = 1 + random.below(Math.min(at, 1 << random.below(18)));
    const end = Math.min(length, at + (random.below(8) === 0 ? random.below(1 << random.below(10)) : 0));
    for (; at < end; at += 1) bytes[at] = bytes[at - distance] as number;
  }
  return bytes;
}
const INPUTS = [0, 30, 700, 9_000, 300_000].map(compressible);

for (const { name, codec, bytes } of COMPRESSED_SAMPLES) {
  it(`decodes ${name} up to exactly the limit, and only whole`, async () => {
    assert.deepEqual(await decode(codec, bytes, SAMPLE_BODY.length), SAMPLE_BODY);
    await assert.rejects(decode(codec, bytes, SAMPLE_BODY.length - 1), TOO_LARGE);
    await assert.rejects(decode(codec, bytes.subarray(0, -1)), MALFORMED);
  });

  it(`decodes or refuses corrupt ${name}`, async () => {
    const random = new SeededRandom(1);
    for (let round = 0; round < 200; round += 1) {
      const corrupted = Buffer.from(bytes);
      corrupted[random.below(1 + random.below(bytes.length))] = random.below(256);
      await decode(codec, corrupted).catch((error: unknown) => assert.ok(error instanceof KafkaError, String(error)));
    }
  });
}

const TOOL_FLAGS = { lz4: ['-B4', '-B4 -BD -BX', '-9'], zstd: ['--fast=3', '-3 --long=27', '-16'] };
for (const tool of ['lz4', 'zstd'] as const) {
  const skip = spawnSync(tool, ['--version']).status !== 0 && `${tool} is not installed`;
  it(`decodes the frames of the ${tool} program, and checks their checksums`, { skip }, async () => {
    for (const flags of TOOL_FLAGS[tool]) {
      const frames = INPUTS.map((input) => execFileSync(tool, ['-qc', ...flags.split(' ')], { input }));
      const all = Buffer.concat([hex('532a4d18 02000000 ffff'), ...frames]);
      assert.ok((await decode(CODEC[tool], all)).equals(Buffer.concat(INPUTS)), flags);
      await assert.rejects(decode(CODEC[tool], all.fill(0, all.length - 4)), /checksum/);
    }
  });

  it(`decodes one large frame of the ${tool} program up to exactly the limit, and only whole`, { skip }, async () => {
    const input = INPUTS.at(-1)!;
    for (const flags of TOOL_FLAGS[tool]) {
      const frame = execFileSync(tool, ['-qc', ...flags.split(' ')], { input });
      assert.ok((await decode(CODEC[tool], frame, input.length)).equals(input), flags);
      assert.equal((await decode(CODEC[tool], Buffer.concat([frame, frame]))).length, 2 * input.length);
      await assert.rejects(decode(CODEC[tool], frame, input.length - 1), TOO_LARGE);
      for (const cut of [1, 4, 5, 900]) await assert.rejects(decode(CODEC[tool], frame.subarray(0, -cut)), MALFORMED);
      await assert.rejects(decode(CODEC[tool], frame.fill(0, frame.length - 4)), /checksum/);
    }
  });
}

it('decodes what another implementation of Snappy writes', async () => {
  for (const input of INPUTS) assert.ok((await decode(CODEC.snappy, rawSnappy(input))).equals(input));
});

it('believes no declared size', async () => {
  await assert.rejects(decode(CODEC.snappy, hex('ffffffff0f 0061')), TOO_LARGE);
  await assert.rejects(decode(CODEC.snappy, hex('05 0061')), MALFORMED);
  await assert.rejects(decode(CODEC.snappy, hex('05 fc faffffff 00')), MALFORMED);
  await assert.rejects(decode(CODEC.zstd, hex('28b52ffd a0 ffffff7f 090000 61')), TOO_LARGE);
  await assert.rejects(decode(CODEC.zstd, hex('28b52ffd 20 02 090000 61')), MALFORMED);
  await assert.rejects(decode(CODEC.zstd, hex('28b52ffd 00 ff 090000 61')), TOO_LARGE, 'a window of terabytes');
});

it('decodes the rare forms that other compressors may choose', async () => {
  assert.equal(String(await decode(CODEC.snappy, hex('05 0061 0f01000000'))), 'aaaaa', 'a distance of four bytes');
  const repeatedLiteral = hex('28b52ffd 60 2c00 250000 c512 61 00');
  assert.equal(String(await decode(CODEC.zstd, repeatedLiteral)), 'a'.repeat(300));
  const farMatch = hex(`28b52ffd 00 80 180000 78797a ${'020010 61'.repeat(257)} 550000 00 01 54 001900 06000202`);
  assert.equal(String((await decode(CODEC.zstd, farMatch, 33 * MIB)).subarray(-4)), 'axyz');
});

it('names what is wrong with a frame', async () => {
  const cases: [number, string, RegExp][] = [
    [CODEC.snappy, '8080808080 00', /longer than five bytes/],
    [CODEC.lz4, `04224d18 604082 01000180 ${'00'.repeat(65_537)}`, /larger than its frame allows/],
    [CODEC.lz4, `04224d18 604082 07010000 1f61 0100 ${'ff'.repeat(257)} 00 00`, /more than its frame allows/],
    [CODEC.lz4, '04224d18 5c40 4516020000000000 73 00000000', /declared size/],
  ];
  for (const [codec, frame, message] of cases)
    await assert.rejects(decode(codec, hex(frame)), { ...MALFORMED, message });
});

it('refuses a match in front of the output', async () => {
  await assert.rejects(decode(CODEC.snappy, hex('05 0061 0102')), /outside the window/);
});

it('refuses a zstd block whose few bytes describe gigabytes of matches', async () => {
  const frame = hex('28b52ffd 00 58 400000 6161616161616161 4d0000 00 ffffff 54 000034 01');
  await assert.rejects(decode(CODEC.zstd, frame), MALFORMED);
});

it('decodes every frame of a zstd batch and every member of a gzip batch, and drops no bytes behind a frame', async () => {
  const parts = [...INPUTS, Buffer.alloc(MIB), ...INPUTS];
  for (const count of [3, parts.length]) {
    const whole = Buffer.concat(parts.slice(0, count));
    const frames = Buffer.concat(parts.slice(0, count).map((part) => zlib.zstdCompressSync(part)));
    const members = Buffer.concat(parts.slice(0, count).map((part) => zlib.gzipSync(part)));
    assert.ok((await decode(CODEC.zstd, frames, 2 * MIB)).equals(whole));
    assert.ok((await decode(CODEC.gzip, members, 2 * MIB)).equals(whole));
    for (const rest of ['00', '28b52f', '0102030405'])
      await assert.rejects(decode(CODEC.zstd, Buffer.concat([frames, hex(rest)]), 2 * MIB), MALFORMED);
  }
});

it('lets the event loop turn during a bomb', async () => {
  const bombs = [
    [CODEC.zstd, hex(`28b52ffd 00 58 ${'020010 61'.repeat(10_000)}`)],
    [CODEC.lz4, hex(`04224d18 604082 ${`07010000 1f61 0100 ${'ff'.repeat(256)} 00 1061`.repeat(300)}`)],
  ] as const;
  for (const [codec, bomb] of bombs) {
    let turns = 0;
    let next = setImmediate(function count() {
      turns += 1;
      next = setImmediate(count);
    });
    await assert.rejects(
      decode(codec, bomb, 16 * MIB).finally(() => clearImmediate(next)),
      TOO_LARGE,
    );
    assert.ok(turns >= 15, `${turns} turns`);
  }
});

it('gives a usual batch no buffer of a MiB, and frees none that is shared', async () => {
  const records = Buffer.from(Buffer.from(new SeededRandom(1).bytes(8_192)).toString('hex'));
  for (const [codec, compress] of [
    [CODEC.gzip, zlib.gzipSync],
    [CODEC.zstd, zlib.zstdCompressSync],
  ] as const) {
    const decoded = await decode(codec, compress(records), 64 * MIB);
    assert.deepEqual([decoded, decoded.buffer.byteLength < MIB / 4], [records, true]);
    releaseDecompressed(decoded);
    assert.equal(decoded.length, 0);
  }
  const pooled = Buffer.from('shared');
  releaseDecompressed(pooled);
  assert.equal(String(pooled), 'shared');
});
