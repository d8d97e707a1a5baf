import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { lineMemory } from '../../src/codec/line-memory.ts';
import { BoundedAppender, listOf } from '../../src/products/lines/bounded-appender.ts';
import { type CsvOptions, CsvTable } from '../../src/products/lines/csv-table.ts';
import { appendLines } from '../../src/products/lines/line-input.ts';
import { LineLedger } from '../../src/products/lines/line-ledger.ts';
import { shortOrLong } from '../support/length.ts';
import { PARAMETER_NAMES } from '../../src/text/input-forms.ts';
import { outcomeOf } from '../support/both-paths.ts';

const memory = lineMemory(1, 4_096);
const CLEAN = 'id,text\n007,é\n12345678901234567890,b\n';
const VALUES = ['{"id":"007","text":"é"}', '{"id":"12345678901234567890","text":"b"}'];

type Result = Record<'values' | 'rejects' | 'notes', string[]>;

async function readChunks(
  chunks: (result: Result) => AsyncIterable<Buffer>,
  options: Partial<CsvOptions> = {},
): Promise<Result> {
  const result: Result = { values: [], rejects: [], notes: [] };
  const warn = (text: string): void => void result.notes.push(text);
  const appender = new BoundedAppender({
    appendOrThrow: (records) =>
      Promise.resolve(result.values.push(...listOf(records).map(({ value }) => String(value)))),
  });
  await appendLines(chunks(result), memory, appender, {
    ...{ format: 'lines', raw: false, crlf: false, maxLineBytes: 10_000, maxRecordBytes: 10_000, warn },
    names: PARAMETER_NAMES,
    pace: (taken) => taken,
    keyField: options.keyField,
    table: new CsvTable({
      maxRowBytes: 10_000,
      optionNames: PARAMETER_NAMES,
      warn,
      onHeader: () => undefined,
      ...options,
    }),
    ledger: new LineLedger(1, (text, reason) => {
      if (reason !== undefined) warn(reason.message);
      return result.rejects.push(text.toString('latin1'));
    }),
  });
  return result;
}

function read(input: string | Buffer, options: Partial<CsvOptions> = {}, size = 4_096): Promise<Result> {
  const bytes = Buffer.from(input);
  const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
    bytes.subarray(at * size, (at + 1) * size),
  );
  return readChunks(() => Readable.from(chunks), options);
}

test('a file gives the same records however it was saved', async () => {
  for (const input of [
    ...[',', ';', '\t', '|'].map((separator) => CLEAN.replaceAll(',', separator)),
    ...['\r\n', '\r', '\r\r\n', '\n\n', ',,\n', '\n,,,\n \n'].map((end) => CLEAN.replaceAll('\n', end)),
    ...['\uFEFF', '\n,,,\n', 'sep=,\r\n'].map((start) => start + CLEAN),
    `sep=:\n${CLEAN.replaceAll(',', ':')}`,
    CLEAN.trimEnd(),
    CLEAN.replace('\n1', '\n\uFEFF"id","text"\n1'),
    CLEAN.replace('\n1', '\n\uFEFFid,text\n1'),
    CLEAN.replace('\n1', '\n\uFEFF1'),
    gzipSync(Buffer.from(`\uFEFF${CLEAN}`, 'utf16le')),
  ]) {
    for (const size of [1, 4_096]) {
      const { values, rejects } = await read(input, {}, size);
      assert.deepEqual([values, rejects], [VALUES, []], JSON.stringify(input));
    }
  }
});

test('any cells survive any chunks', async () => {
  const cell = fc.string({ unit: fc.constantFrom('x', '"', ',', ';', '\n', '\r', '\\', '🙂', ' ') });
  await fc.assert(
    fc.property(fc.array(cell), fc.integer({ min: 1, max: 60 }), async (cells, size) => {
      const rows = cells.map((text) => `1,"${text.replaceAll('"', '""')}"\r\n`);
      const { values } = await read(`a,b\r\n${rows.join('')}`, { separator: ',' }, size);
      assert.deepEqual(
        values,
        cells.map((b) => JSON.stringify({ a: '1', b })),
      );
    }),
  );
});

test('odd names and cells are kept', async () => {
  for (const [input, ...values] of [
    [',__proto__,2\n0,x,\n', '{"":"0","__proto__":"x","2":""}'],
    ['a\tb\n5" disk\t1,5\n', '{"a":"5\\" disk","b":"1,5"}'],
    ['a\nx;y\na\n', '{"a":"x;y"}', '{"a":"a"}'],
    ['a,b\n1,2\n"x, y",5" disk\n', '{"a":"1","b":"2"}', '{"a":"x, y","b":"5\\" disk"}'],
    ['a,b\na, a\nx,a\n', '{"a":"a","b":" a"}', '{"a":"x","b":"a"}'],
    ['a,b\n'],
    [''],
  ] as const) {
    assert.deepEqual((await read(input)).values, values);
  }
});

