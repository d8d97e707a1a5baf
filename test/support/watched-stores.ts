/** Two stores that share a coordinator in memory. The calls of the reading one are counted, and can be disturbed. */
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { openEmbeddedCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import type { OpenOptions, Store } from '../../src/index.ts';
import { openIn } from '../../src/store/open/open.ts';
import { type Coordinator, SimulatedDisk } from '../../src/testing/index.ts';
import { asShared } from '../../src/testing/memory-coordinator.ts';
import { atEnd } from './at-end.ts';
import { until } from './child-processes.ts';
import { behindOutages } from './outage-object-store.ts';
import { SINGLE_THREAD } from './single-thread.ts';
import { temporaryDirectory } from './temporary-directory.ts';

type Method = (...values: unknown[]) => Promise<unknown>;

export interface WatchedStores {
  readonly writer: Store;
  readonly reader: Store;
  readonly coordinator: Coordinator;
  /** Where the objects are, and the file whose presence makes them unavailable to the reader. */
  readonly root: string;
  readonly outage: string;
  /** Names of the reader's calls, in order. */
  readonly calls: string[];
  /** Awaited between each of the reader's calls and its answer. */
  disturb: (name: string) => Promise<unknown> | undefined;
  /** Resolves when the reader has polled so many more times. */
  rounds(count: number): Promise<void>;
}

export async function watchedStores(
  t: TestContext,
  { readOnly = false }: { readonly readOnly?: boolean } = {},
): Promise<WatchedStores> {
  const directory = temporaryDirectory();
  const [root, outage] = [join(directory.path, 'objects'), join(directory.path, 'outage')];
  const place = { fileSystem: new SimulatedDisk(), directory: '/manifest', storeId: new Uint8Array(16).fill(1) };
  const inner = await openEmbeddedCoordinator(place).then(asShared);
  const calls: string[] = [];
  const hooks: Pick<WatchedStores, 'disturb'> = { disturb: () => undefined };
  const openWith = (heard: (name: string) => unknown, options: Partial<OpenOptions>): Promise<Store> => {
    const coordinator = { open: async () => overheard(inner, heard) };
    const diskless = { slots: 2, slotBytes: 64 * 1024, interval: 1 };
    return openIn(SINGLE_THREAD, { wal: false, compaction: false, diskless, objects: root, coordinator, ...options });
  };
  const writer = await openWith(() => undefined, {});
  const heard = (name: string): unknown => {
    calls.push(name);
    // As with a database, whose reads are always current.
    return name === 'refresh' ? undefined : hooks.disturb(name);
  };
  const reader = await openWith(heard, { readOnly, objects: behindOutages({ root, outage }) });
  atEnd(t, async () => {
    hooks.disturb = () => undefined;
    await Promise.allSettled([reader.close(), writer.close()]);
    directory.remove();
  });
  const polls = (): number => calls.filter((name) => name === 'refresh').length;
  const rounds = (count: number): Promise<void> => {
    const goal = polls() + count;
    return until(`${count} polls`, async () => polls() >= goal);
  };
  return Object.assign(hooks, { writer, reader, coordinator: inner, root, outage, calls, rounds });
}

function overheard(inner: Coordinator, heard: (name: string) => unknown): Coordinator {
  return new Proxy(inner, {
    get: (target, name) => {
      const member = Reflect.get(target, name, target) as unknown;
      if (name === 'close') return () => Promise.resolve();
      if (typeof member !== 'function') return member;
      return async (...values: unknown[]) => {
        const answer = await (member as Method).apply(target, values);
        await heard(String(name));
        return answer;
      };
    },
  });
}
