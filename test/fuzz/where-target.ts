/** The parser of conditions. What it accepts must survive the way to a server, and the kernel must judge it rightly. */
import assert from 'node:assert/strict';
import { switchTextKernel } from '../../src/codec/text-memory.ts';
import { isMillraceError } from '../../src/errors/millrace-error.ts';
import { printable } from '../../src/errors/quote.ts';
import type { Where } from '../../src/index.ts';
import { ContentFilter } from '../../src/text/content-filter.ts';
import { readWhere, whereText } from '../../src/text/where-text.ts';
import type { Target } from './target.ts';

/** Each line of a sample is one condition. */
const SAMPLES = [
  'level>=50\nlevel < 60.5\nmsg~"a\\"é"\nerr!=*',
  'id=812345678901234562\nid == 41e0392\nid>1.7e17',
  `$.items[0]["sku"] != [a2, 'b,c', null]\nitems->0->>'sku'=a1\n/items/0/sku=*`,
  '{"level":{"gte":50,"ne":[1e21,-9007199254740993]},"msg":{"contains":["é"]},"items.sku":["a1",true]}',
  'level=50,60 AND msg=~"time.*"',
];
const VALUES = [
  '{"level":50,"id":812345678901234562,"msg":"a\\"\\u00e9","items":[{"sku":"a1"}]}',
  '{"level":"7"}',
  '{',
];
const MARKS = new Set(Buffer.from('"\',:{}[]\\\n.-e=!<>~*$'));

function read(texts: readonly string[]): Where | undefined {
  try {
    return texts.reduce<Where>((before, text) => readWhere(text, before), {});
  } catch (error) {
    assert.ok(isMillraceError(error, 'ERR_MILLRACE_INVALID_ARGUMENT'), String(error));
    assert.equal(error.message, printable(error.message));
    return undefined;
  }
}

function verdictsOf(where: Where, hasKernel: boolean): boolean[] {
  switchTextKernel(hasKernel);
  const filter = ContentFilter.of(where, undefined)!;
  return VALUES.map((value) => filter.includes(Buffer.from(value)));
}

export const whereTarget: Target = {
  name: 'conditions',
  samples: SAMPLES.map((text) => new TextEncoder().encode(text)),
  fieldsOf: (bytes) => [...bytes.keys()].filter((at) => MARKS.has(bytes[at]!)).map((at) => ({ at, bytes: 1 })),
  repair: () => undefined,
  run: (bytes) => {
    const where = read(Buffer.from(bytes).toString().split('\n'));
    if (where === undefined) return;
    const sent = readWhere(whereText(where));
    assert.equal(whereText(sent), whereText(where));
    assert.deepEqual(verdictsOf(where, false), verdictsOf(sent, true));
  },
};
