/** How a restore fills a coordinator service. Only PostgreSQL offers it, and it is not in the public interface. */
import type { Facts } from '../base/facts.ts';
import type { TrackingEntry } from '../record/tracking-format.ts';
import type { CoordinatorComponent } from './component.ts';
import type { State } from './state/state.ts';

/** A store that a restore may fill. */
export interface UnfinishedStore {
  readonly storeId: Uint8Array;
  /** As `Coordinator.identity` will tell it. */
  readonly identity: Facts;
}

/** Consumers and publishers that are not in the state, by stream id. It can be iterated more than once. */
export type ImportedTracking = Iterable<readonly [streamId: number, entries: readonly TrackingEntry[]]>;

export interface ImportedStore {
  readonly storeId: Uint8Array;
  readonly state: State;
  readonly tracking: ImportedTracking;
}

/** Each step rejects with `ERR_MILLRACE_REFUSED` where there is a store that a writer has opened. */
export interface StateImport {
  /** What an earlier attempt or a reader has left. Changes nothing. */
  find(): Promise<UnfinishedStore | undefined>;
  /** From here until the end of `finish`, every `open` is refused. */
  begin(store: ImportedStore): Promise<UnfinishedStore>;
  /** Keeps the compaction options for the commands. Called between `begin` and `finish`. */
  storeOptions(text: string): Promise<void>;
  /** Stores everything or nothing. `stepped` gets the share that is written, and ends the work if it throws. */
  finish(store: ImportedStore, stepped: (share: number) => void): Promise<void>;
  close(): Promise<void>;
}

export interface ImportingComponent extends CoordinatorComponent {
  openImport(): StateImport;
}

export function canImport(component: CoordinatorComponent): component is ImportingComponent {
  return 'openImport' in component;
}
