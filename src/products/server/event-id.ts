/**
 * The ids of a follower's events, for streams and feeds: `<place>:<token>~<last sent>@<time>`. Each part may be absent.
 *
 * - The place is the last offset or position that the follower has looked at, and the history token is checked there.
 * - Behind records that its filter has dropped, the id also names the last record that was sent, with its evidence. If
 *   a truncation or a rollback has changed only later records, the follower goes back there and is not refused.
 * - The time is that of the follower's first request. Durations in `since` and `until` count back from it, so that each
 *   reconnection has the same bounds.
 */
import { quote } from '../../errors/quote.ts';
import type { Exchange } from './exchange.ts';
import { badRequest } from './problem.ts';

const LAST_SENT = /~(?<sent>-1|\d{1,16})(?<evidence>\.[^~@]+)?/;
const PLACE = new RegExp(`(?<place>-1|\\+?\\d{1,16})(?::(?<token>[^~@]+)(?:${LAST_SENT.source})?)?`);
const ID = new RegExp(`^(?:${PLACE.source})?(?:@(?<time>\\d{1,16}))?$`);

/** The last record that a follower was sent. Before the first, it is the one just before the follower's start. */
export interface LastSent {
  /** Its offset or position. */
  readonly place: number;
  /** The end of its token, from the dot on. It may be empty. */
  readonly evidence: string;
}

export interface EventId {
  /** As the id has it, which may be with a sign. */
  readonly place: string | undefined;
  readonly token: string | undefined;
  readonly lastSent: LastSent | undefined;
  readonly time: number | undefined;
}

/** The request's `Last-Event-ID`. Throws 400 for one of another form, and then calls a bare place by the `term`. */
export function lastEventIdOf({ request }: Exchange, term: string): EventId {
  const text = String(request.headers['last-event-id'] ?? '');
  const parts = ID.exec(text)?.groups;
  if (parts === undefined) {
    throw badRequest(400, `Last-Event-ID must be ${term} or an id sent by this route, got ${quote(text)}`);
  }
  const { place, token, sent, evidence = '', time } = parts;
  return {
    place,
    token,
    lastSent: sent === undefined ? undefined : { place: Number(sent), evidence },
    time: time === undefined ? undefined : Number(time),
  };
}

/** What follows the token in an id. */
export function endOfId(lastSent: LastSent | undefined, time: number | undefined): string {
  const sent = lastSent === undefined ? '' : `~${lastSent.place}${lastSent.evidence}`;
  return time === undefined ? sent : `${sent}@${time}`;
}

/** The token with other evidence. Its first two parts name the stream or feed, and the epoch. */
export function withEvidence(token: string, evidence: string): string {
  return token.split('.', 2).join('.') + evidence;
}
