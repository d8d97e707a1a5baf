import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { textMemory } from '../../src/codec/text-memory.ts';
import { JsonSplitter } from '../../src/text/json-splitter.ts';
import { splitAt, places } from '../support/input-samples.ts';
import { assertAgreesWithParse, splitOf } from '../support/json-elements.ts';
import { shortOrLong } from '../support/length.ts';

const RUNS = { numRuns: shortOrLong(500, 50_000) };
const values = fc.array(fc.jsonValue({ stringUnit: 'binary', maxDepth: 3 }), { maxLength: 6 });
const indent = fc.constantFrom('', ' ', '\t', '\r  ');
const bytewise = (text: string | Buffer, path?: string, maxBytes?: number) =>
  splitOf(
    Array.from(Buffer.from(text), (byte) => Buffer.of(byte)),
    path,
    maxBytes,
  );

test('an array, a wrapped array and a sequence give their values, in any layout and chunks', async () => {
  const property = fc.property(values, values, indent, places, (list, others, space, splits) => {
    const text = (value: unknown): string => JSON.stringify(value, null, space);
    const objects = list.map((value) => ({ value }));
    for (const [input, expected, path] of [
      [text(list), list],
      [`${text(list)}\ufeff${text(others)}`, [...list, ...others]],
      [objects.map(text).join(space), objects],
      [text({ before: { a: others }, 'a.b': [others, { c: list }], a: { c: [1] }, after: others }), list, 'a.b.1.c'],
      [text({ list }) + text({ list: others }), [...list, ...others], 'list'],
    ] as const) {
      const bytes = Buffer.from(input);
      const { lines, bytes: starts, error } = splitOf(splitAt(bytes, splits), path);
      assert.deepEqual([lines, error], [expected.map((value) => JSON.stringify(value)), undefined]);
      assert.deepEqual(
        starts.map((start) => bytes[start - 1]),
        lines.map((line) => line.charCodeAt(0)),
      );
    }
  });
  await fc.assert(property, RUNS);
});

test('each value of a sequence is whole, also an array, and with the separators of RFC 7464', async () => {
  const property = fc.property(values, indent, places, (list, space, splits) => {
    const text = (value: unknown): string => `${JSON.stringify(value, null, space)}\n`;
    for (const [separator, expected] of [
      ['', [{}, ...list, [1, 2]]],
      ['\x1e', [[1, 2], ...list]],
    ] as const) {
      const input = Buffer.from(expected.map((value) => separator + text(value)).join(''));
      const { lines, error } = splitOf(splitAt(input, splits));
      assert.deepEqual([lines, error], [expected.map((value) => JSON.stringify(value)), undefined]);
    }
  });
  await fc.assert(property, RUNS);
  assert.deepEqual(bytewise('\x1e\x1e{"a":[1,2]}\n\x1e{"a":[3]}\n', 'a').lines, ['1', '2', '3']);
});

test('a value that is cut off before a separator is refused, and so is a sequence behind an array of records', () => {
  for (const [text, lines, error] of [
    ['\x1e1\n\x1e23\x1e4\n', ['1'], /element 2 at byte 5: invalid JSON/],
    ['\x1e1\n\x1e23', ['1'], /unexpected end/],
    ['\x1e{"a":\x1e1}\n', [], /element 1 at byte 2: invalid JSON/],
    ['[1,\x1e2]', ['1'], /invalid JSON/],
    ['[1,2]\n{"a":1}\n', ['1', '2'], /byte 7, before element 3: .* only such arrays .* format=lines$/],
    ['[1]\n\x1e[2]\n', ['1'], /only such arrays/],
  ] as const) {
    for (const split of [bytewise(text), splitOf([Buffer.from(text)])]) {
      assert.deepEqual(split.lines, lines);
      assert.match(split.error ?? '', error);
    }
  }
});

test('mutated arrays are taken or refused as by JSON.parse', async () => {
  const piece = fc.oneof(
    fc.constantFrom(...Array.from('",\\{}[]:.-+eE019 \n\0é'), '\\u', 'null', '').map((text) => Buffer.from(text)),
    fc.uint8Array({ maxLength: 1 }),
  );
  const edits = fc.array(fc.tuple(fc.noBias(fc.nat()), fc.nat(2), piece), { minLength: 1, maxLength: 2 });
  const property = fc.property(values, indent, edits, places, (list, space, all, splits) => {
    let bytes = Buffer.from(JSON.stringify(list, null, space).slice(1, -1));
    for (const [place, removed, added] of all) {
      const at = place % (bytes.length + 1);
      bytes = Buffer.concat([bytes.subarray(0, at), added, bytes.subarray(at + removed)]);
    }
    assertAgreesWithParse(bytes, (whole) => splitAt(whole, splits));
    splitOf(splitAt(bytes, splits), undefined, 20);
  });
  await fc.assert(property, { numRuns: 4 * RUNS.numRuns });
});

