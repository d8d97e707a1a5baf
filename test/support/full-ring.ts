/** A store whose ring is full, because its object store is down. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { atEnd } from './at-end.ts';
import { behindOutages } from './outage-object-store.ts';
import { SMALL_WAL, StoreFolder } from './test-store.ts';

export async function storeBehindOutages(t: TestContext, diskless = false) {
  const folder = new StoreFolder(t);
  const outage = join(folder.parent, 'outage');
  const { slots, slotBytes } = SMALL_WAL;
  const maxQueuedBytes = slotBytes;
  const options = {
    objects: behindOutages({ root: join(folder.parent, 'objects'), outage }),
    ...(diskless
      ? { wal: false as const, diskless: { slots, slotBytes, maxQueuedBytes, interval: 1 } }
      : { wal: { ...SMALL_WAL, maxQueuedBytes } }),
  };
  const store = await folder.open(options);
  const filler = await store.stream('filler');
  const recover = (): void => rmSync(outage, { force: true });
  atEnd(t, recover);
  const queuedBytes = (): number => store.stats().ring?.queuedBytes ?? 0;
  const fail = (): void => writeFileSync(outage, '');
  /** Leaves one append of another stream waiting for room. */
  const fill = (): void => {
    fail();
    while (queuedBytes() === 0) filler.append('x'.repeat(10_000)).catch(() => undefined);
  };
  return { folder, options, store, fail, fill, recover, queuedBytes };
}
