/** A server may lose an upload, for example when it restarts between two parts. */
import { isLostUpload } from '../object/object-errors.ts';

export const UPLOADS_MAX = 3;

/** `upload` writes a whole object, and aborts its writer if it fails. */
export async function repeatIfLost<T>(upload: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await upload();
    } catch (error) {
      if (!isLostUpload(error) || attempt === UPLOADS_MAX) throw error;
    }
  }
}
