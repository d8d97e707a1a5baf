import { type Sliced, visit } from '../../base/slices.ts';
import { indexConfig, indexNameOf, isInFeed } from '../../record/feed-definition.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import type { State } from '../state/state.ts';
import { decide, type Decision } from './decision.ts';
import { JournalWriter } from './journal-writer.ts';
import { createStream } from './create-streams.ts';

/** The records that exist get their positions stream by stream, in the order of the streams' ids. */
export function* declareFeedSliced(state: State, name: string, prefix: string): Sliced<Decision<StreamDescription>> {
  const { events, answer } = createStream(state, indexNameOf(name), indexConfig(prefix));
  if (!answer.created) return decide(answer.stream);
  const journal = new JournalWriter(answer.stream.streamId, 0);
  yield* visit(state.streams.values(), 0.5, (stream) => {
    if (isInFeed(stream.name, prefix)) journal.add(stream);
  });
  return { events: [...events, ...journal.take()], answer: answer.stream };
}
