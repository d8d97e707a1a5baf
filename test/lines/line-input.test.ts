/** From the bytes of an input to its records. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { constants, gzipSync, zstdCompressSync } from 'node:zlib';
import * as fc from 'fast-check';
import { lineMemory } from '../../src/codec/line-memory.ts';
import { isMillraceError } from '../../src/errors/millrace-error.ts';
import { BoundedAppender, listOf } from '../../src/products/lines/bounded-appender.ts';
import { appendLines, type LineInputOptions } from '../../src/products/lines/line-input.ts';
import { LineLedger } from '../../src/products/lines/line-ledger.ts';
import { splitAt, fileOf, places } from '../support/input-samples.ts';

const memory = lineMemory(1, 4_096);
const KEYED = { keyField: 'id' };
const JSON_FORMAT = { format: 'json' } as const;
const RECORDS = { format: 'records', isFormatAssumed: false } as const;
const NAMED = { isFormatAssumed: false };

interface Outcome {
  /** In Latin-1, which keeps every byte. */
  readonly values: (string | undefined)[];
  readonly warnings: string[];
  error?: string;
  details?: unknown;
}

/** `taken` sees the outcome each time that the next chunk is asked for. */
async function outcomeOf(
  chunks: readonly Buffer[],
  options: Partial<LineInputOptions> = {},
  taken?: (outcome: Outcome) => void,
): Promise<Outcome> {
  const outcome: Outcome = { values: [], warnings: [] };
  const appender = new BoundedAppender({
    appendOrThrow: (records) => {
      for (const { value } of listOf(records)) outcome.values.push(value?.toString('latin1'));
      return Promise.resolve(0);
    },
  });
  // As of a file: each chunk overwrites the one before.
  async function* input(): AsyncGenerator<Buffer> {
    for (const chunk of chunks) {
      const copy = Buffer.from(chunk);
      yield await Promise.resolve(copy);
      copy.fill(0xee);
      taken?.(outcome);
    }
  }
  await appendLines(input(), memory, appender, {
    format: 'lines',
    isFormatAssumed: true,
    raw: false,
    crlf: false,
    maxLineBytes: 100_000,
    maxRecordBytes: 100_000,
    names: { raw: 'RAW', lines: 'LINES', json: 'JSON', records: 'RECORDS', path: 'PATH', unit: 'UNIT', order: 'ORDER' },
    warn: (warning) => outcome.warnings.push(warning),
    pace: (work) => work,
    ...options,
  }).catch((error: unknown) => {
    assert.ok(isMillraceError(error), String(error));
    outcome.error = `${error.code}: ${error.message}`;
    outcome.details = error.details;
  });
  return outcome;
}

/** The outcome of an input, which has to be the same in one chunk as byte by byte. Text is taken as Latin-1. */
async function read(input: string | Buffer, options: Partial<LineInputOptions> = {}): Promise<Outcome> {
  const bytes = typeof input === 'string' ? Buffer.from(input, 'latin1') : input;
  const whole = await outcomeOf([bytes], options);
  assert.deepEqual(
    await outcomeOf(
      Array.from(bytes, (byte) => Buffer.of(byte)),
      options,
    ),
    whole,
  );
  return whole;
}

async function refused(input: string | Buffer, kept: string[], error: RegExp, options = {}): Promise<void> {
  const outcome = await read(input, options);
  assert.deepEqual(outcome.values, kept);
  assert.match(outcome.error ?? '', error);
}