test('a first column without a name is read alike in any chunks', async () => {
  for (const size of [1, 4_096]) {
    assert.deepEqual((await read(',a\n,x\n1,y\n', {}, size)).values, ['{"a":"x"}', '{"":"1","a":"y"}']);
  }
});

test('a title is named, with the option that skips it', async () => {
  for (const title of ['Report\n', 'Report,\n,\n', 'Report\nof today\n\n', 'Report, May, 2026\n', 'a;b\n']) {
    const headerLine = title.split('\n').length;
    await assert.rejects(read(title + CLEAN), new RegExp(`line 1: .*title.*--header-line ${headerLine}`));
    assert.deepEqual(await read(title + CLEAN, { headerLine }), { values: VALUES, rejects: [], notes: [] });
  }
});

test('a fault that puts later rows in doubt ends the input', async () => {
  for (const [input, message, options] of [
    ['a,a\n1,2\n', /two columns named "a"/],
    ['a,,b\n1,2,3\n', /column 2 has no name/],
    ['a;b,c\n1;2,5\n', /could be "," or ";"/],
    ['{"a":1,"b":2}\n', /JSON lines/],
    [Buffer.from('é,b\n', 'latin1'), /Windows-1252/],
    [`${CLEAN}1,"x\n2,y\n`, /line 4: a quote is not closed/],
    [`${CLEAN}1,"x\n2,"y"\n`, /line 4: a quote is misplaced or not closed/],
    [`${CLEAN}text,id\n`, /line 4: .* another order/],
    [`${CLEAN}Text,ID\n`, /line 4: .* another order/],
    [`${CLEAN.trimEnd()}text,id\n`, /line 3: .* another order/],
    [`${CLEAN.trimEnd()}"text","id"\n`, /line 3: .* another order/],
    [`${CLEAN}5" disk,"x\ny,z"\n`, /line 4: a quote is misplaced or not closed/],
    ['t,T\n1,2\nT,t\n', /line 3: .* another order/],
    ['a,b\n1,2,\n3,4,\n', /line 1: later rows end with a ","/],
    [CLEAN, /no column "ID", only "id, text"/, { keyField: 'ID' }],
    [CLEAN, /no header on line 9/, { headerLine: 9 }],
  ] as const) {
    await assert.rejects(read(input, options), { code: 'ERR_MILLRACE_INVALID_ARGUMENT', message });
  }
});

test('a bad row is set aside whole, with its cause', async () => {
  const bad = ['1\r', '1,"x\ny",z', '1,"x"y', '1,é', ',x'];
  const { values, rejects, notes } = await read(Buffer.from(`a,b\n${bad.join('\n')}\n2,y`, 'latin1'), {
    keyField: 'a',
  });
  assert.deepEqual([values, rejects], [['{"a":"2","b":"y"}'], bad]);
  assert.match(notes.join(), /^line 2: .*not 1,.*line 3: .*not 3.*line 5: .*quote.*line 6: .*1252.*line 7: .*key/);
});

test('rows are stored as they arrive, and an open quote does not swallow an endless input', async () => {
  async function* endless({ values }: Result): AsyncGenerator<Buffer> {
    yield await Promise.resolve(Buffer.from(CLEAN));
    assert.deepEqual(values, VALUES);
    yield Buffer.from('1,"x\n');
    for (;;) yield Buffer.from('2,y\n'.repeat(100));
  }
  await assert.rejects(readChunks(endless), { code: 'ERR_MILLRACE_RECORD_TOO_LARGE', message: /line 4: a quote/ });
});

test('a title that fills every column is skipped by the line of the header', async () => {
  const titled = `Weather,Seattle\n${CLEAN}`;
  assert.deepEqual(await read(titled, { headerLine: 2 }), { values: VALUES, rejects: [], notes: [] });
});

