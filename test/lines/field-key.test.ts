import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fieldRecordReader } from '../../src/text/field-record.ts';
import { PARAMETER_NAMES } from '../../src/text/input-forms.ts';

function keyIn(json: string | Buffer, keyField = 'id'): unknown {
  return String(fieldRecordReader({ keyField, names: PARAMETER_NAMES })(Buffer.from(json), 7).key);
}

test('a key is what the field says: text as it is, safe numbers, fractions and booleans as text', () => {
  const keys = ['"7"', '7', '-9007199254740991', '1.5', '1e2', '0.10', '-0', 'true', '"\\ud83d\\ude00"'].map((id) =>
    keyIn(`{"id":${id}}`),
  );
  assert.deepEqual(keys, ['7', '7', '-9007199254740991', '1.5', '100', '0.1', '0', 'true', '😀']);
});

test('an integer of any size is its digits', () => {
  for (const id of ['9007199254740993', '18446744073709551615', '-9223372036854775808']) {
    assert.equal(keyIn(`{"id":${id}}`), id);
  }
});

for (const [what, ids] of [
  ['numbers that reading JSON would round', ['9007199254740992.0', '9.007199254740993e15', '1e19']],
  ['fractions that reading JSON would round', ['0.12345678901234567', '1.0000000000000000001', '9007199254740991.2']],
  ['numbers that reading JSON would make zero or round near it', ['1e-400', '4e-324']],
  ['numbers that reading JSON would make infinite', ['1e400', '-1e400']],
  ['halves of surrogate pairs', ['"\\ud800"', '"a\\udc01"']],
] as const) {
  test(`${what} are refused as keys: two of them would be one`, () => {
    for (const id of ids) {
      assert.throws(() => keyIn(`{"id":${id}}`), {
        code: 'ERR_MILLRACE_INVALID_ARGUMENT',
        message: /line 7: field "id"/,
      });
    }
  });
}

test('bytes that are no UTF-8 are refused: they would all be the same character', () => {
  const line = Buffer.concat([Buffer.from('{"id":"'), Buffer.of(0xff), Buffer.from('"}')]);
  assert.throws(() => keyIn(line), { code: 'ERR_MILLRACE_INVALID_ARGUMENT', message: /line 7: invalid UTF-8/ });
});

test('the key is that of the last top-level field with the name, however the name is written', () => {
  assert.equal(keyIn('{"id":1,"i\\u0064":2,"i":3,"ids":4,"x":{"id":5},"y":[{"id":6}]}'), '2');
});

test('other numbers in the line do not matter, and one of a million digits is refused', () => {
  assert.equal(keyIn('{"id":7,"near":7.00000000000000000001,"big":12345678901234567890}'), '7');
  assert.throws(() => keyIn(`{"id":1.${'0'.repeat(1_000_000)}1}`), /would be rounded/);
});

test('a path reaches into objects and arrays, and the longest name that fits it wins', () => {
  for (const [json, path] of [
    ['{"b":0, "a": { "bb":0, "b": "k" }, "ab":0}', 'a.b'],
    ['{"a.b":"k","a":{"b":0}}', 'a.b'],
    ['{"a":{"b":0},"a\\u002eb":"k"}', 'a.b'],
    ['{"a":{"b":0},"a":{"\\u0062":"k"}}', 'a.b'],
    ['{"é":{"service.name":"k"}}', 'é.service.name'],
    ['{"a":[{"b":0},{"b":"k"},{"b":2}]}', 'a.1.b'],
    ['{"":"k"}', ''],
    [`{"${'.'.repeat(40)}":"k"}`, '.'.repeat(40)],
  ] as const)
    assert.equal(keyIn(json, path), 'k', json);
  for (const json of ['{"b":1}', '{"a":null}', '{"a":"b"}', '{"a":[1]}', '{"a":{"b":1},"a":{}}']) {
    assert.throws(() => keyIn(json, 'a.b'), /line 7: field "a.b" is missing/);
  }
  const nested = (levels: number): unknown =>
    keyIn(`${'{"a":'.repeat(levels)}1${'}'.repeat(levels)}`, '.a'.repeat(levels).slice(1));
  assert.equal(nested(16), '1');
  assert.throws(() => nested(17), { code: 'ERR_MILLRACE_INVALID_ARGUMENT', message: /more than 16 levels/ });
});
