/**
 * Keeps the worker entries as they were when the program started. A deploy may remove them under it, or put those of
 * another release in their place, whose threads must not share memory with this one. An entry names its other files by
 * the hashes of their contents, so it stands for all of them.
 */
import { existsSync, readFileSync } from 'node:fs';
import { isShortage, shortageError, withDescriptorSync } from '../base/descriptors.ts';
import { isSystemError } from '../base/system-error.ts';
import { filesMissing, releaseChanged } from '../errors/load-failure.ts';
import { MillraceError } from '../errors/millrace-error.ts';

const entries = new Map<string, Buffer>();

export function rememberEntry(file: string): void {
  try {
    if (!entries.has(file)) entries.set(file, readFileSync(file));
  } catch {
    // The first thread reports it.
  }
}

/** Why no thread may start from the file now. `what` begins the message. */
export function entryProblem(file: string, what: string): MillraceError | undefined {
  const known = entries.get(file);
  if (known === undefined) return undefined;
  try {
    const present = withDescriptorSync(() => readFileSync(file));
    if (present.equals(known)) return undefined;
    const isBeingWritten = present.equals(known.subarray(0, present.length));
    return isBeingWritten ? filesMissing(what, `${file} is incomplete`) : releaseChanged(what, file);
  } catch (cause) {
    return isShortage(cause) ? shortageError(what, cause) : filesMissing(what, cause);
  }
}

/** Explains a thread that has not started, if the cause lies in where its files are. */
export function startProblem(file: string, what: string, cause: unknown): MillraceError | undefined {
  if (entries.has(file)) {
    // A file that is being written is cut short.
    const isUnloadable =
      isSystemError(cause, 'ERR_MODULE_NOT_FOUND', 'MODULE_NOT_FOUND', 'ENOENT') ||
      String(cause).startsWith('SyntaxError');
    return entryProblem(file, what) ?? (isUnloadable ? filesMissing(what, cause) : undefined);
  }
  if (existsSync(file)) return undefined;
  return new MillraceError(
    'ERR_MILLRACE_WORKER_DIED',
    `${what}, because its file is missing. If the program is bundled, either mark millrace as external, or bundle ` +
      `its workers too and call setWorkerFiles: see docs/guides/bundling.md (${String(cause).split('\n')[0]})`,
    { details: { file }, cause },
  );
}