suite('decoding', () => {
  test('every form gives the lines that it holds, however it is chunked', async () => {
    const line = fc.string({ unit: fc.constantFrom('a', ' ', 'ä', '€', '😀', '\u0a0d', '\u2028') });
    const files = fc.array(line).chain((lines) => fc.tuple(fc.constant(lines), fileOf(lines)));
    await fc.assert(
      fc.property(files, places, async ([lines, file], splits) => {
        const values = lines.map((text) => Buffer.from(text).toString('latin1'));
        assert.deepEqual(await outcomeOf(splitAt(file, splits)), { values, warnings: [] });
      }),
      { numRuns: 400 },
    );
  });

  test('any bytes have the same outcome however they are chunked, and raw ones are only split at LF', async () => {
    const bytes = fc.string({
      unit: fc.constantFrom('\r', '\n', '\r\n', 'a', 'abc', '\0', '\xff\xfe', '\xd8', '\xef\xbb\xbf'),
    });
    await fc.assert(
      fc.property(bytes, fc.integer({ min: 1, max: 12 }), fc.boolean(), async (text, maxLineBytes, crlf) => {
        // How much is stored in front of binary data or of invalid UTF-16 depends on the chunks.
        const { error = '' } = await outcomeOf([Buffer.from(text, 'latin1')]);
        if (!/is binary|UTF-16/.test(error)) await read(text, { maxLineBytes, crlf });
        const values = text === '' ? [] : text.replace(/\n$/, '').split('\n');
        assert.deepEqual(await read(text, { raw: true }), { values, warnings: [] });
      }),
      { numRuns: 2_000 },
    );
  });

  test('a CR stays in text that has an LF, and text may begin like a signature', async () => {
    for (const text of ['1%\r2%\r\ndone\r\n', 'BZh9 is text\n', 'PK\n', '\x1f\x8b\n', '\xef\xbb', '[1]\n[2]\n']) {
      assert.deepEqual(await read(text), { values: text.replace(/\n$/, '').split('\n'), warnings: [] });
    }
  });

  test('without an LF, CR ends lines only in text that ends in CR and has no named format; else a note says so', async () => {
    assert.deepEqual(await read('a\rb\r'), { values: ['a', 'b'], warnings: [] });
    for (const [text, options] of [
      ['10%\r50%\r100%', {}],
      ['a\rb\0\r', {}],
      ['a\rb\r', NAMED],
      ['a\r', NAMED],
      ['{\r"id":1\r}\r', KEYED],
    ] as const) {
      const { values, warnings } = await read(text, options);
      assert.deepEqual([values, warnings.length], [[text], 1]);
      assert.match(warnings.join(), /kept as one line with CRs/);
    }
    assert.deepEqual(await read('a\r', { ...NAMED, crlf: true }), { values: ['a'], warnings: [] });
  });

  test('text that cannot be one line is split at CR, with a note unless all its lines end so', async () => {
    assert.deepEqual(await read('ab\rcd\ref\r', { maxLineBytes: 4 }), { values: ['ab', 'cd', 'ef'], warnings: [] });
    for (const [text, options, expected] of [
      ['ab\rcd\ref\rgh\r\nij\nk\r', { maxLineBytes: 4 }, ['ab', 'cd', 'ef', 'gh', 'ij', 'k']],
      ['ab\rcd\ref', { maxLineBytes: 4 }, ['ab', 'cd', 'ef']],
      ['ab\rcd', { maxLineBytes: 4 }, ['ab', 'cd']],
      ['{"value":"a"}\r{"value":"b"}', RECORDS, ['a', 'b']],
    ] as const) {
      const { values, warnings } = await read(text, options);
      assert.deepEqual([values, warnings.length], [expected, 1]);
      assert.match(warnings.join(), /every CR is taken as a line end/);
      assert.deepEqual((await read(text, { ...options, firstPublishingId: 0 })).values, expected);
    }
  });

  test('numbered text that cannot be one line is split too, with a note about the ids', async () => {
    for (const [text, options, expected] of [
      ['{"value":"a"}\r{"value":"b"}\r', RECORDS, ['a', 'b']],
      ['{"id":1}\r{"id":2}\r', KEYED, ['{"id":1}', '{"id":2}']],
      ['ab\rcd\ref\r', { maxLineBytes: 4 }, ['ab', 'cd', 'ef']],
      ['abcd\r', { maxLineBytes: 4 }, ['abcd']],
    ] as const) {
      const { values, warnings } = await read(text, { ...options, firstPublishingId: 0 });
      assert.deepEqual(values, expected);
      assert.match(warnings.join(), /each of these lines takes a publishing id/);
    }
  });

  test('a CR is white space in JSON that is longer than a record, unless a whole value precedes it', async () => {
    const options = { ...RECORDS, maxRecordBytes: 16 };
    assert.deepEqual(await read('{\r"value":\r"0123456789"}\n', options), { values: ['0123456789'], warnings: [] });
    assert.deepEqual(await read('\r{"value":"a"}\r{"value":"b"}\r', options), { values: ['a', 'b'], warnings: [] });
  });

  test('a line at the limit is taken with CRLF too', async () => {
    assert.deepEqual((await read('abcd\r\nefgh\r\n', { maxLineBytes: 4, crlf: true })).values, ['abcd', 'efgh']);
  });

  test('a line that is too large for a record is measured, up to the limit of a line', async () => {
    const limits = { maxRecordBytes: 4, maxLineBytes: 6, crlf: true };
    const details = { line: 2, maxBytes: 4 };
    for (const end of ['', '\n', '\r\nb\n']) {
      const outcome = await read(`a\n123456${end}`, limits);
      assert.deepEqual([outcome.values, outcome.details], [['a'], { ...details, bytes: 6, maxRecordBytes: 4 }]);
      assert.deepEqual((await read(`a\n1234567${end}`, limits)).details, details);
    }
  });

  test('errors name the remedy for CR line ends with a last LF, and for binary that begins like gzip', async () => {
    await refused('{"id":1}\r{"id":2}\n', [], /line 1: .*not one value per line, use JSON/, KEYED);
    await refused('\x1f\x8b\x08\xff\n', [], /gzip input is truncated or corrupt.* RAW /);
  });

  test('a whole line never waits for the next chunk', async () => {
    for (const chunks of [
      [Buffer.from('B\n'), Buffer.from('a\rb\n')],
      [gzipSync('a\n'), gzipSync('b\n')],
      [zstdCompressSync('a\n'), zstdCompressSync('b\n')],
      [Buffer.from('\ufeffa\n', 'utf16le'), Buffer.from('b\n', 'utf16le')],
    ]) {
      const counts: number[] = [];
      await outcomeOf(chunks, {}, ({ values }) => counts.push(values.length));
      assert.deepEqual(counts, [1, 2]);
    }
  });

  test('gzip that is cut off anywhere is refused, and no half line is stored', async () => {
    const lines = ['the first line', 'the second line', 'the third'];
    const file = gzipSync(lines.join('\n'));
    for (let length = 3; length < file.length; length += 1) {
      const { values, error } = await read(file.subarray(0, length));
      assert.match(error ?? '', /INVALID_ARGUMENT: the gzip input is truncated/);
      assert.deepEqual(values, lines.slice(0, Math.min(2, values.length)));
    }
  });

  test('gzip with a wrong checksum or data behind it is refused, but padding is not', async () => {
    const file = gzipSync('a\n');
    for (const bad of [Buffer.from(file).fill(1, file.length - 8), Buffer.concat([file, Buffer.from('text\n')])]) {
      assert.match((await outcomeOf([bad])).error ?? '', /gzip input is truncated or corrupt/);
    }
    await refused(Buffer.concat([file, Buffer.alloc(3), file]), ['a'], /data follows its padding/);
    assert.deepEqual(await read(Buffer.concat([file, Buffer.alloc(9)])), { values: ['a'], warnings: [] });
  });

  test('invalid UTF-16 is refused behind the lines in front of it', async () => {
    const { values, error } = await outcomeOf(['\ufeffa\n', 'b\udc00\n'].map((text) => Buffer.from(text, 'utf16le')));
    assert.deepEqual(
      [values, error],
      [['a'], 'ERR_MILLRACE_INVALID_ARGUMENT: the UTF-16 input has an unpaired surrogate'],
    );
    await refused(Buffer.from('\ufeffa\nb\ud800', 'utf16le'), ['a'], /UTF-16 input is truncated/);
    await refused(Buffer.from('\ufeffa\nbc', 'utf16le').subarray(0, -1), ['a'], /UTF-16 input is truncated/);
  });

  test('zstd that is cut off anywhere but between frames, corrupt or followed by other data is refused', async () => {
    const frame = zstdCompressSync('a\nbc\n', { params: { [constants.ZSTD_c_checksumFlag]: 1 } });
    const file = Buffer.concat([frame, Buffer.from('502a4d180100000000', 'hex'), frame]);
    assert.deepEqual(await read(file), { values: ['a', 'bc', 'a', 'bc'], warnings: [] });
    const bad = [Buffer.from(file).fill(1, file.length - 2), Buffer.concat([file, Buffer.from('text\n')])];
    for (let cut = 1; cut < frame.length; cut += 1) bad.push(file.subarray(0, -cut));
    for (let cut = 4; cut < frame.length; cut += 1) bad.push(file.subarray(0, cut));
    for (const bytes of bad) assert.match((await outcomeOf([bytes])).error ?? '', /zstd input is truncated or corrupt/);
  });

  test('binary input is refused before any of it is stored, unless it is raw', async () => {
    for (const bytes of [
      Buffer.from('504b03040a0000000000a18c285607a1eadd020000000200000001001c00', 'hex'),
      Buffer.from('fd377a585a000004e6d6b4460200210116000000742fe5a3010001610a000000', 'hex'),
      Buffer.from('89504e470d0a1a0a0000000d49484452000000010000000108060000001f15c489', 'hex'),
      Buffer.from('fffe0000610000006200000063000000640000006500000066000000', 'hex'),
      Buffer.from('{"id":1}\n', 'utf16le'),
      gzipSync(Buffer.from('{"id":1}\n', 'utf16le').swap16()),
    ]) {
      const { values, error } = await outcomeOf([bytes]);
      assert.deepEqual(values, []);
      assert.match(error ?? '', /INVALID_ARGUMENT: the input is binary.* RAW /);
      assert.equal((await outcomeOf([bytes], { raw: true })).error, undefined);
    }
  });

  test('a zstd file may begin with a skippable frame', async () => {
    for (const skipped of ['502a4d180400000001020304', '5f2a4d1800000000']) {
      const file = Buffer.concat([Buffer.from(skipped, 'hex'), zstdCompressSync('a\nb\n')]);
      assert.deepEqual(await read(file), { values: ['a', 'b'], warnings: [] });
    }
  });

  test('runs of NUL make no log binary, but many in one line do, as in tar', async () => {
    const log = Array.from({ length: 30 }, (_, boot) => `cut${'\0'.repeat(boot + 1)}boot ${boot}`);
    assert.deepEqual(await read(log.join('\n')), { values: log, warnings: [] });
    await refused(
      ['a.log', '0000644', '0000000', '0000000', '00000000002', '0', 'ustar', 'a\n'].join('\0'),
      [],
      /binary/,
    );
  });

  test('under a named format, control characters are stored, but a binary file is refused by its signature', async () => {
    const line = 'bad request \x16\x03\x01\x04\x10\x11\x12\x13\x14\x15';
    assert.deepEqual(await read(line, NAMED), { values: [line], warnings: [] });
    for (const start of ['PAR1\x15\x04', 'SQLite format 3\0', 'PK\x03\x04', `${'a.log'.padEnd(257, '\0')}ustar`]) {
      for (const options of [{}, NAMED]) await refused(`${start}\na\n`, [], /is binary/, options);
    }
  });

  test('a log with stray bytes, colours, separators of fields or another encoding is no binary input', async () => {
    const lines = ['a\0b\xff', '\0'.repeat(500), ...Array<string>(20).fill('\x1b[1mcaf\xe9\x0f\x018=FIX\x1f\x07\b')];
    assert.deepEqual(await read(lines.join('\n')), { values: lines, warnings: [] });
  });
});

