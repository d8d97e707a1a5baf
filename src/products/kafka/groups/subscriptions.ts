/** Reads the topics from the metadata of consumers. Apart from this, metadata is opaque to the broker. */
import { ELEMENTS_MAX, ProtocolViolation, WireReader } from '../wire/reader.ts';
import { array, int16, string, struct } from '../wire/schema.ts';
import type { Member } from './member.ts';

/** How every version begins. */
const SUBSCRIPTION = struct({ version: int16, topics: array(string) });

/** `undefined` if a subscription cannot be read, or there are too many topics to keep. */
export function subscribedTopics(members: Iterable<Member>, protocol: string): ReadonlySet<string> | undefined {
  const topics = new Set<string>();
  try {
    for (const member of members) {
      const reader = new WireReader(Buffer.from(member.protocols.get(protocol) ?? []));
      for (const topic of SUBSCRIPTION.read(reader).topics) topics.add(topic);
      if (topics.size > ELEMENTS_MAX) return undefined;
    }
  } catch (error) {
    if (error instanceof ProtocolViolation) return undefined;
    throw error;
  }
  return topics;
}
