/**
 * Compaction replaces objects, and the old ones are deleted after a grace period. A reader that made its lookup before
 * the replacement may therefore find its object missing. It then repeats the lookup, which names the new object. Only
 * an object that is still missing after several lookups is reported as lost.
 */
import type { StatusCoordinator } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';

/** How often in a row a reader repeats its lookup for a missing object before it fails. */
const ATTEMPTS_MAX = 5;

export class LostObjects {
  readonly #coordinator: StatusCoordinator;
  #inRow = 0;

  constructor(coordinator: StatusCoordinator) {
    this.#coordinator = coordinator;
  }

  /** Notes a successful read, after which the attempts are counted from zero again. */
  found(): void {
    this.#inRow = 0;
  }

  /**
   * Resolves when the caller should repeat its lookup. Rethrows `error` if it is not about a missing object, or if the
   * attempts are used up.
   */
  async lookAgain(error: unknown): Promise<void> {
    if (!isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND') || this.#inRow === ATTEMPTS_MAX) throw error;
    this.#inRow += 1;
    await this.#coordinator.refresh();
  }
}

/** Runs `look`, which makes lookups and reads their objects, and runs it again if one of the objects is missing. */
export async function withoutLosing<Found>(coordinator: StatusCoordinator, look: () => Promise<Found>): Promise<Found> {
  const lostObjects = new LostObjects(coordinator);
  for (;;) {
    try {
      return await look();
    } catch (error) {
      await lostObjects.lookAgain(error);
    }
  }
}
