/** Options that name a directory. */
import { invalid, isDirectoryPath } from '../../errors/argument-checks.ts';
import { type PathInput, toPath } from '../../units/values.ts';

const HOST_AND_PORT = /^(?:[\w.-]{2,}|\[[\da-f:]+\]):\d{2,5}\/?$/i;

/** As `toPath`, but refuses the names with which other databases mean something else than a directory. */
export function toDirectory<T>(name: string, value: T): string | Exclude<T, PathInput> {
  const path = toPath(name, value);
  if (!isDirectoryPath(path)) return path;
  const asDirectory = `for a directory of that name, write ./${path}`;
  if (path === ':memory:')
    throw invalid(`${name} must not be :memory:, since every store has files: use temporary: true, or ${asDirectory}`);
  if (HOST_AND_PORT.test(path))
    throw invalid(`${name} must not be an address: a server is reached at http://${path}; ${asDirectory}`);
  return path;
}
