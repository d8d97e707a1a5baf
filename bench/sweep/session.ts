/** What each way to append is given, and what it sets up. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Millrace from '../../src/index.ts';
import type { Cell } from './cells.ts';

export const HOST = '127.0.0.1';

export interface Job extends Cell {
  readonly checkout: string;
  readonly dir: string;
  /** No caller begins another call after this time, or once all have sent `bytes`. */
  readonly seconds: number;
  readonly bytes: number;
}

/** Resolves when its records are acknowledged. */
export type Call = () => Promise<unknown>;

export interface Session {
  /** Missing if another process has it open. */
  readonly store?: Millrace.Store;
  /** One for each caller. */
  readonly calls: readonly Call[];
  /** Waits for the acknowledgement, if the calls cannot. It is timed. */
  readonly drain?: () => Promise<unknown>;
  /** Counts the stored records. */
  readonly stored: () => Promise<number>;
}

export function bundleOf({ checkout }: Job, name: string): string {
  return join(checkout, 'dist', 'bundle', `${name}.js`);
}

/** An entry of the checkout that is measured. */
export function load<Entry = typeof Millrace>(job: Job, name: string = 'index'): Promise<Entry> {
  return import(pathToFileURL(bundleOf(job, name)).href) as Promise<Entry>;
}

export function streamNames({ callers }: Job): string[] {
  return Array.from({ length: callers }, (_, caller) => `sweep-${caller}`);
}

export async function storedIn(store: Millrace.Store): Promise<number> {
  let records = 0;
  for (const { name } of await store.streams({ prefix: 'sweep-' }))
    records += (await (await store.stream(name)).info()).durableOffset;
  return records;
}