suite('forms', () => {
  const objects = [{ id: 1 }, { id: 2 }];
  const lines = objects.map((object) => JSON.stringify(object));

  test('JSON that is not a record per line is refused, and the option that is named reads it', async () => {
    for (const [input, advice, options] of [
      [`${JSON.stringify(objects)}\n\n`, /line 1: the input is a JSON array: use JSON/],
      [JSON.stringify(objects, null, 2), /JSON array: use JSON/],
      ['[{"id":1},\r\n{"id":2}]', /JSON array: use JSON/],
      [objects.map((object) => JSON.stringify(object, null, 2)).join('\n'), /spans lines: .*use JSON, with PATH/],
      [`${lines.join('')}\n`, /line.* use JSON/],
      [lines.map((line) => `\x1e${line}\n`).join(''), /line 1: .*RFC 7464\): use JSON/],
      [objects.map((object) => `\x1e${JSON.stringify(object, null, 2)}\n`).join(''), /RFC 7464\): use JSON/],
      [`{"Records":[${lines.join()}]}\n`, /use PATH=Records/, { jsonPath: 'Records' }],
      [lines.map((line) => `{"a":[${line}]}`).join(''), /use PATH=a|with PATH if/, { jsonPath: 'a' }],
      [`{"type":"FeatureCollection","features":[${lines.join()}]}`, /use PATH=features/, { jsonPath: 'features' }],
    ] as const) {
      for (const parsed of [{}, KEYED]) await refused(input, [], advice, parsed);
      await refused(input, [], /use (JSON|PATH)/, RECORDS);
      for (const parsed of [{}, KEYED]) {
        assert.deepEqual(await read(input, { ...JSON_FORMAT, ...options, ...parsed }), { values: lines, warnings: [] });
      }
      assert.equal((await read(input, { raw: true })).values[0], input.split('\n')[0]);
    }
    await refused(JSON.stringify(objects), [], /line 1: the input is a JSON array/, { maxLineBytes: 10 });
    await refused(JSON.stringify({ objects }), [], /TOO_LARGE: line 1 .*use JSON/, { maxLineBytes: 10 });
    await refused('{"offset":0,"timestamp":-5,"key":"k","value":"v"}\n', [], /output of a read: RECORDS .*LINES/);
  });

  test('a page of results is refused as a line, and noted as JSON, also if it is nested or repeated', async () => {
    const page = (length: number): object[] => Array.from({ length }, (_, id) => ({ id }));
    for (const [value, jsonPath, length] of [
      [{ Events: page(101), NextToken: 'x' }, 'Events', 101],
      [{ took: 1, shards: { total: 1 }, hits: { total: 500, hits: page(500) } }, 'hits.hits', 500],
      [{ Records: page(2) }, 'Records', 2],
    ] as const) {
      const text = JSON.stringify(value);
      await refused(text, [], RegExp(`use PATH=${jsonPath};`));
      for (const input of [text, text + text]) {
        assert.match((await read(input, JSON_FORMAT)).warnings.join(), RegExp(`as one record: .*PATH=${jsonPath}$`));
      }
      assert.equal((await read(text, { ...JSON_FORMAT, jsonPath })).values.length, length);
    }
    const order = JSON.stringify({ order: { id: 7, items: page(9) } });
    for (const options of [{}, JSON_FORMAT])
      assert.deepEqual(await read(order, options), { values: [order], warnings: [] });
    const large = JSON.stringify({ id: 7, items: page(100) });
    assert.deepEqual(await read(large, {}), { values: [large], warnings: [] });
    assert.match((await read(large, JSON_FORMAT)).warnings.join(), /as one record: .*PATH=items$/);
    await refused(lines.join(), [], /several JSON values on a line: enclose them in \[ and \], and use JSON/);
  });

  test('errors about the place of the records name the path and its syntax', async () => {
    await refused('[{"id":1}]', [], /PATH takes names joined by dots.*drop it and use JSON$/, {
      ...JSON_FORMAT,
      jsonPath: '$',
    });
    await refused('{"a":[{"id":1}]}', [], /exceeds 10 bytes: .* with PATH$/, { ...JSON_FORMAT, maxLineBytes: 10 });
  });

  test('logs and JSON lines that only resemble those are stored', async () => {
    for (const text of [
      '[2026-01-31 12:00] started [ok]',
      '[12][34] started',
      '[12] {"id":1}',
      '[1769860800,3.5]',
      '[{"id":1}]\n[{"id":2}]',
      '{"Records":[{"id":1}]}\n{"Records":[{"id":2}]}',
      '{"order":7,"items":[{"id":1},{"id":2}]}',
      '{main} started',
    ]) {
      assert.deepEqual(await read(`${text}\n`), { values: text.split('\n'), warnings: [] });
    }
    assert.match((await read('a\rb\rc\n')).warnings.join(), /one line with CRs/);
  });

  test('output that only begins like JSON is stored, as soon as a line shows that', async () => {
    for (const start of ['{\n  port: 3000,', '[\n  { id: 1 },', '[\n  1, 2\n]\nready', '{\n  "port": 1\n}\n\nready']) {
      const values = start.split('\n');
      assert.deepEqual(await read(start), { values, warnings: [] });
      await outcomeOf([Buffer.from(`${start}\n`)], {}, (outcome) => assert.deepEqual(outcome.values, values));
    }
  });

  test('a long JSON document is refused before its end, and one that is cut off at its end', async () => {
    const chunks = [Buffer.from('[\n'), ...Array<Buffer>(200).fill(Buffer.from('{"id":1},\n'.repeat(100)))];
    let taken = 0;
    const { values, error } = await outcomeOf(chunks, {}, () => (taken += 1));
    assert.deepEqual([values, taken < 100], [[], true]);
    assert.match(error ?? '', /a JSON array/);
    await refused('{\n"a": 1,\n"b": 2,\n', [], /spans lines/);
    await refused('[{"id":1},{"i', [], /a JSON array/);
  });

  test('text that begins with a record separator is stored, unless JSON follows it', async () => {
    for (const text of ['\x1ename\x1fvalue\nb', '\x1e\n{}', '\x1e[info] started']) {
      assert.deepEqual(await read(text), { values: text.split('\n'), warnings: [] });
    }
  });

  test('an array and an object that span lines are refused as lines', async () => {
    await refused('[\n1\n]\n{\n"a": 1\n}\n', [], /JSON array: use JSON/);
  });

  test('under a named format, a line is a line', async () => {
    for (const text of [
      '[{"id":1}]',
      '{"a":[{}]}',
      '[\n{}\n]',
      '{"a":"}{"}',
      '\x1e{"id":1}\n\x1e[2]',
      '{"offset":0,"timestamp":5,"key":null}',
    ]) {
      assert.deepEqual(await read(text, NAMED), { values: text.split('\n'), warnings: [] });
    }
  });

  test('a line of several objects is rejected anywhere under a named format, and otherwise as the first', async () => {
    for (const glued of [lines.join(''), lines.join(' ')]) {
      for (const options of [{}, NAMED]) await refused(`${glued}\na\n`, [], /line 1: .*several JSON values/, options);
      await refused(`a\n${glued}\nb\n`, ['a'], /line 2: .*several JSON values/, NAMED);
      assert.deepEqual(await read(`a\n${glued}\nb\n`), { values: ['a', glued, 'b'], warnings: [] });
    }
  });

  test('JSON lines behind an object that spans lines are stored at once, with that object', async () => {
    const values = ['{', '  "port": 1', '}', '{"id":1}'];
    const counts: number[] = [];
    const chunks = values.map((line) => Buffer.from(`${line}\n`));
    const outcome = await outcomeOf(chunks, {}, (sofar) => counts.push(sofar.values.length));
    assert.deepEqual([outcome, counts], [{ values, warnings: [] }, [0, 0, 0, 4]]);
  });

  test('whole lines that are held back are stored when the input is stopped', async () => {
    const signal = AbortSignal.abort();
    const outcome = await outcomeOf([Buffer.from('{\n"port": 1\n}\n{"i')], { signal }, () => signal.throwIfAborted());
    assert.deepEqual(outcome, { values: ['{', '"port": 1', '}'], warnings: [] });
  });

  test('an element that is rejected is named with its byte, and a wrapper with its path', async () => {
    const keyed = { ...JSON_FORMAT, ...KEYED };
    await refused('[{"id":1}, {}]', ['{"id":1}'], /: element 2 at byte 12: field "id" is missing/, keyed);
    assert.deepEqual((await read('[{"id":1}, 2]', keyed)).details, { line: 2, byte: 12 });
    await refused('{\n"a": [{"id":1}]}', [], /element 1 at byte 1: .*use PATH=a$/, keyed);
    assert.match((await read('{\n"a": [{"id":1}]}', JSON_FORMAT)).warnings.join(), /as one record: .*PATH=a$/);
  });

  test('JSON gives the same records in every encoding and compression', async () => {
    const file = fileOf(JSON.stringify(objects, null, 2).split('\n'));
    await fc.assert(
      fc.property(file, places, async (bytes, splits) => {
        assert.deepEqual(await outcomeOf(splitAt(bytes, splits), JSON_FORMAT), { values: lines, warnings: [] });
      }),
    );
  });
});