test('columns name the cells of a file without a header, or replace its header', async () => {
  const columns = ['id', ' text'];
  const rows = CLEAN.replace('id,text\n', '');
  for (const [input, headerLine] of [
    ...[',', ';', '\t', '|'].map((separator) => [rows.replaceAll(',', separator)] as const),
    [`sep=:\n${rows.replaceAll(',', ':')}`],
    [`\n,\n${rows.trimEnd()}`],
    [CLEAN],
    [`a,a\n${rows}a,a\n`, 1],
    [`Report\n"x\ny",\n${rows}`, 2],
    [`Report\n${rows}`, 1],
    [`Report\n\n${rows}`, 2],
  ] as const) {
    for (const size of [1, 4_096]) {
      const { values, rejects } = await read(input, { columns, headerLine }, size);
      assert.deepEqual([values, rejects], [VALUES, []], JSON.stringify(input));
    }
  }
  assert.deepEqual((await read('x;y\n', { columns: ['a'] })).values, ['{"a":"x;y"}']);
  assert.match((await read(`${rows}1\n`, { columns })).notes.join(), /line 3: .*as --columns, 2, not 1/);
  assert.deepEqual((await read('1,2,\n', { columns: ['a', 'b', ''] })).values, ['{"a":"1","b":"2"}']);
  assert.match((await read('1, 2\n', { columns })).notes.join(), /spaces around values/);
  await assert.rejects(read('1,2,3\n', { columns }), /line 1: .*2 cells of --columns/);
  await assert.rejects(read('1;2,5\n', { columns }), /set --separator/);
});

test('advice allows for names that are not separated, and a title above the data', async () => {
  await assert.rejects(read('a;b\n', { columns: ['x;y'] }), /separate names by commas/);
  await assert.rejects(read('Title\n1,1\n3,4\n'), /give --header-line the last line above the data/);
  assert.equal((await read('Title\n1,1\n3,4\n', { columns: ['a', 'b'], headerLine: 1 })).values.length, 2);
});

test('what a file without a header causes names --columns', async () => {
  assert.match((await read('1,2\n3,4\n')).notes.join(), /--columns/);
  for (const input of ['1,1\n2,3\n', '1,,2\n3,4,5\n', 'Report\n1,1\n2,3\n'])
    await assert.rejects(read(input), /--columns/);
  await assert.rejects(read('1,2\n3,4\n', { timestampField: 'day' }), /--columns/);
});

test('stray quotes that join rows with tabs end the input, and mean nothing without quoting', async () => {
  const titles = Array.from({ length: 400 }, (_, id) => `song ${id}`);
  Object.assign(titles, { 150: '"Nights (edit', 250: 'vinyl 12"', 300: '"Days', 302: '7"' });
  const input = `id\ttitle\tyear\n${titles.map((title, id) => `${id}\t${title}\t1980\n`).join('')}`;
  for (const size of [7, 4_096]) {
    await assert.rejects(read(input, {}, size), /line 152: lines 152 to 252 look like rows, .* add --quote none$/);
    const joined = await read(input, { quote: 'double' }, size);
    assert.deepEqual([joined.values.length, joined.notes], [298, []]);
    const { values, notes } = await read(input, { quote: 'none' }, size);
    assert.deepEqual([values.map((value) => (JSON.parse(value) as { title: string }).title), notes], [titles, []]);
  }
  for (const text of ['a\tb\tc\n1\t"two\nlines"\t3\n', 'id,address\n1,"Mill Lane\nLeeds, UK"\n']) {
    const { values, notes } = await read(text);
    assert.deepEqual([values.length, notes], [1, []]);
  }
  for (const options of [{}, { columns: ['a', 'b'], headerLine: 1 }]) {
    await assert.rejects(read('id\t"t\n1\ta\n2\tb"\n3\tc\n4\td\n', options), /lines 1 to 3 look like rows/);
  }
});

test('a header must lie in the first MiB, but a first row need not', async () => {
  const long = 'x'.repeat(2 ** 20);
  const outcome = (text: string, columns?: string[]) =>
    outcomeOf([Buffer.from(text)], { csv: true, ...(columns && { columns }) });
  assert.match(String((await outcome(`a,${long}\n1,2\n`)).said), /header must be in the first 1048576 bytes/);
  assert.equal((await outcome(`a,b\n1,${long}\n`)).records.length, 1);
  assert.equal((await outcome(`1,${long}\n`, ['a', 'b'])).records.length, 1);
});

test('without quoting, the header and the first rows are split alike', async () => {
  const input = '"a\tb\n"1\t"x"\n2\t\t3\n4"\t""\n';
  const { values, notes } = await read(input, { quote: 'none', headerLine: 1 });
  assert.deepEqual(values, [String.raw`{"\"a":"\"1","b":"\"x\""}`, String.raw`{"\"a":"4\"","b":"\"\""}`]);
  assert.match(notes.join(), /^line 3: .* cannot be read with --quote none$/);
});

test('each error for a quote names the option', async () => {
  for (const rest of ['"open\n', `"open\n${'2,x\n'.repeat(3_000)}`, '"open\n2,5" disk\n']) {
    await assert.rejects(read(`a,b\n0,x\n1,${rest}`), /add --quote none/);
  }
});
