/** The reader of `--format json`, against `JSON.parse`, and with the kernel against without it. */
import { splitAt } from '../support/input-samples.ts';
import { assertAgreesWithParse, splitOf } from '../support/json-elements.ts';
import type { Target } from './target.ts';

const VALUE = { id: 7, text: 'São "Paulo"\n😀\u0001', list: [-1.5e-7, true, null, {}, [[]]], inner: { list: [0] } };
const MARKS = new Set(Buffer.from('",:{}[]\\\n.-e'));

export const jsonTarget: Target = {
  name: 'JSON elements',
  samples: [
    JSON.stringify([VALUE, VALUE, 'a', 10]),
    JSON.stringify(VALUE, null, 2),
    `${JSON.stringify(VALUE)}${JSON.stringify(VALUE)}\r\n12 "a"`,
    `${JSON.stringify(VALUE)} , false,"\\ud800",0`,
  ].map((text) => new TextEncoder().encode(text)),
  fieldsOf: (bytes) => [...bytes.keys()].filter((at) => MARKS.has(bytes[at]!)).map((at) => ({ at, bytes: 1 })),
  repair: () => undefined,
  run: (bytes) => {
    const text = Buffer.from(bytes);
    const split = (all: Buffer): Buffer[] => splitAt(all, [...bytes.subarray(-3)]);
    assertAgreesWithParse(text, split);
    splitOf(split(text));
    splitOf(split(text), 'inner.list', 40);
  },
};
