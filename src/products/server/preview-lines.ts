/** Records as lines that hold the beginnings of keys and values, for people who look at a page and not at megabytes. */
import { isUtf8 } from 'node:buffer';
import { textBytes } from '../../base/write-text.ts';
import type { StreamRecord } from '../../index.ts';
import { KIB } from '../../limits/limits.ts';
import type { LineHeaders } from '../../text/json-content.ts';
import type { Exchange } from './exchange.ts';

export const PREVIEW_BYTES_MAX: number = 64 * KIB;

/** The bytes that the query asks for, or 0 for whole records. */
export function previewOf(exchange: Exchange): number {
  return exchange.queryNumber('preview', 0, 0, PREVIEW_BYTES_MAX);
}

/**
 * As `jsonLinesOf`, with `bytes` of each key, of each value and of the headers together, and with their lengths. A
 * record of a search also names its stream.
 */
export function previewLinesOf(records: Iterable<StreamRecord & { readonly stream?: string }>, bytes: number): string {
  let lines = '';
  for (const { stream, offset, timestamp, key, value, headers } of records) {
    const [keyBytes, valueBytes] = [key?.length ?? 0, value?.length ?? 0];
    const shown = { key: contentOf(key, bytes), value: contentOf(value, bytes) };
    const rest = headers.length === 0 ? {} : headersOf(headers, bytes);
    lines += `${JSON.stringify({ stream, offset, timestamp, ...shown, keyBytes, valueBytes, ...rest })}\n`;
  }
  return lines;
}

/** The first headers, until their names and values have taken `bytes`. Only the last value may be cut. */
function headersOf(all: LineHeaders, bytes: number): object {
  const headers = [];
  let headerBytes = 0;
  for (const [name, value] of all) {
    const isShown = headerBytes < bytes;
    headerBytes += textBytes(name);
    if (isShown) headers.push([name, contentOf(value, Math.max(0, bytes - headerBytes))]);
    headerBytes += value?.length ?? 0;
  }
  return { headers, headerCount: all.length, headerBytes };
}

/** Text as text, also where the cut is in the middle of a character, and anything else in base64. */
function contentOf(content: Buffer | null, bytes: number): string | { readonly base64: string } | null {
  if (content === null) return null;
  if (!isUtf8(content)) return { base64: content.toString('base64', 0, bytes) };
  let end = Math.min(bytes, content.length);
  while (end < content.length && end > 0 && isContinuation(content[end] as number)) end -= 1;
  return content.toString('utf8', 0, end);
}

function isContinuation(byte: number): boolean {
  return (byte & 0xc0) === 0x80;
}
