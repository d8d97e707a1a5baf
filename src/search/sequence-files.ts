/**
 * The temporary files of a search's sorters. Each holds one sequence as *parts*, which are written once and then read
 * once, in order. A part is stored as its length, its checksum and its rows.
 */
import { onAbort } from '../base/abort-listeners.ts';
import { messageOf } from '../base/any-error.ts';
import { viewOf } from '../base/bytes.ts';
import type { Clock } from '../base/clock.ts';
import type { SpillPlace } from '../base/nameless-file.ts';
import { freeBytes } from '../base/node-file-system.ts';
import { isSystemError } from '../base/system-error.ts';
import { xxh64 } from '../codec/checksum.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { readAborted } from '../read/cursor.ts';
import { SpillFile } from '../read/spill-file.ts';
import type { Scope } from './scope.ts';

/** The byte positions of the fields in a part's header. */
const HEADER = { length: 0, checksum: 4, end: 12 } as const;
const REMEDY = 'or pass a limit, a shorter range of times or ordered: false';

/** Closes the files of a search that its caller has dropped without ending it. */
const abandoned = new FinalizationRegistry<SequenceFiles>((files) => files.close());

export class SequenceFiles {
  readonly #place: SpillPlace;
  readonly #clock: Clock;
  readonly #open = new Set<SequenceFile>();
  /** Each removes a listener from a signal. */
  readonly #forget: (() => void)[];

  /**
   * The files are also closed when the search is aborted, when its store closes, and when `scope` is garbage-collected.
   * So nothing here may keep `scope`.
   */
  constructor(place: SpillPlace, scope: Scope) {
    const { context, signal } = scope;
    const { clock, closing } = context;
    this.#place = place;
    this.#clock = clock;
    this.#forget = [onAbort(closing, () => this.close(closing.reason))];
    if (signal !== undefined) this.#forget.push(onAbort(signal, () => this.close(readAborted(signal))));
    abandoned.register(scope, this, this);
  }

  /** Refuses a file that would take over half of the free space, which the store's appends may need. */
  create(bytes: number): SequenceFile {
    const { directory } = this.#place;
    if (freeBytes(directory) < 2 * bytes) throw full(directory);
    const file: SequenceFile = new SequenceFile(this.#place, this.#clock, () => this.#open.delete(file));
    this.#open.add(file);
    return file;
  }

  close(reason?: unknown): void {
    for (const forget of this.#forget) forget();
    abandoned.unregister(this);
    for (const file of this.#open) file.close(reason);
  }
}

export class SequenceFile {
  readonly #file: SpillFile;
  readonly #directory: string;
  readonly #closed: () => void;
  #position = 0;
  /** Why the file can no longer be used. */
  #failure: unknown;

  constructor(place: SpillPlace, clock: Clock, closed: () => void) {
    this.#file = new SpillFile(place, 'search', clock, (error) => this.close(error));
    this.#directory = place.directory;
    this.#closed = closed;
  }

  /** The bytes that are left to read. */
  get unread(): number {
    return this.#file.size - this.#position;
  }

  async writePart(rows: Uint8Array, { isLast }: { readonly isLast: boolean }): Promise<void> {
    const header = new DataView(new ArrayBuffer(HEADER.end));
    header.setUint32(HEADER.length, rows.length, true);
    header.setBigUint64(HEADER.checksum, xxh64(rows), true);
    this.#file.append(new Uint8Array(header.buffer));
    this.#file.append(rows);
    await (isLast ? this.#file.finish() : this.#file.written);
    if (this.#failure !== undefined) throw this.#error();
  }

  /** After the last part, it closes the file and returns `undefined`. */
  async readPart(): Promise<Uint8Array | undefined> {
    if (this.unread === 0) {
      this.close();
      return undefined;
    }
    const header = viewOf(await this.#read(HEADER.end));
    const rows = await this.#read(Math.min(this.unread, header.getUint32(HEADER.length, true)));
    if (xxh64(rows) === header.getBigUint64(HEADER.checksum, true)) return rows;
    this.close('a checksum does not match');
    throw this.#error();
  }

  close(reason: unknown = 'it is closed'): void {
    if (this.#failure !== undefined) return;
    this.#failure = reason;
    this.#closed();
    void this.#file.close();
  }

  async #read(length: number): Promise<Uint8Array> {
    const bytes = await this.#file.read(this.#position, length);
    if (bytes === undefined) throw this.#error();
    this.#position += length;
    return bytes;
  }

  #error(): MillraceError {
    const cause = this.#failure;
    const directory = this.#directory;
    if (isMillraceError(cause)) return cause;
    if (isSystemError(cause, 'ENOSPC', 'EDQUOT')) return full(directory);
    const problem = `a search could not sort its records in a temporary file (${messageOf(cause)})`;
    const message = `${directory}: ${problem}: make sure that the directory can be written, ${REMEDY}`;
    return new MillraceError('ERR_MILLRACE_READ_FAILED', message, { details: { file: directory }, cause });
  }
}

function full(directory: string): MillraceError {
  const message = `${directory}: a search has no room to sort its records: free disk space, ${REMEDY}`;
  return new MillraceError('ERR_MILLRACE_DISK_FULL', message, { details: { file: directory } });
}
