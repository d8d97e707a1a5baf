/** Two stores that share a stream, where the second can commit between any two objects of the first. */
import type { TestContext } from 'node:test';
import type { OpenOptions, Stream } from '../../src/index.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { sharedStores } from './shared-stores.ts';
import { StoreFolder } from './test-store.ts';

/** Options of the first store. `interfere` runs with the other's stream `s` before each of its commits. */
export async function withRival(
  t: TestContext,
  interfere: (rival: Stream) => Promise<unknown>,
): Promise<Partial<OpenOptions>> {
  const { options: shared } = await sharedStores();
  const folder = new StoreFolder(t);
  const options = { ...shared, objects: folder.path('shared') };
  const rival = await (await folder.open(options)).stream('s');
  const component = shared.coordinator!;
  const open: typeof component.open = async (...args) => {
    const coordinator = await component.open(...args);
    const commitObject: Coordinator['commitObject'] = async (commit) => {
      await interfere(rival);
      return coordinator.commitObject(commit);
    };
    return new Proxy(coordinator, {
      get: (target, name) => (name === 'commitObject' ? commitObject : (Reflect.get(target, name) as unknown)),
    });
  };
  return { ...options, coordinator: { open } };
}
