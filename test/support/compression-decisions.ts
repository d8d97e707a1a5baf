/** Replaces the compression policy of this thread's lanes, which switches only after many MiB of timed writes. */
import type { TestContext } from 'node:test';
import { CompressionPolicy } from '../../src/wal/compression-policy.ts';

/** Until the test ends, `wants` says whether blocks are to be compressed. */
export function decide(
  t: TestContext,
  wants: (...begin: Partial<Parameters<CompressionPolicy['wouldBegin']>>) => boolean,
): void {
  const { prototype } = CompressionPolicy;
  const { wouldBegin, ends } = Object.getOwnPropertyDescriptors(prototype);
  Object.assign(prototype, { wouldBegin: wants, ends: () => !wants() });
  t.after(() => Object.defineProperties(prototype, { wouldBegin, ends }));
}
