/** One batch body in each compression format. The LZ4 and zstd frames were written by the reference tools. */
import { createRequire } from 'node:module';
import { gzipSync } from 'node:zlib';
import { BATCH_HEADER_BYTES, CODEC } from '../../../src/products/kafka/records/batch-format.ts';
import { batchOf } from './batches.ts';

/** The long one spans several blocks, with matches from one into the next. */
export const SAMPLE_VALUES: string[] = [
  Array.from({ length: 40 }, (_, index) => `order ${index ** 5} of ${index % 7}`).join(),
  'flour and water, '.repeat(8_000),
  'order 1024 of 4',
];
export const SAMPLE_BODY: Buffer = batchOf(SAMPLE_VALUES).subarray(BATCH_HEADER_BYTES);

/** `lz4 -B4 -BD -BX --content-size` */
const LZ4 = `
BCJNGFxARRYCAAAAAABz4wIAAPIGxAsAAAABtgtvcmRlciAwIG9mIDAsDQBjMSBvZiAxDQBzMzIgb2YgMg4AgzI0MyBvZiAzDwCTMTAyNCBvZiA0EACT
MzEyNSBvZiA1EACTNzc3NiBvZiA2EABYMTY4MDdrAFgzMjc2OG8AWDU5MDQ5cgBRMTAwMDCfAAV1AEE2MTA1pAAEdwBCMjQ4OKgABHkAUTM3MTI5qwAE
ewBCNTM3OK0ABOcAUTc1OTM3rwAE7ABSMTA0ODWyAATxAGExNDE5ODW0AAWAAEI4ODk1tgAGgQBBNzYwObgABYIAFTK5AASDAGE0MDg0MTC6AASEAFI1
MTUzNrsABIUAUjY0MzYzZwEEhQBSNzk2Mja9AASFAFI5NzY1Nm0BFDRdAVIxODgxM78ABIYAYjE0MzQ4OXQBBIcAYjE3MjEwM8EABIgAYjIwNTExMXoB
BIkANTI0M8MABIoAYjI4NjI5MX4BBIsAYjMzNTU0NMUABIwAYjM5MTM1M4IBBIwAYjQ1NDM1NMcABIwAYjUyNTIxOIYBBIwAYjYwNDY2McgABIwAYjY5
MzQzOYgBBIwAYjc5MjM1MT8CBIwAYjkwMjI0MYoB/w40AJDNEAAAAgGAzRBmbG91ciBhbmQgd2F0ZXIsIBEA////////////////////////////////
////////////////////////////////////////////////////////////////////////////////////////////////////////////////////
////////////////////////////////////////////////////////////////////////////////////////////////////////////////////
/////////////////////////////////////////////////////////////////////////+ZQYXRlcizIJTw9CgEAAA8C/f//////////////////
////////////////////////////////////////////////////////////////////////////////////////////////////////////////////
////////////////////////////////////////////////////////////////////////////////////////////////////////////////////
///////////////////////////////////////////////////////////////////////////////////////////oUHRlciwg32BV/UUAAAD/AmZs
b3VyIGFuZCB3YXRlciwgEQD/////////////////////////////IPAIACoAAAQBHm9yZGVyIDEwMjQgb2YgNAA5aLSCAAAAAJmsTWQ=`;

/** `zstd -19 --no-check --no-content-size` */
const ZSTD = `
KLUv/QBATAkAthIxGLDpbN2ScfoGApG66GEKmZmZmbN4mW7Qti0AJgAmAPdqv86N2eZ8zN29K2HW4ulKmKVouRJmpSKuhFmYd4WthFm2GuRomGEKAAAY
qMmpjMm5t2enbsr4b9zO++69/qfc62q3nb+t6J2bj9eJ6a54a8cWq/m5eZ+YqruZt/fIjpiKr3e3hs5ph31t75qb5363yMv9ioz8nRqraBDHgNaxGKt5
GCUhqigQAICoJOD/FNHe+Tbxu/dT85n7mNV42w8XV1E3NS+oIShCCLRU77UG4AIJRuwBEVAIREJKCLf9///P+POTKmBZQD/EETlXYzLgwin+5IQ+VBcC
OoDMeDALphDWDiIIKoD7vT7Bb/SywM8DrOuHXHXH2WJMHiHcDZDIrbAYwiXUpQAAQAAqAAAEAR4AAsD5FWKnrBj1Ewg=`;

const snappy = createRequire(import.meta.url)('snappyjs') as { compress(bytes: Buffer): Buffer };

export function rawSnappy(bytes: Buffer): Buffer {
  return snappy.compress(bytes);
}

function xerialSnappy(bytes: Buffer): Buffer {
  const parts: Buffer[] = [Buffer.from('82534e41505059000000000100000001', 'hex')];
  for (let at = 0; at < bytes.length; at += 32_768) {
    const [size, block] = [Buffer.alloc(4), rawSnappy(bytes.subarray(at, at + 32_768))];
    size.writeInt32BE(block.length);
    parts.push(size, block);
  }
  return Buffer.concat(parts);
}

export const COMPRESSED_SAMPLES = [
  { name: 'gzip', codec: CODEC.gzip, bytes: gzipSync(SAMPLE_BODY) },
  { name: 'raw Snappy', codec: CODEC.snappy, bytes: rawSnappy(SAMPLE_BODY) },
  { name: 'xerial Snappy', codec: CODEC.snappy, bytes: xerialSnappy(SAMPLE_BODY) },
  { name: 'LZ4', codec: CODEC.lz4, bytes: Buffer.from(LZ4, 'base64') },
  { name: 'zstd', codec: CODEC.zstd, bytes: Buffer.from(ZSTD, 'base64') },
].map((sample) => ({
  ...sample,
  batch: batchOf(SAMPLE_VALUES, { attributes: sample.codec, body: () => sample.bytes }),
}));
