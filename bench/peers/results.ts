/** The JSON file of a comparison. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Machine } from '../../src/products/command/machine.ts';
import { SOURCES, workingDirectory } from '../paths.ts';
import type { Steal, StealSummary } from '../steal.ts';
import type { Figure } from '../workload.ts';

export const PEER_RESULTS_VERSION = 2;
export const COMMITTED_PEER_RESULTS: string = join(SOURCES, 'peers', 'results.json');
export const COMMITTED_HEAP_RESULTS: string = join(SOURCES, 'peers', 'results-heap.json');
/** Of the last run from the current directory. */
export const lastPeerResults = (): string => join(workingDirectory(), 'millrace-peers.json');

export interface PeerDescription {
  readonly name: string;
  /** `package version`, comma-separated. */
  readonly versions: string;
  readonly guarantee: string;
  readonly durable: boolean;
}

/** An engine or a workload that could not take part. */
export interface AbsentPeer {
  readonly name: string;
  /** With the remedy. */
  readonly reason: string;
}

/** What one peer did in one workload. */
export interface PeerRow {
  readonly peer: string;
  /** One sample a round, by figure. */
  readonly samples: Readonly<Record<string, readonly number[]>>;
  /** One for each round. */
  readonly steal?: readonly Steal[];
  /** The share of all cores that was in use just before each round. */
  readonly busy?: readonly number[];
  /** Why rounds are missing. */
  readonly failure?: string;
}

export interface PeerWorkloadResult {
  readonly name: string;
  readonly what: string;
  readonly figures: readonly Figure[];
  readonly rows: readonly PeerRow[];
}

export interface PeerResults {
  readonly version: number;
  readonly kind: 'peers';
  readonly startedAt: string;
  readonly command: string;
  readonly quick: boolean;
  readonly machine: Machine;
  readonly steal?: StealSummary;
  /** Of each ingest, at most, unless `lengths` says otherwise. */
  readonly seconds: number;
  /** How long the runs were, as sentences. */
  readonly lengths?: string;
  /** Which records of the user's it took, as sentences. */
  readonly records?: string | undefined;
  /** Of the whole comparison. */
  readonly minutes: number;
  readonly peers: readonly PeerDescription[];
  readonly absent: readonly AbsentPeer[];
  readonly workloads: readonly PeerWorkloadResult[];
}

export function lengthsOf({ lengths, seconds }: PeerResults): string {
  return lengths ?? `Ingests last at most ${seconds} s.`;
}

/** Reads results of this version; throws an error that says what to do otherwise. */
export function readPeerResults(path: string): PeerResults {
  const results = JSON.parse(readFileSync(path, 'utf8')) as Partial<PeerResults>;
  if (results.kind !== 'peers' || results.version !== PEER_RESULTS_VERSION) {
    throw new Error(`${path} is not a peer results file of this version: regenerate it with npm run bench -- peers`);
  }
  return results as PeerResults;
}
