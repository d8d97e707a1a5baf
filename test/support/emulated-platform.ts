/**
 * Makes `node:fs` of this thread behave as on another platform, over real files, and tracks which writes a power loss
 * would take there. Import it before the engine, which binds some functions while it loads.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { dirname, sep } from 'node:path';
import { promisify } from 'node:util';
import { type Platform, platformOf } from '../../src/base/platform.ts';
import { systemError } from '../../src/testing/disk/calls.ts';

/** Bits of their own, never passed on: the host need not offer either flag. */
const [O_DIRECT, O_DSYNC] = [1 << 28, 1 << 29];
const FLAGS = { linux: { O_DIRECT, O_DSYNC }, darwin: { O_DSYNC }, win32: {} };
export type PlatformName = keyof typeof FLAGS;

const real = { ...fs };
const files = new Map<number, { readonly path: string; readonly flags: number }>();
const deletePending = new Set<string>();
let current: PlatformName = 'linux';

/** Files with writes, and directories with renames, that have not reached the medium. */
export const volatile: Set<string> = new Set();

export function emulate(name: PlatformName): Platform {
  current = name;
  volatile.clear();
  return platformOf(name, FLAGS[name]);
}

function isPinned(path: string): boolean {
  return current === 'win32' && [...files.values()].some((file) => (file.path + sep).startsWith(path + sep));
}

function refuseIf(refused: boolean, path: string): void {
  if (refused) throw systemError('EPERM', { operation: 'open', path });
}

function openSync(path: string, flags: number | string, mode?: number): number {
  refuseIf(deletePending.has(path), path);
  const descriptor = real.openSync(path, typeof flags === 'number' ? flags & ~(O_DIRECT | O_DSYNC) : flags, mode);
  files.set(descriptor, { path, flags: Number(flags) });
  return descriptor;
}

function closeSync(descriptor: number): void {
  const path = files.get(descriptor)?.path ?? '';
  files.delete(descriptor);
  real.closeSync(descriptor);
  if (!isPinned(path) && deletePending.delete(path)) real.unlinkSync(path);
}

function writeSync(descriptor: number, ...rest: [Uint8Array, number, number, number]): number {
  const file = files.get(descriptor);
  if (file !== undefined && !(current === 'linux' && (file.flags & O_DSYNC) !== 0)) volatile.add(file.path);
  return real.writeSync(descriptor, ...rest);
}

function fsyncSync(descriptor: number): void {
  const { path, flags } = files.get(descriptor)!;
  refuseIf(current === 'win32' && (flags & fs.constants.O_RDWR) === 0, path);
  volatile.delete(path);
}

function renameSync(from: string, to: string): void {
  refuseIf(isPinned(to) || (isPinned(from) && real.statSync(from).isDirectory()), to);
  real.renameSync(from, to);
  if (volatile.delete(from)) volatile.add(to);
  if (current !== 'win32') volatile.add(dirname(to));
}

function unlinkSync(path: string): void {
  refuseIf(deletePending.has(path), path);
  if (isPinned(path)) deletePending.add(path);
  else real.unlinkSync(path);
}

function lstatSync(path: string, options: fs.StatOptions): unknown {
  refuseIf(deletePending.has(path), path);
  return real.lstatSync(path, options);
}

/** The engine calls callback functions only through `promisify`. */
function promised<Values extends unknown[]>(original: object, call: (...values: Values) => unknown): unknown {
  const copy = (original as () => void).bind(fs);
  return Object.assign(copy, { [promisify.custom]: async (...values: Values) => call(...values) });
}

Object.assign(fs, {
  openSync,
  closeSync,
  writeSync,
  fsyncSync,
  fdatasyncSync: fsyncSync,
  renameSync,
  unlinkSync,
  lstatSync,
});
Object.assign(fs, {
  open: promised(real.open, openSync),
  close: promised(real.close, closeSync),
  fdatasync: promised(real.fdatasync, fsyncSync),
  write: promised(real.write, (...values: Parameters<typeof writeSync>) => ({ bytesWritten: writeSync(...values) })),
});
Object.assign(fs.promises, { unlink: async (path: string) => unlinkSync(path) });
syncBuiltinESMExports();
