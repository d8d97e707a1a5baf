/** What the JSON reader makes of chunks, and what `JSON.parse` says about the same text. */
import assert from 'node:assert/strict';
import { switchTextKernel } from '../../src/codec/text-memory.ts';
import { isMillraceError } from '../../src/errors/millrace-error.ts';
import { JsonSplitter } from '../../src/text/json-splitter.ts';

export interface Split {
  readonly lines: string[];
  /** Of each element, from 1. */
  readonly bytes: number[];
  error?: string;
}

function splitOnce(chunks: readonly Buffer[], path: string | undefined, maxBytes: number): Split {
  const splitter = new JsonSplitter(path, maxBytes);
  const split: Split = { lines: [], bytes: [] };
  const take = (parts: Iterable<Buffer>): void => {
    for (const part of parts) {
      for (const line of String(part).split('\n').slice(0, -1)) {
        split.bytes.push(splitter.placeOf(split.lines.push(line)).byte);
      }
    }
  };
  try {
    for (const chunk of chunks) take(splitter.push(chunk));
    take(splitter.end());
  } catch (error) {
    if (!isMillraceError(error)) throw error;
    split.error = `${error.code}: ${error.message}`;
  }
  return split;
}

/** It has to be the same in these chunks with the kernel as in one chunk without it. */
export function splitOf(chunks: readonly Buffer[], path?: string, maxBytes = 1e7): Split {
  const split = splitOnce(chunks, path, maxBytes);
  switchTextKernel(false);
  try {
    assert.deepEqual(split, splitOnce([Buffer.concat(chunks)], path, maxBytes));
  } finally {
    switchTextKernel(true);
  }
  return split;
}

/** Inside an object, no sequence is allowed, so the reader takes exactly the arrays that `JSON.parse` takes. */
export function assertAgreesWithParse(array: Buffer, split: (bytes: Buffer) => Buffer[]): void {
  const bytes = Buffer.concat([Buffer.from('{"list":['), array, Buffer.from(']}')]);
  const { lines, error } = splitOf(split(bytes), 'list');
  let expected: { list: unknown[] };
  try {
    expected = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes)) as typeof expected;
  } catch {
    // Only a text that leaves the array can be a valid sequence.
    if (!/\]\s*[,}]/.test(String(array))) assert.notEqual(error, undefined);
    return;
  }
  if (error?.includes('must not be repeated') === true) return;
  assert.deepEqual([lines.map((line) => JSON.parse(line) as unknown), error], [expected.list, undefined]);
}
