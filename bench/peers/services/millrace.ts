/** millrace behind a service. */
import type { Store, Stream } from '../../../src/index.ts';
import { headersOf, PUBLISHER } from '../messages.ts';
import type { ServiceStore } from './service.ts';

export function millraceService(store: Store): ServiceStore<Stream> {
  const find = (stream: number): Promise<Stream> => store.stream(`stream-${stream}`);
  return {
    create: find,
    find,
    append: (stream, _, value) => stream.append(value),
    appendIfNext: (stream, expectedOffset, value) => stream.append(value, { expectedOffset }),
    sender(stream, publishes) {
      if (!publishes) {
        return (_, message) => stream.append(message.value, { key: message.key, headers: headersOf(message) });
      }
      const publisher = stream.publisher(PUBLISHER);
      return (sequence, message) =>
        publisher.append(sequence + 1, message.value, { key: message.key, headers: headersOf(message) });
    },
    async read(stream) {
      const values = [];
      for await (const { value } of stream.read()) values.push(value!.toString());
      return values;
    },
    async last(stream) {
      let last;
      for await (const { value } of stream.read({ reverse: true, limit: 1 })) last = value!.toString();
      return last;
    },
    flush: () => store.flush(),
    flushCount: () => store.stats().flush!.segments,
    close: () => store.close(),
  };
}
