/** The user's own records: read as `millrace ingest` reads lines. */
import { createReadStream } from 'node:fs';
import { messageOf } from '../../src/base/any-error.ts';
import { lineMemory } from '../../src/codec/line-memory.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { lineOptionsOf } from '../../src/products/command/format-options.ts';
import { BoundedAppender, listOf, type Records } from '../../src/products/lines/bounded-appender.ts';
import { appendLines } from '../../src/products/lines/line-input.ts';
import { formatOf } from '../../src/products/load/option-checks.ts';

/** Every engine's process holds the lines that are used, which counts towards its peak memory. */
export const USED_MAX: Readonly<Record<'bytes' | 'lines', number>> = { bytes: 16 * MIB, lines: 65_536 };
/** Below this, LZ4 finds the repetition of the file. */
const REPEATED_BYTES: number = 64 * KIB;
const CHUNK_BYTES: number = 64 * KIB;

export interface RecordFile {
  /** Its first lines. */
  readonly records: readonly Buffer[];
  readonly meanBytes: number;
  /** What was used, as sentences. */
  readonly summary: string;
}

/** Checks every line. Throws an error that names the file and says what is wrong. */
export async function readRecordFile(path: string, warn: (text: string) => void): Promise<RecordFile> {
  const records: Buffer[] = [];
  let bytes = 0;
  const keep = async (given: Records): Promise<number> => {
    const isFull = (): boolean => bytes >= USED_MAX.bytes || records.length >= USED_MAX.lines;
    for (const { value } of isFull() ? [] : listOf(given)) {
      if (isFull()) break;
      bytes += value?.length ?? 0;
      records.push(Buffer.from(value ?? ''));
    }
    return 0;
  };
  const appender = new BoundedAppender({ appendOrThrow: keep }, 0);
  const input = createReadStream(path, { highWaterMark: CHUNK_BYTES, ...(path === '-' && { fd: 0 }) });
  try {
    await appendLines(input, lineMemory(1, CHUNK_BYTES), appender, await lineOptionsOf(formatOf({}), warn));
    await appender.finish();
    if (bytes === 0) throw new Error('it has no line with any content');
  } catch (error) {
    throw new Error(`--records ${path}: ${messageOf(error)}`, { cause: error });
  } finally {
    input.destroy();
  }
  const meanBytes = Math.ceil(bytes / records.length);
  const [used, all] = [records.length, appender.kept.records].map((count) => count.toLocaleString('en-US'));
  const name = path === '-' ? 'standard input' : path;
  const summary =
    `The records are the lines of ${name} (${used === all ? all : `the first ${used} of ${all}`}), repeated, ` +
    `with ${meanBytes.toLocaleString('en-US')} B on average.` +
    (bytes < REPEATED_BYTES ? ' Repeating so few makes them compress unusually well, which favours millrace.' : '');
  return { records, meanBytes, summary };
}
