/**
 * For a directory on a mount that may hang or vanish. Every call blocks its own thread, because the pool behind
 * asynchronous calls is one for the whole process, and flushes need it.
 */
import type { OpenMode } from '../base/file-system.ts';
import { NodeFileSystem } from '../base/node-file-system.ts';
import { MillraceError } from '../errors/millrace-error.ts';

type Handle = ReturnType<NodeFileSystem['openSync']>;

export class MountFileSystem extends NodeFileSystem {
  readonly #root: string;

  constructor(root: string) {
    super();
    this.#root = root;
  }

  override openSync(path: string, mode: OpenMode): Handle {
    const file = super.openSync(path, mode);
    file.read = async (...range) => file.readSync(...range);
    file.write = async (...range) => file.writeSync(...range);
    file.sync = async () => file.syncSync();
    file.close = async () => file.closeSync();
    return file;
  }

  override async open(path: string, mode: OpenMode): Promise<Handle> {
    return this.openSync(path, mode);
  }

  override async remove(path: string): Promise<void> {
    this.removeSync(path);
  }

  override makeDirectorySync(path: string, like?: string): void {
    if (path === this.#root) throw unmounted(path);
    super.makeDirectorySync(path, like);
  }
}

export function unmounted(directory: string): MillraceError {
  const message = `${directory} does not exist: mount its volume or, for a new replica, create the directory`;
  return new MillraceError('ERR_MILLRACE_DIRECTORY_UNUSABLE', message, { details: { directory } });
}
