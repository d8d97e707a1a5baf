/** Records as the server sends them, and what commands make of them. */
import { flat } from '../../base/write-text.ts';
import type { RecordBatch, StreamRecord } from '../../index.ts';
import { StagedRecords } from '../../internal.ts';

type Content = string | { readonly base64: string } | null;

export interface WireRecord {
  /** Its JSON, which is also what `read --json` prints. */
  readonly line: string;
  readonly fields: {
    /** Only in a feed. */
    readonly position?: number;
    readonly offset: number;
    readonly timestamp: number;
    readonly key: Content;
    readonly value: Content;
    readonly headers?: readonly (readonly [string, Content])[];
  };
}

const NEWLINE: Buffer = Buffer.from('\n');

/** Of one record or more: what `jsonLinesOf` or `valueLinesOf` makes of them. */
export function linesOf(records: readonly WireRecord[], json: boolean): string | Buffer {
  const lines = records.map(({ line, fields }) => (json ? line : (fields.value ?? '')));
  if (lines.every((line) => typeof line === 'string')) return `${lines.join('\n')}\n`;
  return Buffer.concat(lines.flatMap((line) => [bytesOf(line), NEWLINE]));
}

export function decoded({ fields }: WireRecord): Omit<StreamRecord, 'epoch'> {
  const { offset, timestamp, key, value, headers = [] } = fields;
  return {
    offset,
    timestamp,
    key: bytesOrNull(key),
    value: bytesOrNull(value),
    headers: headers.map(([name, content]) => [name, bytesOrNull(content)]),
  };
}

export function batchOf(page: readonly WireRecord[]): RecordBatch {
  const records = new StagedRecords();
  for (const record of page) records.push(decoded(record));
  const batch = records.toBatch(page.map(({ fields }) => fields.offset));
  records.release();
  return batch;
}

function bytesOrNull(content: Content): Buffer<ArrayBuffer> | null {
  return content === null ? null : bytesOf(content);
}

function bytesOf(content: NonNullable<Content>): Buffer<ArrayBuffer> {
  return typeof content === 'string' ? Buffer.from(flat(content)) : Buffer.from(flat(content.base64), 'base64');
}
