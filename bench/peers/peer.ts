/** What a peer is: an engine behind one interface, whichever it is. */
import type { Store } from '../../src/index.ts';
import type { Message, Shape } from './messages.ts';
import type { ServerProgram } from './servers/program.ts';
import type { ServiceStore } from './services/service.ts';

/** The name of the reference: the last release, or the build that `--against` names. */
export const AGAINST = 'millrace (other build)';

export interface Peer {
  readonly name: string;
  /** Its packages, for their versions; none for what is part of this repository. */
  readonly packages: readonly string[];
  /** The server that it needs, which has to be on the machine; none for an engine in the process. */
  readonly program?: ServerProgram;
  /** For an engine that is installed in another way: why it cannot take part, with the remedy, or else its version. */
  readonly absence?: () => string | undefined;
  readonly version?: () => string;
  /** What holds for a record when its append is acknowledged here. */
  readonly guarantee: string;
  /** Whether an acknowledged record outlives a power loss. */
  readonly durable: boolean;
  /** Groups of appends in flight: 1 where an append blocks and nothing can overlap, else 2. */
  readonly groups: 1 | 2;
  /** Whether records can be read back. */
  readonly reads: boolean;
  /** More streams than this are not what it is made for. Default unlimited. */
  readonly streamsMax?: number;
  /** Whether it can refuse an append that does not get the number that its writer expects. Default false. */
  readonly conditions?: boolean;
  /** Loads its code, before anything is timed. */
  readonly load?: () => Promise<unknown>;
  readonly open: (options: PeerOptions) => Promise<PeerLog>;
  /** Opens a new log for messages. Without it, the engine takes no part in their workloads. */
  readonly openText?: (options: PeerOptions, shape: Shape) => Promise<PeerWriter<Message>>;
  /** Opens a new store for a service. Without it, the engine takes no part in their workloads. */
  readonly openService?: (dir: string) => Promise<ServiceStore>;
  /** Makes an empty store whose log has its final size, so that a run does not count writes that happen only once. */
  readonly preallocate?: (dir: string) => Promise<void>;
  /** What stores the readings of the telemetry service: `ServerJob.engine`. Without it, the engine takes no part. */
  readonly telemetry?: string | undefined;
  /** What stores the lines of the log service, as `loadLogs` takes it. Without it, the engine takes no part. */
  readonly logs?: string | undefined;
  /** Only a build of millrace has it. */
  readonly openStore?: (dir: string) => Promise<Store>;
}

export interface PeerOptions {
  /** Exists, and is the log's alone. Empty, or as an earlier `PeerLog` of the same options left it. */
  readonly dir: string;
  readonly streams: number;
  /** Each append names the number that it must get in its stream. */
  readonly conditional?: boolean;
  readonly recordBytes: number;
  /** Records in flight at most. */
  readonly window: number;
  /** `count` more records are acknowledged, in the order in which they were appended. May be called inside `append`. */
  readonly acknowledged: (count: number) => void;
  /** An append failed: the run is over. */
  readonly failed: (error: unknown) => void;
}

/** A process that works for the log, beside this one. */
export interface PeerServer {
  /** Seconds so far, or `NaN` where nothing is known. */
  processorSeconds(): number;
  /** Or `NaN` where nothing is known. */
  peakBytes(): number;
  kill(): Promise<void>;
}

/** The writing side of a log that is open. */
export interface PeerWriter<Value> {
  readonly server?: PeerServer;
  /** Appends a group: `values[i]` goes to the stream `(firstStream + i) % streams`. */
  append(values: readonly Value[], firstStream: number): void;
  /** The disk space of a WAL that grows until it is reused. */
  walBytes?(): number;
  /** Everything acknowledged stays; what was not may be lost. */
  close(): Promise<void>;
}

/** A log that is open. Records are numbered from 0 in each stream; reads are of stream 0. */
export interface PeerLog extends PeerWriter<Buffer> {
  /** How many records there are. */
  count(): Promise<number>;
  get(index: number): Uint8Array | undefined | Promise<Uint8Array | undefined>;
  /** Calls `visit` with every record in order. */
  scan(visit: (value: Uint8Array) => void): Promise<void>;
  /** From now until it is closed, calls `visit` with each durable record of every stream, from the first. */
  follow?(visit: (stream: number, value: Uint8Array) => void): void;
  /** The disk space that is set aside, and holds no record at rest. */
  reservedBytes?(): number;
  /** Makes it as small as the engine can. Only `close` may follow. */
  compact?(): Promise<unknown>;
  /** Calls `visit` with the records of a stream from `from` to before `to`. */
  range?(stream: number, from: number, to: number, visit: (value: Uint8Array) => void): void;
}

/** For logs that cannot be read. */
export function unreadable(name: string): Pick<PeerLog, 'count' | 'get' | 'scan'> {
  const refuse = (): never => {
    throw new Error(`${name} does not support reads`);
  };
  return { count: async () => refuse(), get: refuse, scan: async () => refuse() };
}
