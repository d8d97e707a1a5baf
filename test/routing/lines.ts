/** Lines of tenants, and what a store has made of them. */
import type { Store } from '../../src/index.ts';
import { texts } from '../support/test-store.ts';

export const BY_TENANT = { prefix: 'logs.', streamField: 'tenant' } as const;
export const WITH_ODD = { ...BY_TENANT, oddStream: 'odd' } as const;

export const line = (tenant: unknown, n: unknown = 0): string => JSON.stringify({ tenant, n });

/** The values of each stream, by its name. */
export async function contents(store: Store): Promise<Record<string, (string | undefined)[]>> {
  const all: Record<string, (string | undefined)[]> = {};
  for (const { name } of await store.streams()) all[name] = await texts((await store.stream(name)).read());
  return all;
}
