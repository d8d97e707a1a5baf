/** Proves from the sessions of a directory that it has, or has lost, the WAL of an earlier backup. */
import type { Ancestry } from './target/origin.ts';
import type { Sessions } from '../store/directory/sessions.ts';

/** `blocks`: in the new backup. `isCaptured`: it has flushed some of them itself. */
export function ancestryOf({ history, sessions }: Sessions, blocks: number, isCaptured: boolean): Ancestry {
  const writerOf = (count: number): Sessions['sessions'][number] | undefined =>
    sessions.findLast(({ start }) => start < count);
  const { id: session, isRecovered = false } = writerOf(blocks) ?? {};
  return {
    origin: session !== undefined && (isRecovered || isCaptured) ? { history, session, blocks } : undefined,
    hasPassed: (origin) => {
      const id = origin.history === history ? writerOf(origin.blocks)?.id : undefined;
      if (id !== origin.session) return id === undefined ? undefined : false;
      return origin.blocks <= blocks ? true : undefined;
    },
  };
}
