import { constants } from 'node:os';
import { isError } from './any-error.ts';

const SYSTEM_NUMBERS: Readonly<Partial<Record<string, number>>> = constants.errno;

/**
 * Whether `error` is a system error with one of `codes`. By number too: Node has no name for some, such as EDQUOT, and
 * calls them unknown.
 */
export function isSystemError(error: unknown, ...codes: string[]): boolean {
  if (!isError(error)) return false;
  const { code, errno } = error as NodeJS.ErrnoException;
  if (code !== undefined && codes.includes(code)) return true;
  return errno !== undefined && codes.some((name) => SYSTEM_NUMBERS[name] === -errno);
}
