/** What the benchmark of shared stores compares, and what its processes tell each other. */
import type { S3Options } from '../../src/s3.ts';
import type { PostgresServer } from '../../test/support/postgres-server.ts';

export const RECORD_BYTES = 188;
/** Milliseconds each way, in the case with a distant database. */
export const DISTANCE = 1;
export const READ_EVENTS = 100;
/** Milliseconds that the bucket takes for a request while reads are measured. For appends, it answers at once. */
export const READ_DELAY = 20;

/** Option `diskless` of each store. */
export const VARIANTS = { default: {}, 'interval: 1': { interval: 1 }, 'inline: true': { inline: true } } as const;
export type Variant = keyof typeof VARIANTS;
/** Inline commits of the build that `--against` names. */
export const OTHER = 'other build';
export type Contender = 'INSERT' | Variant | typeof OTHER;
export const CONTENDERS: readonly Contender[] = ['INSERT', 'default', 'interval: 1', 'inline: true'];
/** The default stores the same objects as `interval: 1`, and takes 25 seconds for it. */
export const READ_VARIANTS: readonly Variant[] = ['interval: 1', 'inline: true'];
export const READERS = ['writer', 'cold process'] as const;

export interface Site {
  readonly database: PostgresServer['options'];
  readonly schema: string;
  readonly bucket: S3Options;
  /** The built checkout whose bundle is measured. Default: this one. */
  readonly checkout?: string | undefined;
}

export interface AppendCase {
  readonly contender: Contender;
  readonly writers: number;
  /** Milliseconds each way between them and the database. */
  readonly delay: number;
}

export interface ReadCase {
  readonly contender: Variant;
  readonly reader: (typeof READERS)[number];
}

/** Milliseconds. */
export interface Lengths {
  readonly warmUp: number;
  readonly duration: number;
}

export type Job = Site & ((AppendCase & Lengths) | ReadCase);

/** What a child measures. An operation is an append, or the read of all events. */
export interface Timed {
  /** By `sharedNow`. */
  readonly from: number;
  readonly to: number;
  readonly operations: number;
  readonly p50: number;
  readonly p99: number;
  /** Of the whole process, background work included. */
  readonly roundTrips: number;
}

/** With the requests that reached the bucket meanwhile. */
export interface Sample extends Timed {
  /** For objects that hold new appends, or for any object while reads are measured. */
  readonly ownRequests: number;
  readonly mergeRequests: number;
  /** Listings, deletions and checks of ownership. */
  readonly otherRequests: number;
}

export interface Results {
  readonly appends: readonly (AppendCase & { readonly rounds: Sample[] })[];
  readonly reads: readonly (ReadCase & { readonly rounds: Sample[] })[];
}

/** Milliseconds on the monotonic clock that the processes of a machine share. */
export function sharedNow(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
