/** What an operating system guarantees about files. See docs/guides/deploying.md#platforms. */
import { constants } from 'node:fs';

export interface Platform {
  /** The open flag that bypasses the page cache; `undefined` where it is not used. */
  readonly directFlag: number | undefined;
  /** The open flag that makes each write survive a power loss; `undefined` where only a sync does. */
  readonly dataSyncFlag: number | undefined;
  /** Whether a directory can be synced. */
  readonly syncsDirectories: boolean;
  /** Files are not synced. Only `unsyncedPlatform` sets it. */
  readonly skipsSyncs?: boolean;
  /** Whether an open file cannot be replaced, and keeps its name after deletion until it is closed. */
  readonly pinsOpenFiles: boolean;
  /** Whether a local server listens on a named pipe, which is no file, instead of a Unix socket. */
  readonly hasNamedPipes: boolean;
  /** Longer paths of Unix sockets are silently truncated. */
  readonly socketAddressBytesMax: number;
}

interface OpenFlags {
  readonly O_DIRECT?: number;
  readonly O_DSYNC?: number;
}

/**
 * That a flag exists proves nothing: O_DSYNC on macOS leaves data in the drive's cache. So only Linux is trusted, and
 * the others use fdatasync, which libuv maps to F_FULLFSYNC on macOS and to FlushFileBuffers on Windows.
 */
export function platformOf(name: NodeJS.Platform, flags: OpenFlags): Platform {
  return {
    directFlag: name === 'linux' ? flags.O_DIRECT : undefined,
    dataSyncFlag: name === 'linux' ? flags.O_DSYNC : undefined,
    syncsDirectories: name !== 'win32',
    pinsOpenFiles: name === 'win32',
    hasNamedPipes: name === 'win32',
    socketAddressBytesMax: name === 'linux' ? 107 : 103,
  };
}

export const systemPlatform: Platform = platformOf(process.platform, constants);

/** For the files of a temporary store, which need not leave the page cache. */
export const unsyncedPlatform: Platform = {
  ...platformOf(process.platform, {}),
  syncsDirectories: false,
  skipsSyncs: true,
};
