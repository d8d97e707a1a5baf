/** A server may lose an upload, for example when it restarts between two parts. */
import { isLostUpload } from '../../object/object-errors.ts';
import { retryIf } from '../../object/retry.ts';

export const UPLOADS_MAX = 3;

/** `upload` writes a whole object, and aborts its writer if it fails. */
export function repeatIfLost<T>(upload: () => Promise<T>): Promise<T> {
  return retryIf(isLostUpload, UPLOADS_MAX, upload);
}