suite('parsed lines', () => {
  test('that are blank are skipped, and counted in line numbers', async () => {
    await refused('\n{"id":1}\n \t\r\n\n{}\n', ['{"id":1}'], /line 5: field "id" is missing/, KEYED);
    await refused('\n{"value":"a"}\n \t\r\n\n{}\n', ['a'], /line 5: value is missing/, RECORDS);
  });

  test('with a key or a record that is too large are refused behind those in front of them', async () => {
    const lines = Buffer.from(`{"value":"a"}\n{"value":"b","key":"${'k'.repeat(65_537)}"}\n`);
    assert.match((await outcomeOf([lines], RECORDS)).error ?? '', /TOO_LARGE: line 2: key of 65537 bytes/);
    const small = { ...RECORDS, maxRecordBytes: 2 };
    await refused('{"value":"ab"}\n{"value":"ab","key":"k"}\n', ['ab'], /TOO_LARGE: line 2: record of 3/, small);
  });

  test('of records have a limit of values, past which an array is still named', async () => {
    const list = `[${'0,'.repeat(6_000)}0]`;
    await refused(`{"value":${list}}`, [], /line 1: JSON must not have more than 5120 values; LINES/, RECORDS);
    await refused(list, [], /not one value per line, use JSON/, RECORDS);
  });

  test('are quoted in errors without what a terminal would act on', async () => {
    for (const line of ['\u001b[2J\u009b\u202e', `{"\u009b\u2028\u202e${'x'.repeat(1_000)}":1}`]) {
      assert.match((await read(Buffer.from(line), RECORDS)).error ?? '', /^[ -~]{50,250}$/);
    }
  });
});

