/**
 * A disk that fails for real: a file system in a sparse image on a memory disk. Once the memory disk is full, the image
 * cannot grow, and whatever needs a block of it that was never written gets an error from the device, at the write or
 * only at the sync. Needs root and loop devices.
 */
import { accessSync, constants, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { run, runSync } from '../support/child-processes.ts';
import { mountImage } from './image-disk.ts';
import { type FileSystemName, whyNoImageMounts } from './image-mounts.ts';

/** How large the memory disk and the image on it are, in MiB. */
export interface DiskSize {
  readonly memory: number;
  readonly image: number;
}

const STORE_SIZE: DiskSize = { memory: 160, image: 512 };

/**
 * The loop device calls a write done of which a part was, so a request must not be larger than what is there or not
 * there as one: a page of the memory disk.
 */
const REQUEST_KIB = 4;

/** Why no device can be made to fail here; `undefined` when it can. */
export function whyNoFailingDisk(name: FileSystemName): string | undefined {
  const unable = whyNoImageMounts(name);
  if (unable !== undefined) return unable;
  const setting = requestLimitOf('/dev/loop0');
  try {
    if (existsSync(setting)) accessSync(setting, constants.W_OK);
    return undefined;
  } catch {
    return `the size of requests cannot be set here (${setting})`;
  }
}

function requestLimitOf(device: string): string {
  return join('/sys/block', basename(device), 'queue/max_sectors_kb');
}

/** A journal that is written in whole pages, so that none of its requests touches two. */
const FORMAT_OPTIONS: Readonly<Record<FileSystemName, readonly string[]>> = { ext4: [], xfs: ['-s', 'size=4096'] };

/** XFS tries to write metadata again for ever, and whoever waits for its journal hangs as long. */
function forbidRetries(device: string): void {
  const settings = join('/sys/fs/xfs', basename(device), 'error', 'metadata');
  for (const error of existsSync(settings) ? readdirSync(settings) : []) {
    writeFileSync(join(settings, error, 'max_retries'), '0');
  }
}

export class FailingDisk {
  /** Where the file system is mounted. */
  readonly path: string;
  readonly #memory: string;
  readonly #image: string;
  #mounted = false;

  constructor(directory: string, name: FileSystemName, size: DiskSize = STORE_SIZE) {
    this.path = join(directory, 'disk');
    this.#memory = join(directory, 'memory');
    this.#image = join(this.#memory, 'image');
    mkdirSync(this.path);
    mkdirSync(this.#memory);
    runSync('mount', '-t', 'tmpfs', '-o', `size=${size.memory}m`, 'none', this.#memory);
    try {
      runSync('truncate', '-s', `${size.image}M`, this.#image);
      runSync(`mkfs.${name}`, '-q', ...FORMAT_OPTIONS[name], this.#image);
      // What was written with zeros has blocks, as the journal of an XFS, and would go on taking writes.
      runSync('fallocate', '--dig-holes', this.#image);
      this.#mount();
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  /** From then on no block can be written that was not written before. */
  async fail(): Promise<void> {
    // By another process, which ends when nothing fits any more, while the caller goes on.
    await run('sh', ['-c', 'cat /dev/zero > "$1" 2>&- || true', 'sh', join(this.#memory, 'ballast')]);
  }

  /** There is room again; what the system still held of the file system is forgotten. */
  repair(): void {
    this.#unmount();
    rmSync(join(this.#memory, 'ballast'));
    this.#mount();
  }

  remove(): void {
    if (this.#mounted) this.#unmount();
    // Busy as long as another process has its own view of all mounts, in which the image is mounted.
    runSync('umount', '--lazy', this.#memory);
  }

  #mount(): void {
    mountImage(this.#image, this.path);
    this.#mounted = true;
    const device = runSync('findmnt', '-n', '-o', 'SOURCE', this.path).trim();
    writeFileSync(requestLimitOf(device), String(REQUEST_KIB));
    forbidRetries(device);
  }

  #unmount(): void {
    runSync('umount', this.path);
    this.#mounted = false;
  }
}