test('digits, escapes and the white space of strings stay as they are written', () => {
  const lines = ['18446744073709551615', '1.10E+400', '-0', '{"b":"\\u00e9 \\/","1":0,"b":[]}'];
  const text = `[ ${lines.join(' ,\r\n').replace(':[]', ' : [ ]')} ]`;
  assert.deepEqual([bytewise(text).lines, splitOf([Buffer.from(text)]).lines], [lines, lines]);
  assert.deepEqual(bytewise('1""2{}null 3').lines, ['1', '""', '2', '{}', 'null', '3']);
});

test('an array that is cut off anywhere is refused, and no part of an element is given', () => {
  const text = '[{"a":"b"}, 123, "text", [true]]';
  const { lines } = bytewise(text);
  for (let length = 1; length < text.length; length += 1) {
    const cut = bytewise(text.slice(0, length));
    assert.match(cut.error ?? '', /unexpected end/);
    assert.deepEqual(cut.lines, lines.slice(0, cut.lines.length));
  }
});

test('an error names the element and its byte, behind the elements in front of it', () => {
  for (const [text, count, error, path] of [
    ['[{}, {"a":x}]', 1, /: element 2 at byte 6: invalid JSON \(unexpected "x" at byte 11\)$/],
    ['[1,2,]', 2, /: byte 6, before element 3: invalid JSON/],
    ['[1,007]', 1, /: element 2 at byte 4: invalid JSON \(no number/],
    [Buffer.from('["a","\xff"]', 'latin1'), 1, /: element 2 at byte 6: invalid UTF-8$/],
    ['[1,"more than twenty bytes"]', 1, /TOO_LARGE: element 2 at byte 4: it exceeds 20 bytes$/],
    ['{"records":[1]}', 0, /has no array "Records"/, 'Records'],
    ['{"a":[1]}{"b":[1]}', 1, /has no array "a"/, 'a'],
    ['{"a":{}}', 0, /"a" must be an array/, 'a'],
    ['{"a":[1],"\\u0061":[2]}', 1, /"a" must not be repeated/, 'a'],
    ['{"b":[1,,2],"a":[1]}', 0, /unexpected ","/, 'a'],
  ] as const) {
    const split = bytewise(text, path, 20);
    assert.equal(split.lines.length, count);
    assert.match(split.error ?? '', error);
  }
  assert.match(splitOf([Buffer.alloc(200_000, '[')]).error ?? '', /nested more than 100000 levels/);
});

test('elements that are many, deep or longer than the input of the kernel are whole', () => {
  const deep = `${'['.repeat(100)}${']'.repeat(100)}`;
  const lines = [...Array<string>(10_000).fill('1'), deep, JSON.stringify({ a: 'é'.repeat(300_000) }), '2'];
  assert.deepEqual(splitOf([Buffer.from(`[${lines.join()}]`)]).lines, lines);
});

test('only the open element is held, and nothing of what lies beside the path', () => {
  const splitter = new JsonSplitter('list', 100);
  const push = (text: string): number => {
    Array.from(splitter.push(Buffer.from(text)));
    return splitter.heldBytes;
  };
  const parts = ['{"other":["', 'x'.repeat(1e6), '"],"list":[', '{"a": 1},'.repeat(1e5), '{"a": 1'];
  assert.deepEqual(parts.map(push), [0, 0, 0, 0, 6]);
});

test('the kernel takes the elements, and the parts of a longer one, that lie within a chunk', (t) => {
  const copy = t.mock.method(textMemory()!.output, 'copy');
  Array.from(new JsonSplitter(undefined, 100).push(Buffer.from('[\n {"a": 1},\n {"a": 2},\n {"a": 3, "b": [4, 5, 6')));
  assert.deepEqual(
    copy.mock.calls.map(({ result }) => result),
    ['{"a":1}\n{"a":2}\n'.length, '"a":3,'.length, '4,5,'.length],
  );
});
