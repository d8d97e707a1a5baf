/** The file of an export: it gets its name only when it is complete. */
import { randomUUID } from 'node:crypto';
import { closeSync, fsync, openSync, realpathSync, renameSync, statSync, writeFile } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { promisify } from 'node:util';
import { messageOf } from '../../../base/any-error.ts';
import { syncDirectory } from '../../../base/node-file-system.ts';
import { removeFileSync } from '../../../base/remove.ts';
import { isSystemError } from '../../../base/system-error.ts';
import { usageError } from '../../command/usage.ts';
import { deniedOr } from '../../../errors/access-denied.ts';
import { MillraceError } from '../../../errors/millrace-error.ts';
import { ByteCollector } from '../../lines/byte-collector.ts';
import { withCleanup } from '../interruption.ts';

export type Write = (bytes: Uint8Array) => Promise<void>;

/** Creates or replaces the file with what `work` writes. It replaces none in `storeDirectories`. */
export async function writeOutput<T>(
  path: string,
  storeDirectories: readonly string[],
  work: (write: Write) => Promise<T>,
): Promise<T> {
  const existing = await writing(path, () => statSync(path, { throwIfNoEntry: false }));
  if (existing?.isFile() === false || path === '' || path.endsWith(sep)) {
    throw usageError('--output must name a regular file: omit it to write to standard output');
  }
  const target = existing === undefined ? path : realpathSync(path);
  if (existing !== undefined && storeDirectories.some((dir) => target.startsWith(join(realpathSync(dir), sep)))) {
    throw usageError('--output must not replace a file inside the store');
  }
  const temporary = join(dirname(target), `.millrace-export-${randomUUID()}.tmp`);
  let isCreated = false;
  // Where the file cannot be created, its removal fails too, and would hide the cause.
  const remove = (): void => (isCreated ? removeFileSync(temporary) : undefined);
  return withCleanup(remove, async () => {
    const file = await writing(path, () => openSync(temporary, 'wx', existing?.mode));
    isCreated = true;
    let result: T;
    try {
      result = await writingBehind((bytes) => writing(path, () => promisify(writeFile)(file, bytes)), work);
      await writing(path, () => promisify(fsync)(file));
    } finally {
      closeSync(file);
    }
    await writing(path, () => {
      renameSync(temporary, target);
      return syncDirectory(dirname(target), 'outside');
    });
    return result;
  });
}

/** Lets `work` make its next part while a copy of the last is written. No write outlasts the call. */
async function writingBehind<T>(write: Write, work: (write: Write) => Promise<T>): Promise<T> {
  const copy = new ByteCollector();
  let written: Promise<void> = Promise.resolve();
  try {
    return await work(async (bytes) => {
      await written;
      copy.push(bytes);
      written = write(copy.lend());
      // The next part reports a failure, or the end does.
      written.catch(() => undefined);
    });
  } finally {
    await written;
  }
}

async function writing<T>(file: string, act: () => T | Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (cause) {
    const isFull = isSystemError(cause, 'ENOSPC', 'EDQUOT');
    // The system's message goes on to name the temporary file.
    const reason = messageOf(cause).replace(/, .*/s, '');
    const usual = `${reason}: ${isFull ? 'free disk space' : 'check its directory'}, or change --output`;
    throw new MillraceError(
      isFull ? 'ERR_MILLRACE_DISK_FULL' : 'ERR_MILLRACE_WRITE_FAILED',
      `cannot write ${file}: ${deniedOr(cause, usual)}`,
      { details: { file }, cause },
    );
  }
}
