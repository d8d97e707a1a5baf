/** Refuses a runtime that is too old. Such a one lacks calls, ignores `O_DSYNC`, or changes the owner of files. */
import { MillraceError } from '../errors/millrace-error.ts';

/** Node comes last, because Bun and Deno also report a version of Node. */
const OLDEST = [
  { name: 'Bun', major: 1, minor: 5 },
  { name: 'Deno', major: 2, minor: 9 },
  { name: 'Node', major: 26, minor: 15 },
] as const;

/** Throws `ERR_MILLRACE_UNSUPPORTED`. */
export function checkRuntime(versions: NodeJS.Dict<string> = process.versions): void {
  const { name, major, minor } = OLDEST.find((runtime) => runtime.name.toLowerCase() in versions) ?? OLDEST[2];
  const version = versions[name.toLowerCase()] ?? '';
  const [foundMajor = 0, foundMinor = 0] = version.split('.').map(Number);
  if (foundMajor > major || (foundMajor === major && foundMinor >= minor)) return;
  const message = `millrace needs ${name} ${major}.${minor} or later, but this is ${name} ${version}: upgrade ${name}`;
  throw new MillraceError('ERR_MILLRACE_UNSUPPORTED', message, { details: { reason: 'runtime' } });
}
