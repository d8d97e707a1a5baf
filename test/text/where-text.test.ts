/** Conditions as commands and queries give them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Where } from '../../src/index.ts';
import { ContentFilter } from '../../src/text/content-filter.ts';
import { readWhere, whereText } from '../../src/text/where-text.ts';
import { coded } from '../support/test-store.ts';

const read = (...texts: string[]) => texts.reduce<Where>((before, text) => readWhere(text, before), {});
const finds = (line: string, ...texts: string[]) =>
  ContentFilter.of(read(...texts), undefined)!.includes(Buffer.from(line));
const refusal = (message: string) => coded('ERR_MILLRACE_INVALID_ARGUMENT', message);

test('each condition has a spelling, and its JSON reads the same', () => {
  for (const [texts, expected] of [
    [['a=7', 'b=007', 'a=null', '.b='], { a: { eq: ['7', 7, 'null', null] }, b: { eq: ['007', ''] } }],
    [['a!=x', 'a<>y', 'a=[1, "b,c"]'], { a: { ne: ['x', 'y'], eq: ['[1, "b,c"]', '1', 1, 'b,c'] } }],
    [['a>1', 'a <= +2.5', 'b>=2026-01-31', 'b<z'], { a: { gt: 1, lte: 2.5 }, b: { gte: '2026-01-31', lt: 'z' } }],
    [['a=*', 'b!=*', 'c~x, y', 'c~"*"'], { a: { exists: true }, b: { exists: false }, c: { contains: ['x, y', '*'] } }],
    [['a=812345678901234562'], { a: { eq: ['812345678901234562', 812345678901234562n] } }],
    [['a>1.7e18', 'b<1e21'], { a: { gt: 1700000000000000000n }, b: { lt: 1e21 } }],
    [[' {"a":-9007199254740993,"b":{"gt":"7"}}', 'a=x'], { a: { eq: [-9007199254740993n, 'x'] }, b: { gt: '7' } }],
    [
      ['a=41e0392', 'a=0e12', 'b=1e3', 'b=1e18', 'b=1e30'],
      { a: { eq: ['41e0392', '0e12'] }, b: { eq: ['1e3', 1_000, '1e18', 10n ** 18n, '1e30', 1e30] } },
    ],
  ] as const) {
    assert.deepEqual(read(...texts), expected);
    assert.deepEqual(read(whereText(expected)), expected);
  }
});

test('familiar spellings match', () => {
  const line = '{"level":"error","n":50,"ok":true,"r":0.5,"items":[{"sku":"a1"}],"a b":1,"x=y":1,"thread":"[main]"}';
  const other = '{"level":"info","n":30,"ok":false,"r":0.1,"items":[{"sku":"a2"}],"a b":2,"x=y":2,"thread":"x"}';
  for (const text of [
    ...['level="error"', "level='error'", 'level=`error`', 'level=“error”', ' level = error\r', 'level==error'],
    ...['.level == "error"', "$.level==='error'", 'level!=info', "level <> 'info'", 'level~rro', '\ufefflevel=error'],
    ...['n="50"', 'n=50.0', 'n >= "50"', 'n=[50,60]', "level=['warn', 'error']", 'ok=True', 'r=.5', 'r>.2'],
    ...[
      'items[0].sku=a1',
      'items.sku=a1',
      "items->0->>'sku' = 'a1'",
      'a b=1',
      '"x=y"=1',
      '.["x=y"]<2',
      'thread=[main]',
    ],
  ])
    assert.deepEqual([finds(line, text), finds(other, text)], [true, false], text);
});

test('ordinary values need no quotes', () => {
  const values = ['/x?a=1&b=2', 'a&b', 'YQ==', "O'Brien", '5"', '<nil>', 'No such file or directory', 'this and that'];
  for (const a of [...values, 'C:\\temp', '[INFO] started', '100%', '{GUID}', '+47 123', '-', '9'.repeat(400)])
    assert.ok(finds(JSON.stringify({ a }), `a=${a}`), a);
  for (const a of ['/api/', '/api/id', '/api/v1/i', 'return 0;'])
    assert.ok(finds(JSON.stringify({ a }), `a=${a}`, `a~${a}`), a);
  for (const name of ["driver's name", 'Price (USD)', 'count(*)', 'Growth %', '@level', 'Not Started', '__proto__'])
    assert.ok(finds(`{"${name}":1}`, `${name}=1`), name);
});

test('a value that would be misread is refused, and the error shows how to write that very text', () => {
  for (const [operator, advice, ...values] of [
    ['=', 'a=[a,b]', '50,60', 'Smith, John', 'x|y', 'x OR y', 'x or y', '(1,2)'],
    ['=', 'separately', '1 AND b=2', '1 && b>2', '1 b=2', '1,b=2', '1&b!=2', '"x" and b="y"'],
    ['=', 'a~text', 'time*', '*out', '%time%', '[x*]'],
    ['=', 'a>=1', '1..5', '[1 TO 5]'],
    ['=', 'close the quotes', '"x', "'x' y", '"C:\\Users"'],
    ['=', 'no operator', '~x.*', '>5', '<5'],
    ['=', 'inner field', '{"b":1}'],
    ['=', 'each item', '[]', '[1,]', '[[1]]'],
    ['=', 'one of the operators', '!x'],
    ['~', 'no pattern', 'time.*out', '^x', 'x$', 'x|y', '%x%', '\\d+', '[0-9]', '=x'],
    ['~', 'no regular expressions', '/timeout/i'],
    ['=', 'no regular expressions', '/^time out$/i'],
    ['=', 'semicolon', '50;'],
    ['>=', 'without a unit', '1s', '10KB', '1_000', '1,000', 'now-1h', '1<b'],
  ] as const) {
    for (const a of values) {
      const quoted = `a${operator}${JSON.stringify(a)}`;
      assert.throws(() => read(`a${operator}${a}`), refusal(advice), a);
      assert.throws(() => read(`a${operator}${a}`), refusal(quoted), a);
      assert.ok(finds(JSON.stringify({ a }), quoted), quoted);
    }
  }
});

test('what is no condition is refused', () => {
  for (const text of [
    ...['', 'a', '=1', 'a:1', 'a in (1,2)', "'a=1'", '"a=1', '{a="1"}', '{"a":1} x', 'a:>1', 'a|=x', 'a^=x', '(a=1)'],
    ...['NOT a=1', '!a=1', '-a=1', 'select(.a==1)', 'lower(a)=x', '.a | length > 1', '| a="x"'],
  ])
    assert.throws(() => read(text), refusal('field=value'), text);
  for (const text of ['a!~x', 'a>', 'a~', 'a.*=1', 'a>1e999', '{"a":{"b":1}}', '{"a":1e999}', 'a=812345678901234562.5'])
    assert.throws(() => read(text), refusal(''), text);
  assert.throws(() => read('a>1', 'a>2'), refusal('twice'));
});

test('the refusal of a regular expression in the library names it', () => {
  assert.throws(() => ContentFilter.of({ a: /x/i }, undefined), refusal('not a regular expression'));
});

test('input past a limit is refused, and input just within it is read', () => {
  const fields = (count: number) => Array.from({ length: count }, (_, index) => `f${index}=1`);
  for (const [message, limit, textsOf] of [
    ['131072 characters', 131_072, (length: number) => [`a=${'x'.repeat(length - 2)}`]],
    ['1024 characters', 1_024, (length: number) => [`${'a'.repeat(length)}=1`]],
    ['16 levels', 16, (levels: number) => [`a${'[0]'.repeat(levels - 1)}=1`]],
    ['300 digits', 300, (digits: number) => [`a>${'9'.repeat(digits)}`]],
    ['64 fields', 64, fields],
    ['64 texts', 64, (count: number) => Array<string>(count).fill('a~x')],
  ] as const) {
    assert.notDeepEqual(read(...textsOf(limit)), {});
    assert.throws(() => read(...textsOf(limit + 1)), refusal(message));
  }
  assert.throws(() => read(`{"a":${'['.repeat(60_000)}${']'.repeat(60_000)}}`), refusal(''));
});
