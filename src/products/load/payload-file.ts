/** Reads a file as `ingest` does, again and again, and a bounded way ahead. A small one is read only once. */
import { createReadStream, statSync } from 'node:fs';
import { addAbortSignal } from 'node:stream';
import { messageOf } from '../../base/any-error.ts';
import { Signal } from '../../base/signal.ts';
import { lineMemory } from '../../codec/line-memory.ts';
import { type FormatOptions, lineOptionsOf } from '../command/format-options.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { KIB, MIB } from '../../limits/limits.ts';
import { type AppendTarget, BoundedAppender, listOf, type Records } from '../lines/bounded-appender.ts';
import type { Warn } from '../../text/input-forms.ts';
import { appendLines } from '../lines/line-input.ts';
import type { LineRecord } from '../../text/record-line.ts';
import type { PayloadPart } from './makers.ts';

const CHUNK_BYTES: number = 64 * KIB;
const AHEAD_BYTES: number = 32 * MIB;
/** The memory of a record's or a header's objects. */
const OBJECT_BYTES = 256;
const QUIET_WAIT = 5_000;

export class PayloadFile implements AppendTarget {
  readonly #changed = new Signal();
  readonly #closing = new AbortController();
  readonly #parts: { readonly records: readonly LineRecord[]; readonly bytes: number }[] = [];
  #bytes = 0;
  #wasFull = false;
  #whole: PayloadPart | undefined;
  #failure: Error | undefined;

  /** `-` is standard input. Rejects for a fault in what it reads ahead. */
  static async open(path: string, options: FormatOptions, warn: Warn, signal: AbortSignal): Promise<PayloadFile> {
    const file = new PayloadFile();
    void file
      .#read(path, options, warn, AbortSignal.any([signal, file.#closing.signal]))
      .catch((error: unknown) => (file.#failure = failureOf(path, error)))
      .finally(() => file.#changed.notify());
    const waiting = `waiting for more of the payload: the test begins at its end, or after ${AHEAD_BYTES / MIB} MiB`;
    const timer = setTimeout(warn, QUIET_WAIT, waiting);
    try {
      while (!file.#wasFull && file.#whole === undefined) await file.#nextChange();
    } finally {
      clearTimeout(timer);
    }
    return file;
  }

  readonly nextPart = async (): Promise<PayloadPart> => {
    while (this.#whole === undefined) {
      const part = this.#parts.shift();
      if (part === undefined) {
        await this.#nextChange();
        continue;
      }
      this.#bytes -= part.bytes;
      this.#changed.notify();
      return { records: part.records, isWhole: false };
    }
    return this.#whole;
  };

  close(): void {
    this.#closing.abort();
    this.#changed.notify();
  }

  /** Resolves when there is room for more. */
  async appendOrThrow(given: Records): Promise<number> {
    const records = listOf(given);
    const bytes = records.reduce((sum, record) => sum + memoryOf(record), 0);
    this.#parts.push({ records, bytes });
    this.#bytes += bytes;
    this.#wasFull ||= this.#bytes > AHEAD_BYTES;
    this.#changed.notify();
    while (this.#bytes > AHEAD_BYTES) {
      this.#closing.signal.throwIfAborted();
      await this.#changed.wait();
    }
    return 0;
  }

  #nextChange(): Promise<void> {
    return this.#failure === undefined ? this.#changed.wait() : Promise.reject(this.#failure);
  }

  async #read(path: string, options: FormatOptions, warn: Warn, signal: AbortSignal): Promise<void> {
    const memory = lineMemory(1, CHUNK_BYTES);
    for (let tell = warn; ; tell = () => undefined) {
      const lineOptions = await lineOptionsOf(options, tell);
      const appender = new BoundedAppender(this, 0);
      const input = path === '-' ? process.stdin : createReadStream(path, { highWaterMark: CHUNK_BYTES });
      await appendLines(addAbortSignal(signal, input), memory, appender, lineOptions).finally(() => input.destroy());
      await appender.finish();
      if (appender.kept.records === 0) throw invalid('it has no records');
      if (!this.#wasFull) break;
      if (path === '-' || !statSync(path, { bigint: true }).isFile()) {
        throw invalid('it ended before the test, and is too long to repeat from memory: use a regular file');
      }
    }
    this.#whole = { records: this.#parts.splice(0).flatMap(({ records }) => records), isWhole: true };
  }
}

function memoryOf({ value, key, headers = [] }: LineRecord): number {
  const bytes = OBJECT_BYTES + (value?.length ?? 0) + (key?.length ?? 0);
  return headers.reduce((sum, [name, content]) => sum + OBJECT_BYTES + name.length + (content?.length ?? 0), bytes);
}

function failureOf(path: string, cause: unknown): MillraceError {
  const message = `file of records ${path}: ${messageOf(cause)}`;
  if (isMillraceError(cause)) return new MillraceError(cause.code, message, { details: cause.details });
  const code = (cause as Error).name === 'AbortError' ? 'ERR_MILLRACE_ABORTED' : 'ERR_MILLRACE_INVALID_ARGUMENT';
  return new MillraceError(code, message, { cause });
}
