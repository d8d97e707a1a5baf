/**
 * Keeps the worker entries as they were when the program started. A deploy may remove them under it, or put those of
 * another release in their place, whose threads must not share memory with this one. An entry names its other files by
 * the hashes of their contents, so it stands for all of them.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { isShortage, lackedDescriptors, shortageError, withDescriptorSync } from '../base/descriptors.ts';
import { filesMissing, isMissingModule, releaseChanged } from '../errors/load-failure.ts';
import { MillraceError } from '../errors/millrace-error.ts';

interface Entry {
  readonly content: Buffer;
  /** It came with the package, so all that it imports was there. */
  readonly isOwn: boolean;
  /** `undefined` once it was found missing. */
  changedAt: number | undefined;
}

/** Node has found the folder of the package, and could not read in it: descriptors were short for a moment. */
const UNREAD_PACKAGE = /Cannot find package '[^']*node_modules/;

const entries = new Map<string, Entry>();

export function rememberEntry(file: string, isOwn: boolean): void {
  try {
    if (!entries.has(file)) entries.set(file, { content: readFileSync(file), isOwn, changedAt: changeTimeOf(file) });
  } catch {
    // The first thread reports it.
  }
}

function changeTimeOf(file: string): number | undefined {
  return statSync(file, { throwIfNoEntry: false })?.ctimeMs;
}

/** Why no thread may start from the file now. `what` begins the message. */
export function entryProblem(file: string, what: string): MillraceError | undefined {
  const entry = entries.get(file);
  if (entry === undefined) return undefined;
  try {
    const present = withDescriptorSync(() => readFileSync(file));
    if (present.equals(entry.content)) return undefined;
    const isBeingWritten = present.equals(entry.content.subarray(0, present.length));
    return isBeingWritten ? filesMissing(what, `${file} is incomplete`) : releaseChanged(what, file);
  } catch (cause) {
    if (isShortage(cause)) return shortageError(what, cause);
    entry.changedAt = undefined;
    return filesMissing(what, cause);
  }
}

/**
 * Explains what has ended a thread of the file, if the cause lies in where its code is. The application's own code may
 * never have been complete, so its failure is an outage only after something has replaced the entry.
 */
export function startProblem(
  file: string,
  what: string,
  cause: unknown,
  isUserCode = false,
): MillraceError | undefined {
  if (lackedDescriptors(cause)) return undefined;
  const entry = entries.get(file);
  if (entry === undefined) return existsSync(file) ? undefined : neverThere(file, what, cause);
  const problem = entryProblem(file, what);
  // A file that is being written is cut short.
  if (problem !== undefined || !(isMissingModule(cause) || String(cause).startsWith('SyntaxError'))) return problem;
  const mayPass =
    (entry.isOwn && !isUserCode) || entry.changedAt !== changeTimeOf(file) || UNREAD_PACKAGE.test(String(cause));
  return mayPass ? filesMissing(what, cause) : undefined;
}

function neverThere(file: string, what: string, cause: unknown): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_WORKER_DIED',
    `${what}, because its file is missing. If the program is bundled, either mark millrace as external, or bundle ` +
      `its workers too and call setWorkerFiles: see docs/guides/deploying.md#bundling ` +
      `(${String(cause).split('\n')[0]})`,
    { details: { file }, cause },
  );
}
