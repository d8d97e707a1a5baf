/** Errors about the stream that holds a feed's index speak of the feed. */
import { isMillraceError, MillraceError } from './millrace-error.ts';

/** Stream names of users have no slash. */
export const INDEX_NAME_PREFIX = 'feed/';

/** What a message calls the stream of that name, its kind, and a place in it. */
export function termsOf(name: string): { readonly subject: string; readonly kind: string; readonly place: string } {
  if (!name.startsWith(INDEX_NAME_PREFIX)) return { subject: name, kind: 'stream', place: 'offset' };
  return { subject: `feed ${JSON.stringify(name.slice(INDEX_NAME_PREFIX.length))}`, kind: 'feed', place: 'position' };
}

/** Names the feed if `error` is a coordinator's about a deleted index among `streams`, which it knows by id only. */
export function namingFeed(
  error: unknown,
  streams: readonly { readonly name: string; readonly streamId: number }[],
): unknown {
  if (!isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) return error;
  const { code, details } = error;
  const { subject, kind } = termsOf(streams.find(({ streamId }) => streamId === details['streamId'])?.name ?? '');
  return kind === 'feed' ? new MillraceError(code, `${subject} was deleted`, { details, cause: error }) : error;
}
