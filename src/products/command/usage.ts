/** Exit codes, and the error that stands for wrong usage. */
import { CommanderError } from 'commander';
import { isMillraceError } from '../../errors/millrace-error.ts';

export const EXIT = { ok: 0, failed: 1, usage: 2, conflict: 3, missed: 4 } as const;

/** Wrong usage that no single argument is to blame for. */
export function usageError(message: string): CommanderError {
  return new CommanderError(EXIT.usage, 'millrace.usage', message);
}

/** What the library refuses of the arguments is wrong usage here. */
export async function asUsage<T>(work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw isMillraceError(error, 'ERR_MILLRACE_INVALID_ARGUMENT') ? usageError(error.message) : error;
  }
}
