/** Rows as JSON lines. Every line has every member, because readers take the columns from the first lines. */
import { flat } from '../../../base/write-text.ts';
import type { RecordBatch } from '../../../index.ts';
import { MIB } from '../../../limits/limits.ts';
import { ByteCollector } from '../../lines/byte-collector.ts';
import { writeLines } from '../../../text/kernel-writer.ts';
import { type Content, type Encoder, isDate, type Row, withRow } from './row.ts';

const PART_BYTES: number = MIB;

export class NdjsonEncoder implements Encoder {
  /** Its memory is used again: the first touch of new memory costs more than the lines. */
  readonly #lines = new ByteCollector();

  add(stream: string, batch: RecordBatch): Uint8Array[] {
    const prefix = `{"stream":${JSON.stringify(stream)},"offset":`;
    const lineOf = (index: number): Buffer =>
      withRow(stream, batch.record(index), (row) => Buffer.from(flat(prefix + restOf(row))));
    writeLines(batch, 'exported', lineOf, (part) => this.#lines.push(part), prefix);
    return this.#lines.length < PART_BYTES ? [] : [this.end()];
  }

  end(): Uint8Array {
    return this.#lines.lend();
  }
}

/** The line from the offset on. */
function restOf({ offset, timestamp, key, json, original, headers }: Row): string {
  const time = isDate(timestamp) ? `"${new Date(timestamp).toISOString()}"` : 'null';
  const list = headers.map(
    ([name, value]) => `{"name":${JSON.stringify(name)},"value":${text(value)},"value_base64":${base64(value)}}`,
  );
  return (
    `${offset},"time":${time},"timestamp":${timestamp},"key":${text(key)},"key_base64":${base64(key)},` +
    `"value":${json ?? 'null'},"value_text":${text(original)},"value_base64":${base64(original)},` +
    `"headers":[${list.join()}]}\n`
  );
}

function text(content: Content): string {
  return typeof content === 'string' ? JSON.stringify(content) : 'null';
}

function base64(content: Content): string {
  return Buffer.isBuffer(content) ? `"${content.toString('base64')}"` : 'null';
}
