/** Who may enter a directory that is created for a copy of a store. */
import { accessBitsOf } from './node-file-system.ts';

const COPY_MODE = 0o750;
const OWNER_MODE = 0o700;

/** No wider than that of the directory `original`, if there is one. The owner keeps full access. */
export function copyMode(original: string | undefined): number {
  return COPY_MODE & modeLike(original);
}

/** As `copyMode`, for a part of the store itself, which whoever reads the store must reach. */
export function modeLike(original: string | undefined): number {
  const permissions = original === undefined ? undefined : accessBitsOf(original);
  return (permissions ?? 0o777) | OWNER_MODE;
}
