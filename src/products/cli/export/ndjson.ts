/** Rows as JSON lines. Every line has every member, because readers take the columns from the first lines. */
import { type Content, isDate, type Row, type RowEncoder } from './row.ts';

const PART_CHARACTERS = 256 * 1024;

export class NdjsonEncoder implements RowEncoder {
  #lines = '';
  /** Neighbours often share their time, which is slow to format. */
  #timestamp = NaN;
  #time = '';

  add({ stream, offset, timestamp, key, json, original, headers }: Row): Uint8Array | undefined {
    if (timestamp !== this.#timestamp) {
      this.#time = isDate(timestamp) ? `"${new Date(timestamp).toISOString()}"` : 'null';
      this.#timestamp = timestamp;
    }
    const list = headers.map(
      ([name, value]) => `{"name":${JSON.stringify(name)},"value":${text(value)},"value_base64":${base64(value)}}`,
    );
    this.#lines +=
      `{"stream":${JSON.stringify(stream)},"offset":${offset},"time":${this.#time},"timestamp":${timestamp},` +
      `"key":${text(key)},"key_base64":${base64(key)},"value":${json ?? 'null'},` +
      `"value_text":${text(original)},"value_base64":${base64(original)},"headers":[${list.join()}]}\n`;
    return this.#lines.length < PART_CHARACTERS ? undefined : this.end();
  }

  end(): Uint8Array {
    const part = Buffer.from(this.#lines);
    this.#lines = '';
    return part;
  }
}

function text(content: Content): string {
  return typeof content === 'string' ? JSON.stringify(content) : 'null';
}

function base64(content: Content): string {
  return Buffer.isBuffer(content) ? `"${content.toString('base64')}"` : 'null';
}
