/** The text kernel, against the code behind it. The first byte chooses the options. */
import { assertSameRecords, assertSameTexts } from '../support/both-paths.ts';
import { USUAL_TEXTS } from '../support/text-samples.ts';
import type { Target } from './target.ts';

const SAMPLES = Object.values(USUAL_TEXTS);
const MARKS = new Set(Buffer.from('",:{}[]\\\n.-'));

export const textTarget: Target = {
  name: 'text kernel',
  samples: SAMPLES.map(([text], index) => Uint8Array.of(index, ...Buffer.from(text.split('\n', 8).join('\n')))),
  fieldsOf: (bytes) => [...bytes.keys()].filter((at) => MARKS.has(bytes[at]!)).map((at) => ({ at, bytes: 1 })),
  repair: () => undefined,
  run: async (bytes) => {
    const [, reading] = SAMPLES[(bytes[0] ?? 0) % SAMPLES.length]!;
    const text = Buffer.from(bytes.subarray(1));
    await assertSameRecords([text], { ...reading, hasRejects: true });
    const lines = text.toString('latin1').split('\n', 16);
    await assertSameTexts(
      lines.map((line) => ({ key: Buffer.from(line.slice(-9), 'latin1'), value: Buffer.from(line, 'latin1') })),
    );
  },
};