test('concatenated files lose their byte order marks, unless they are UTF-8 that is stored unparsed', async () => {
  const text = '\ufeff{"id":"a"}\n\ufeff{"id":"b"}\n';
  const values = ['{"id":"a"}', '{"id":"b"}'];
  const bytewise = (bytes: Buffer): Buffer[] => [...bytes].map((byte) => Buffer.of(byte));
  assert.deepEqual(await outcomeOf(bytewise(Buffer.from(text)), KEYED), { values, warnings: [] });
  assert.deepEqual(await outcomeOf(bytewise(Buffer.from(text, 'utf16le'))), { values, warnings: [] });
  assert.deepEqual((await outcomeOf([Buffer.from(text)])).values, [values[0], `\xef\xbb\xbf${values[1]}`]);
});

suite('rejects', () => {
  /** The values that are stored and the text that is set aside, which must not depend on the chunks. */
  async function sorted(text: string, options: Partial<LineInputOptions>, fromLine = 1): Promise<unknown[]> {
    const bytes = Buffer.from(text);
    const results = [];
    for (const size of [bytes.length, 7, 1]) {
      let aside = '';
      const ledger = new LineLedger(fromLine, (part, reason) => {
        aside += String(part) + (reason ? '\n' : '');
        return part.length + (reason ? 1 : 0);
      });
      const splits = Array.from({ length: bytes.length / size }, (_, index) => index * size);
      const { values, error } = await outcomeOf(splitAt(bytes, splits), { ...options, ledger });
      assert.equal(ledger.positionAfter(Infinity).rejectedBytes, aside.length);
      results.push([values, aside, error]);
    }
    for (const result of results) assert.deepEqual(result, results[0]);
    return results[0]?.filter((part) => part !== undefined) ?? [];
  }

  test('take a first line that is torn or glued like any other', async () => {
    for (const bad of ['{"id":1,', '{"id":1,"tags":[', '{"id":', '{"id":"a', '{"id":1}{"id":2}']) {
      for (const count of [0, 1, 2, 3]) {
        const good = Array<string>(count).fill('{"id":7}');
        assert.deepEqual(await sorted([bad, ...good, ''].join('\n'), KEYED), [good, `${bad}\n`]);
      }
    }
  });

  test('take all of a line that is too long, wherever it is, and a resumed import skips it', async () => {
    const long = `${'\0'.repeat(40)}first\r`;
    for (const options of [{ maxLineBytes: 8 }, { maxRecordBytes: 8, crlf: true }, { maxLineBytes: 8, raw: true }]) {
      const text = `${long}\na\n${long}\n${long}\nb\n${long}`;
      assert.deepEqual(await sorted(text, options), [['a', 'b'], `${long}\n`.repeat(4)]);
      assert.deepEqual(await sorted(text, options, 5), [['b'], `${long}\n`]);
    }
    assert.deepEqual(await sorted(`[{}]\n${long}\na`, { maxLineBytes: 8 }), [['[{}]', 'a'], `${long}\n`]);
  });

  test('take no JSON array', async () => {
    for (const text of ['[\n{"id":1},\n{"id":2}\n]', '[{"id":1},{"id":2},{"id":3}]', '[\n{"id":"far too long"}]']) {
      const [values, aside, error] = await sorted(text, { ...KEYED, maxLineBytes: 12 });
      assert.deepEqual([values, aside], [[], '']);
      assert.match(String(error), /the input is a JSON array/);
    }
  });
});

