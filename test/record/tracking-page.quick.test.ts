/** The page `docs/internals/formats/tracking.md`, held against the code. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import {
  PUBLISHERS_MAX,
  REFERENCE_BYTES_MAX,
  REFERENCES_MAX,
  TRACKING_FRAME_BYTES_MAX,
  TRACKING_RUNS_MAX,
} from '../../src/limits/limits.ts';
import {
  decodeTracking,
  encodeTracking,
  TRACKING_ENTRY,
  type TrackingEntry,
} from '../../src/record/tracking-format.ts';
import { CHUNK_TYPE } from '../../src/segment/chunk-format.ts';
import { TRACKING_SETTINGS_DEFAULT } from '../../src/offsets/tracking-policy.ts';
import { FormatPage } from '../support/format-page.ts';

const docs = new URL('../../docs/', import.meta.url);
const page = new FormatPage(readFileSync(new URL('internals/formats/tracking.md', docs), 'utf8'));
/** Without the breaks between lines. */
const prose = page.text.replaceAll(/\s+/g, ' ');
const manual = ['consumers', 'api'].map((name) => readFileSync(new URL(`reference/${name}.md`, docs), 'utf8')).join('');

const EXAMPLE: readonly TrackingEntry[] = [
  { type: TRACKING_ENTRY.truncation, offset: 7 },
  { type: TRACKING_ENTRY.offset, reference: 'billing', offset: 5 },
  { type: TRACKING_ENTRY.offsetRemoved, reference: 'audit' },
  { type: TRACKING_ENTRY.publisher, reference: 'sensor-7', publishingId: 42, offset: 6 },
];

test('the example is what is written, and reads as it says', () => {
  const dump = page.dump('tracking');
  assert.deepEqual(dump, Buffer.from(encodeTracking(EXAMPLE)));
  assert.deepEqual(decodeTracking(dump), EXAMPLE);
});

test('types and bounds are those of the code', () => {
  const rows = [...page.text.matchAll(/^\| (\d) \| ([a-z ]{3,}) \|/gm)].map(([, type, name = '']) => [
    Number(type),
    name.replace(/ ([a-z])/g, (_, letter: string) => letter.toUpperCase()),
  ]);
  assert.deepEqual(
    rows,
    Object.entries(TRACKING_ENTRY).map(([name, type]) => [type, name]),
  );
  assert.ok(prose.includes(`a chunk of type ${CHUNK_TYPE.trackingSnapshot}`));
  assert.ok(prose.includes(`a chunk of type ${CHUNK_TYPE.trackingDelta}`));
  assert.ok(prose.includes(`at most ${TRACKING_FRAME_BYTES_MAX / 1_024} KiB`));
  assert.ok(prose.includes(`takes ${TRACKING_RUNS_MAX} runs to read`));
  assert.ok(prose.includes(PUBLISHERS_MAX.toLocaleString('en-US')));
});

test('the manual names the defaults and bounds of the code', () => {
  const { budget, maxInterval } = TRACKING_SETTINGS_DEFAULT;
  for (const fact of [
    `| \`tracking.budget\` | ${budget} |`,
    `| \`tracking.maxInterval\` | ${maxInterval / 1_000} s |`,
    `consumer or publisher | 1 to ${REFERENCE_BYTES_MAX} bytes`,
    `| Consumers of a stream | ${REFERENCES_MAX.toLocaleString('en-US')}.`,
    `| Publishers of a stream | ${PUBLISHERS_MAX.toLocaleString('en-US')}.`,
  ]) {
    assert.ok(manual.includes(fact), fact);
  }
});
