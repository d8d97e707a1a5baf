/** Records that an export could lose or confuse with each other. */
import type { StreamRecord } from '../../../src/index.ts';

const BINARY = Buffer.from([0xff, 0, 0xc3, 0x28]);
const VALUES = [
  '{"id":9007199254740993}',
  '{"id":-123456789012345678901234567890}',
  '{\r\n  "id": 18446744073709551615\n}\n',
  '\ufeff{"id":4}',
  String.raw`{"id":5,"cut":"\ud83d \uDE00 \\ud83d \ud83d\ud83d\ude00"}`,
  ...['null', '"null"', 'text', '"text"', '', '""', ' 1', '007', '1e999', 'true', 'TRUE', 'NaN', '{"a":1,}', '[1] [2]'],
  ...['a\nb\0\u2028é😀', '\u00a0[]', '{"base64":"/w=="}', '{"a":1,"a":2}', '1},"offset":{'],
  ...[500, 20_000].map((depth) => '['.repeat(depth) + ']'.repeat(depth)),
].map((text) => Buffer.from(text));
const CONTENTS = [null, Buffer.alloc(0), Buffer.from('"ké\ny'), BINARY];
const TIMESTAMPS = [1_769_860_800_123, 0, -1, Date.UTC(10_000, 0) - 1, Number.MIN_SAFE_INTEGER];

export const AWKWARD: readonly Omit<StreamRecord, 'offset' | 'epoch'>[] = [
  ...VALUES,
  null,
  BINARY,
  Buffer.from('"\xe9"', 'latin1'),
].map((value, index) => ({
  value,
  key: CONTENTS[index % CONTENTS.length] ?? null,
  timestamp: TIMESTAMPS[index % TIMESTAMPS.length] ?? 0,
  headers: CONTENTS.slice(0, index % 6).map((content) => ['sa"mé', content]),
}));
