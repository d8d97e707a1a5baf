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
export const USED_MAX: Amount = { bytes: 16 * MIB, lines: 65_536 };
/** The lookup of a field stores each line once, so it takes more of them. */
export const LOOKED_UP_MAX: Amount = { bytes: 256 * MIB, lines: 1_000_000 };
/** Below this, LZ4 finds the repetition of the file. */
const REPEATED_BYTES: number = 64 * KIB;
const CHUNK_BYTES: number = 64 * KIB;

type Amount = Readonly<Record<'bytes' | 'lines', number>>;

export interface RecordFile {
  /** Its first lines. */
  readonly records: readonly Buffer[];
  readonly meanBytes: number;
  /** Its first lines, up to `keptMax`. */
  readonly kept: Buffer[];
  /** What was used, as sentences. */
  readonly summary: string;
}

/** Checks every line. Throws an error that names the file and says what is wrong. */
export async function readRecordFile(
  path: string,
  warn: (text: string) => void,
  keptMax: Amount = USED_MAX,
): Promise<RecordFile> {
  const kept: Buffer[] = [];
  let keptBytes = 0;
  const records: Buffer[] = [];
  let bytes = 0;
  const keep = async (given: Records): Promise<number> => {
    const reaches = (max: Amount): boolean => keptBytes >= max.bytes || kept.length >= max.lines;
    for (const { value } of reaches(keptMax) ? [] : listOf(given)) {
      if (reaches(keptMax)) break;
      const record = Buffer.from(value ?? '');
      if (!reaches(USED_MAX)) {
        bytes += record.length;
        records.push(record);
      }
      keptBytes += record.length;
      kept.push(record);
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
  return { records, meanBytes, kept, summary };
}
