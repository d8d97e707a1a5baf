/** Reaches the members of a store's catalogue that products may not use. */
import assert from 'node:assert/strict';
import { OpenStreams } from '../../src/store/open-streams.ts';
import type { Store } from '../../src/store/store.ts';

export function openStreamsOf({ catalogue }: Store): OpenStreams {
  assert.ok(catalogue instanceof OpenStreams);
  return catalogue;
}
