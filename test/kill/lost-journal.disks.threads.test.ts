/**
 * A file system whose journal cannot be written. Some syncs are answered with success then, though what they were to
 * make durable is gone after the next mount.
 */
import assert from 'node:assert/strict';
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { FileHandle } from '../../src/base/file-system.ts';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { isSystemError } from '../../src/base/system-error.ts';
import { writeWhole } from '../../src/base/whole-file.ts';
import { isMillraceError } from '../../src/errors/millrace-error.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { FailingDisk, whyNoFailingDisk } from './failing-disk.ts';
import type { FileSystemName } from './image-mounts.ts';

const fileSystem = new NodeFileSystem();
const RECORD = new Uint8Array(128).fill(7);

/**
 * The smallest disks that each takes, and how many: without the engine's question a tenth of those with ext4 have a
 * wrong answer, and XFS had none on 120.
 */
const DISKS = { ext4: { memory: 24, image: 64, count: 40 }, xfs: { memory: 80, image: 320, count: 10 } };

for (const name of ['ext4', 'xfs'] satisfies FileSystemName[]) {
  const skip = whyNoFailingDisk(name) ?? false;
  test(`no sync of ${name} is answered with success that a lost journal made void`, { skip }, async () => {
    let bytes = 0;
    for (let round = 0; round < DISKS[name].count; round += 1) bytes += await loseJournal(name);
    assert.ok(bytes > 0, 'nothing was ever durable');
  });
}

const NO_FILE = -1;

/** What a file system promised: so many bytes are there, whatever happens, or `NO_FILE`, not even an empty one. */
interface Promised {
  readonly path: string;
  readonly bytes: number;
}

/** Returns how many bytes were durable. */
async function loseJournal(name: FileSystemName): Promise<number> {
  const directory = temporaryDirectory();
  const disk = new FailingDisk(directory.path, name, DISKS[name]);
  try {
    const work = ['a', 'b', 'c'].map((file) => append(join(disk.path, file), (handle) => handle.sync()));
    work.push(append(join(disk.path, 'd'), async (handle) => handle.syncSync()));
    work.push(makeFiles(disk.path));
    await disk.fail();
    const promised = await Promise.all(work);
    disk.repair();
    for (const { path, bytes } of promised) {
      const found = existsSync(path) ? statSync(path).size : NO_FILE;
      assert.ok(found >= bytes, `${path}: ${found} bytes are there, ${bytes} were durable`);
    }
    return promised.reduce((sum, { bytes }) => sum + Math.max(0, bytes), 0);
  } finally {
    disk.remove();
    directory.remove();
  }
}

/** Until the disk refuses. */
async function append(path: string, sync: (file: FileHandle) => Promise<void>): Promise<Promised> {
  let bytes = 0;
  let file: FileHandle | undefined;
  try {
    file = await fileSystem.open(path, { access: 'create' });
    for (;;) {
      await writeWhole(file, RECORD, bytes);
      await sync(file);
      bytes += RECORD.length;
    }
  } catch (error) {
    expectRefusal(error);
    return { path, bytes: bytes === 0 ? NO_FILE : bytes };
  } finally {
    await file?.close();
  }
}

/** Promises the last file whose name was synced. */
async function makeFiles(directory: string): Promise<Promised> {
  const synced = [directory];
  try {
    for (let count = 0; ; count += 1) {
      const path = join(directory, `file-${count}`);
      fileSystem.openSync(path, { access: 'create' }).closeSync();
      fileSystem.syncDirectorySync(directory);
      synced.push(path);
      await turn();
    }
  } catch (error) {
    expectRefusal(error);
    return { path: synced.at(-1) ?? directory, bytes: 0 };
  }
}

function expectRefusal(error: unknown): void {
  if (!isMillraceError(error) && !isSystemError(error, 'EIO', 'EROFS', 'ENOSPC')) throw error;
}
