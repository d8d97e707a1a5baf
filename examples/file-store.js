/**
 * A custom object store that keeps each object as a file, on a POSIX file system.
 * See docs/reference/custom-backends.md#an-object-store.
 */
import assert from 'node:assert';
import { randomUUID } from 'node:crypto';
import { link, mkdir, open, readdir, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isMillraceError, MillraceError } from 'millrace';

/** Describes the store for `open({ objects })`. `root` is an absolute path whose parent exists. */
export function files(root) {
  return { descriptor: { module: import.meta.url, options: { root } }, open: () => openObjectStore({ root }) };
}

/** Worker threads call this with the descriptor's options. */
export async function openObjectStore({ root }) {
  if (await mkdir(root, { recursive: true })) await syncFolder(dirname(root));

  function pathOf(key) {
    const isValid = /^[0-9a-z/.-]{1,200}$/.test(key) && !/(^|\/)\.{0,2}(\/|$)|\.tmp$/.test(key);
    if (!isValid) throw new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', `${key} is not a valid key`);
    return join(root, key.replaceAll('/', '_'));
  }

  return {
    create: async (key) => createWriter(pathOf(key)).catch(rethrowAs('ERR_MILLRACE_WRITE_FAILED')),

    async read(key, position, length, signal) {
      if (![position, length, position + length].every((value) => Number.isSafeInteger(value) && value >= 0)) {
        throw new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', 'the range is not valid');
      }
      if (signal?.aborted) throw new MillraceError('ERR_MILLRACE_ABORTED', 'the read was aborted');
      return readRange(pathOf(key), position, length).catch(
        rethrowAs('ERR_MILLRACE_READ_FAILED', { ENOENT: 'ERR_MILLRACE_OBJECT_NOT_FOUND' }),
      );
    },

    size: async (key) => (await statIfPresent(pathOf(key)))?.size,

    async delete(keys, failed) {
      const gone = [];
      for (const key of keys) {
        try {
          await rm(pathOf(key), { force: true });
          gone.push(key);
        } catch (error) {
          failed?.(key, error);
        }
      }
      await syncFolder(root);
      return gone;
    },

    async *list(prefix = '') {
      const keys = (await readdir(root)).map((name) => name.replaceAll('_', '/'));
      for (const key of keys.filter((key) => key.startsWith(prefix) && !key.endsWith('.tmp')).sort()) {
        const found = await statIfPresent(pathOf(key));
        if (found) yield { key, bytes: found.size, modifiedAt: Math.floor(found.mtimeMs) };
      }
    },

    async removeUnfinished(before, dryRun) {
      let count = 0;
      for (const name of (await readdir(root)).filter((name) => name.endsWith('.tmp'))) {
        const found = await statIfPresent(join(root, name));
        if (!found || found.mtimeMs >= before) continue;
        if (!dryRun) await rm(join(root, name), { force: true });
        count += 1;
      }
      return count;
    },

    close: async () => {},
  };
}

async function createWriter(path) {
  const temporary = join(dirname(path), `${randomUUID()}.tmp`);
  const file = await open(temporary, 'ax');
  const failed = rethrowAs('ERR_MILLRACE_WRITE_FAILED', { EEXIST: 'ERR_MILLRACE_OBJECT_EXISTS' });
  let isOpen = true;

  async function publish() {
    await file.sync();
    await link(temporary, path); // Unlike a rename, a link never replaces a file.
    await syncFolder(dirname(path));
    return (await file.stat()).size;
  }

  async function abort() {
    isOpen = false;
    await Promise.allSettled([file.close(), rm(temporary, { force: true })]);
  }

  return {
    async write(bytes) {
      assert(isOpen, 'the writer has ended');
      await file.appendFile(bytes).catch(failed);
    },
    async commit() {
      assert(isOpen, 'the writer has ended');
      isOpen = false;
      return publish().catch(failed).finally(abort);
    },
    abort,
  };
}

async function readRange(path, position, length) {
  const file = await open(path);
  try {
    const tooShort = () => new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', `${path} ends inside the range`);
    if (position + length > (await file.stat()).size) throw tooShort();
    const bytes = new Uint8Array(length);
    for (let done = 0; done < length;) {
      const { bytesRead } = await file.read(bytes, done, length - done, position + done);
      if (bytesRead === 0) throw tooShort();
      done += bytesRead;
    }
    return bytes;
  } finally {
    await file.close();
  }
}

async function syncFolder(path) {
  const folder = await open(path);
  await folder.sync().finally(() => folder.close());
}

function statIfPresent(path) {
  const failed = rethrowAs('ERR_MILLRACE_READ_FAILED');
  return stat(path).catch((error) => (error.code === 'ENOENT' ? undefined : failed(error)));
}

/** Turns a system error into a millrace error with `code`, unless `byCode` names another one for it. */
function rethrowAs(code, byCode = {}) {
  return (cause) => {
    if (isMillraceError(cause)) throw cause;
    throw new MillraceError(byCode[cause.code ?? ''] ?? code, cause.message, { cause });
  };
}
