/** Two stores that share a stream, where the second can commit between any two objects of the first. */
import type { TestContext } from 'node:test';
import type { OpenOptions, Stream } from '../../src/index.ts';
import type { BatchCommit } from '../../src/coordinator/coordinator.ts';
import { sharedStores } from './shared-stores.ts';
import { StoreFolder } from './test-store.ts';

/**
 * Options of the first store. `interfere` runs with the other's stream `s` before each of its commits. With
 * `ignoresFirstId`, its coordinator makes no use of that hint of a publisher's pending id.
 */
export async function withRival(
  t: TestContext,
  interfere: (rival: Stream) => Promise<unknown>,
  ignoresFirstId = false,
): Promise<Partial<OpenOptions>> {
  const { options: shared } = await sharedStores();
  const folder = new StoreFolder(t);
  const options = { ...shared, objects: folder.path('shared') };
  const rival = await (await folder.open(options)).stream('s');
  const component = shared.coordinator!;
  const open: typeof component.open = async (...args) => {
    const coordinator = await component.open(...args);
    return new Proxy(coordinator, {
      get: (target, name): unknown => {
        if (name !== 'commitObject' && name !== 'commitBatches') return Reflect.get(target, name);
        return async (commit: BatchCommit) => {
          await interfere(rival);
          return target[name](ignoresFirstId ? withoutFirstIds(commit) : commit);
        };
      },
    });
  };
  return { ...options, coordinator: { open } };
}

function withoutFirstIds(commit: BatchCommit): BatchCommit {
  const text = JSON.stringify(commit.runs, (name, value: unknown) => (name === 'firstId' ? undefined : value));
  return { ...commit, runs: JSON.parse(text) as BatchCommit['runs'] };
}
