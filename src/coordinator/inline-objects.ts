/**
 * Objects whose bytes the coordinator keeps, from their commit until their last run dies. Only the PostgreSQL
 * coordinator has them, and they are not in the public interface.
 */
import type { ObjectDescription, Reservation } from './coordinator.ts';

/** What the commit of an inline object carries besides the usual. */
export interface WithContent {
  readonly inline?: {
    readonly content: Uint8Array;
    /** An earlier inline commit that its writer will not repeat, and whose answer need not be kept. */
    readonly answeredKey: string | undefined;
  };
}

export type InlineEntry = Pick<ObjectDescription, 'key' | 'bytes' | 'liveRuns'>;

export interface InlineTotals {
  readonly objects: number;
  readonly bytes: number;
  readonly runs: number;
}

export interface InlineCoordinator {
  /** Rejects if the database cannot hold them. */
  enableInline(): Promise<void>;
  reserveInline(count: number): Promise<Reservation>;
  /** By key; objects that are gone are left out. */
  readInline(keys: readonly string[]): Promise<Map<string, Uint8Array>>;
  /** Those that no job has, in the order of their commits. */
  listInline(): Promise<InlineEntry[]>;
  inlineTotals(): Promise<InlineTotals>;
}
