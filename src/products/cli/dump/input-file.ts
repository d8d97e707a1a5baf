/** The file to dump, read by position. */
import { messageOf } from '../../../base/any-error.ts';
import type { FileHandle, FileSystem } from '../../../base/file-system.ts';
import { MillraceError } from '../../../errors/millrace-error.ts';

export interface InputFile extends Disposable {
  /** As the user wrote it. */
  readonly name: string;
  readonly size: number;
  readonly handle: FileHandle;
  /** Reads exactly `length` bytes, which the file has to hold. */
  read(position: number, length: number): Promise<Uint8Array>;
}

/** Opens for reading. Throws `ERR_MILLRACE_READ_FAILED`. */
export function openInput(fileSystem: FileSystem, path: string, name: string): InputFile {
  const handle = openFile(fileSystem, path, name);
  return {
    name,
    size: handle.sizeSync(),
    handle,
    read: (position, length) => readFully(handle, name, position, length),
    [Symbol.dispose]: () => handle.closeSync(),
  };
}

function openFile(fileSystem: FileSystem, path: string, name: string): FileHandle {
  let kind: string | undefined;
  try {
    kind = fileSystem.statSync(path)?.kind;
    if (kind !== undefined && kind !== 'directory') {
      const handle = fileSystem.openSync(path, { access: 'read' });
      // Reading is what fails on a disk that is broken.
      handle.readSync(new Uint8Array(1), 0, 1, 0);
      return handle;
    }
  } catch (cause) {
    throw unreadable(name, messageOf(cause), cause);
  }
  throw unreadable(
    name,
    kind === undefined ? 'no such file: check the path' : 'it is a directory: specify a file in it',
  );
}

function unreadable(name: string, reason: string, cause?: unknown): MillraceError {
  return new MillraceError('ERR_MILLRACE_READ_FAILED', `${name} cannot be read: ${reason}`, {
    details: { file: name },
    cause,
  });
}

async function readFully(handle: FileHandle, name: string, position: number, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  for (let done = 0; done < length;) {
    const count = await handle.read(bytes, done, length - done, position + done);
    if (count === 0) {
      throw new MillraceError('ERR_MILLRACE_READ_FAILED', `${name} ended at ${position + done} while it was read`, {
        details: { file: name, position: position + done },
      });
    }
    done += count;
  }
  return bytes;
}
