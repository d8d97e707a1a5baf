import type { Peer } from '../api.ts';
import type { Reply } from './messages.ts';

/**
 * Waits for the coordinator's reply, or gives `onEnding` when the connection ends. The coordinator is not told:
 * membership depends on sessions, not on connections.
 */
export function awaitReply<Answer>(
  { ending }: Peer,
  onEnding: Answer,
  ask: (reply: Reply<Answer>) => void,
): Promise<Answer> {
  const { answer, reply } = replyUntil(ending, onEnding);
  if (ending.aborted) reply(onEnding);
  else ask(reply);
  return answer;
}

/** Has no access to the request, whose memory a waiting reply would otherwise keep. */
function replyUntil<Answer>(ending: AbortSignal, onEnding: Answer): { answer: Promise<Answer>; reply: Reply<Answer> } {
  let resolve: Reply<Answer>;
  const answer = new Promise<Answer>((settle) => (resolve = settle));
  const end = (): void => reply(onEnding);
  const reply: Reply<Answer> = (given) => {
    ending.removeEventListener('abort', end);
    resolve(given);
  };
  ending.addEventListener('abort', end);
  return { answer, reply };
}
