/** Text with the kernel and without it. The two must agree in all that a user can see. */
import assert from 'node:assert/strict';
import { StagedRecords } from '../../src/append/staged-records.ts';
import { lineMemory } from '../../src/codec/line-memory.ts';
import { switchTextKernel } from '../../src/codec/text-memory.ts';
import { isMillraceError } from '../../src/errors/millrace-error.ts';
import { NdjsonEncoder } from '../../src/products/cli/export/ndjson.ts';
import { RowGroup } from '../../src/products/cli/export/parquet-group.ts';
import { encodeStaged } from '../../src/products/client/request-lines.ts';
import { type FormatOptions, lineOptionsOf } from '../../src/products/command/format-options.ts';
import { BoundedAppender, listOf } from '../../src/products/lines/bounded-appender.ts';
import { appendLines, type LineInputOptions } from '../../src/products/lines/line-input.ts';
import { LineLedger } from '../../src/products/lines/line-ledger.ts';
import { jsonLinesOf } from '../../src/products/lines/record-lines.ts';
import type { RecordInput } from '../../src/record/record-input.ts';
import { stagedOf } from './staged-records.ts';

const memory = lineMemory(1, 262_144);

export interface Reading extends Partial<FormatOptions> {
  readonly limits?: Partial<Pick<LineInputOptions, 'maxAge' | 'maxRecordBytes' | 'firstPublishingId'>>;
  /** Default: the first bad line ends the input. */
  readonly hasRejects?: boolean;
  readonly fromLine?: number;
}

const shown = (bytes: Uint8Array | null | undefined) => (bytes ? Buffer.from(bytes).toString('latin1') : null);

export async function outcomeOf(chunks: readonly Buffer[], { limits, hasRejects, fromLine, ...format }: Reading) {
  const [records, said, lines]: [unknown[], unknown[], unknown[]] = [[], [], []];
  const setAside = (text: Buffer, reason: Error): number => {
    said.push([shown(text), reason.message]);
    return text.length;
  };
  const ledger = new LineLedger(fromLine, hasRejects === true ? setAside : undefined);
  const totals = { bytes: 0, userBytes: 0, headers: 0 };
  const appender = new BoundedAppender({
    appendOrThrow: (given) => {
      const staged = given instanceof StagedRecords ? given : undefined;
      for (const name of ['bytes', 'userBytes', 'headers'] as const) totals[name] += staged?.[name] ?? 0;
      for (const [index, { key, value, timestamp, headers = [] }] of listOf(given).entries()) {
        lines.push(ledger.positionAfter(records.length));
        const pairs = headers.map(([name, content]) => [name, shown(content)]);
        // JSON has one zero.
        records.push([shown(key), shown(value), (timestamp ?? NaN) + 0, pairs, staged?.publishingIds?.[index] ?? NaN]);
      }
      return Promise.resolve(0);
    },
  });
  async function* input(): AsyncGenerator<Buffer> {
    for (const chunk of chunks) yield await Promise.resolve(chunk);
  }
  const options = await lineOptionsOf({ format: 'lines', ...format }, (warning) => said.push(warning));
  await appendLines(input(), memory, appender, { ...options, ...limits, ledger }).catch((error: unknown) => {
    if (!isMillraceError(error)) throw error;
    said.push([error.code, error.message, error.details]);
  });
  await appender.finish();
  return { records, said, lines, totals, end: ledger.positionAfter(Infinity), bytes: appender.kept.bytes };
}

async function withoutKernel<T>(work: () => T | Promise<T>): Promise<T> {
  switchTextKernel(false);
  try {
    return await work();
  } finally {
    switchTextKernel(true);
  }
}

export async function assertSameRecords(chunks: readonly Buffer[], reading: Reading) {
  const outcome = await outcomeOf(chunks, reading);
  assert.deepEqual(outcome, await withoutKernel(() => outcomeOf(chunks, reading)));
  return outcome;
}

function textsOf(records: readonly RecordInput[]) {
  const staged = stagedOf(records);
  const request = encodeStaged(staged);
  staged.times = records.map((_, index) => staged.times?.[index] || 0);
  const batch = staged.toBatch(records.map((_, index) => index ** 5));
  const [group, encoder] = [new RowGroup(), new NdjsonEncoder()];
  group.add('s', batch);
  return {
    request: { ...request, text: shown(request.text) },
    read: shown(jsonLinesOf(batch)),
    backwards: shown(jsonLinesOf(batch.reversed())),
    exported: [...encoder.add('a "stream"', batch), encoder.end()].map(shown),
    columns: Object.values(group.columns).map(({ values, levels }) =>
      [values, levels.slice(0, group.entries)].map(shown),
    ),
  };
}

export async function assertSameTexts(records: readonly RecordInput[]): Promise<void> {
  assert.deepEqual(textsOf(records), await withoutKernel(() => textsOf(records)));
}