test('among JSON lines, the first that is blank or no JSON gets a warning, and all are stored', async () => {
  for (const [input, what] of [
    ['{"n":1}\n{"n":2}\n{"n":3}\n\n\n{"n":4}\n', '4 is blank'],
    ['\n{"n":1}\n', '1 is blank'],
    ['[1]\r\n[2]\r\n \r\n', '3 is blank'],
    ['{"n":1}\nError: oops\n', '2 is not valid JSON'],
    ['{"n":1}\n\xef\xbb\xbf{"n":2}\n', '2 is not valid JSON'],
    ['{"n":1}\n{"n":{"m":2}', '2 is not valid JSON'],
  ] as const) {
    for (const options of [{}, { headers: [['h', null]] }] satisfies Partial<LineInputOptions>[]) {
      const { values, warnings } = await read(input, options);
      assert.deepEqual(values, input.replace(/\n$/, '').split('\n'));
      assert.match(warnings.join('\n'), new RegExp(`^line ${what}, .*$`));
    }
    assert.deepEqual((await read(input, { raw: true })).warnings, []);
  }
  for (const input of ['text\n\nmore\n', '[a] b [c]\n\nd\n', '{"n":1}\r\n null\n "a"\n {} ']) {
    assert.deepEqual((await read(input)).warnings, []);
  }
});
