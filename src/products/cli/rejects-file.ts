/**
 * The file of `ingest --rejects`. It is only appended to, and each line is written before any later one is stored, so
 * a failed write leaves a line at which to resume.
 */
import {
  type BigIntStats,
  closeSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { messageOf } from '../../base/any-error.ts';
import { realPath, syncDirectory } from '../../base/node-file-system.ts';
import { isSystemError } from '../../base/system-error.ts';
import { usageError } from '../command/usage.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { KIB } from '../../limits/limits.ts';

const LINE_END: Buffer = Buffer.from('\n');
const NOTHING: Buffer = Buffer.alloc(0);
/** A pipe that begins with so much of the file is taken to come from it. A smaller file fits in the pipe at once. */
const SAME_BYTES_MIN: number = 16 * KIB;

export class RejectsFile {
  readonly #path: string;
  readonly #descriptor: number;
  /** Unlike a pipe or `/dev/null`. */
  readonly #isFile: boolean;
  readonly #earlierBytes: number;
  #writtenBytes = 0;
  /** What has to come before the first line. */
  #opening: Buffer = NOTHING;

  constructor(path: string, inputs: readonly BigIntStats[], storeDirectory: string | undefined) {
    if (path === '-') throw usageError('--rejects must name a file: standard output has the summary');
    this.#path = path;
    this.#descriptor = this.#writing(() => openSync(path, 'a'));
    try {
      const stat = fstatSync(this.#descriptor, { bigint: true });
      this.#isFile = stat.isFile();
      this.#earlierBytes = this.#isFile ? Number(stat.size) : 0;
      if (!stat.isCharacterDevice() && inputs.some(({ dev, ino }) => dev === stat.dev && ino === stat.ino)) {
        throw usageError('--rejects must not be the input: name another file');
      }
      if (this.#earlierBytes === 0) return;
      if (storeDirectory !== undefined && realPath(path).startsWith(join(realPath(storeDirectory), sep))) {
        throw usageError('--rejects must not add to a file inside the store');
      }
      if (!this.#has(LINE_END, this.#earlierBytes - 1)) this.#opening = LINE_END;
    } catch (error) {
      closeSync(this.#descriptor);
      throw error;
    }
  }

  /** Takes the first chunk of a pipe. `cat` of this file would read again what is rejected, without end. */
  refuseAsSource(chunk: Buffer): void {
    if (chunk.length < SAME_BYTES_MIN || !this.#has(chunk, 0)) return;
    throw invalid(`the input seems to come from ${this.#path}: give --rejects another file`);
  }

  /** Rows of CSV can be ingested only under their header. */
  useHeader(text: Buffer): void {
    if (this.#earlierBytes === 0) this.#opening = text;
    else if (!this.#has(text, 0)) {
      throw invalid(`${this.#path} does not begin with the header of this input: give --rejects another file`);
    }
  }

  /** Takes a line or a part of one, and returns the number of bytes written. */
  add(text: Buffer, endsLine: boolean): number {
    const bytes = Buffer.concat([this.#opening, text, endsLine ? LINE_END : NOTHING]);
    // Counted first, so that closing removes a part of it.
    this.#writtenBytes += bytes.length;
    this.#writing(() => writeFileSync(this.#descriptor, bytes));
    this.#opening = NOTHING;
    return bytes.length;
  }

  /**
   * Makes the first `keptBytes` of this command durable. The rest is of lines that a resumed import will read again,
   * and is taken back unless another process has added to the file.
   */
  async close(keptBytes: number): Promise<void> {
    try {
      if (!this.#isFile || this.#writtenBytes === 0) return;
      const added = fstatSync(this.#descriptor).size - this.#earlierBytes;
      if (keptBytes < added && added <= this.#writtenBytes) {
        ftruncateSync(this.#descriptor, this.#earlierBytes + keptBytes);
      }
      fsyncSync(this.#descriptor);
      await syncDirectory(dirname(realPath(this.#path)), 'outside');
    } catch (cause) {
      throw this.#failure(cause);
    } finally {
      closeSync(this.#descriptor);
    }
  }

  #has(bytes: Buffer, position: number): boolean {
    if (position + bytes.length > this.#earlierBytes) return false;
    const found = Buffer.alloc(bytes.length);
    const descriptor = this.#writing(() => openSync(this.#path, 'r'));
    try {
      return readSync(descriptor, found, 0, found.length, position) === found.length && found.equals(bytes);
    } finally {
      closeSync(descriptor);
    }
  }

  #writing<T>(act: () => T): T {
    try {
      return act();
    } catch (cause) {
      throw this.#failure(cause);
    }
  }

  #failure(cause: unknown): MillraceError {
    return new MillraceError(
      isSystemError(cause, 'ENOSPC', 'EDQUOT') ? 'ERR_MILLRACE_DISK_FULL' : 'ERR_MILLRACE_WRITE_FAILED',
      `cannot write rejected lines to ${this.#path}: ${messageOf(cause)}`,
      { details: { file: this.#path }, cause },
    );
  }
}
