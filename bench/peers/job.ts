/** What a workload is, and what the process of one of its steps is told. */
import type { Figure } from '../workload.ts';
import type { Corpus } from './corpora.ts';
import type { Shape } from './messages.ts';
import type { RunLength } from './run-length.ts';
import type { ServiceName } from './services/service.ts';

/** Each is a step in `child.ts`. */
export type PeerWorkloadKind =
  | 'ingest'
  | 'job'
  | 'follow'
  | 'open loop'
  | 'read'
  | 'reopen'
  | 'short reads'
  | 'at rest'
  | 'telemetry'
  | 'logs'
  | ServiceName;

export interface TelemetryLoad {
  /** Readings in a request. */
  readonly perRequest: number;
  readonly rollsUp: boolean;
  readonly looksUp: boolean;
}

export interface PeerWorkload {
  readonly name: string;
  readonly what: string;
  readonly kind: PeerWorkloadKind;
  /** Default `json`. */
  readonly corpus?: Corpus;
  /** The file of a pool, in place of the corpus. `recordBytes` is then the mean size. */
  readonly pool?: string;
  /** Records are messages, not buffers. Only `alone` goes to several streams. */
  readonly shape?: Shape;
  readonly recordBytes: number;
  readonly window: number;
  readonly streams: number;
  /** Each append names the number that it must get in its stream. Default false. */
  readonly conditional?: boolean;
  /** Milliseconds that each sync takes longer. */
  readonly syncDelay?: number;
  readonly telemetry?: TelemetryLoad;
  /** User bytes at most, in a full run. */
  readonly bytes: number;
  readonly figures: readonly Figure[];
}

export interface PeerJob {
  readonly peer: string;
  readonly step: PeerWorkloadKind | 'load' | 'load and die' | 'load logs';
  readonly dir: string;
  readonly against: string | undefined;
  readonly corpus: Corpus;
  /** The file of a pool, in place of the corpus. */
  readonly pool?: string | undefined;
  readonly shape: Shape | undefined;
  readonly recordBytes: number;
  readonly window: number;
  readonly streams: number;
  readonly conditional: boolean;
  readonly telemetry?: TelemetryLoad | undefined;
  /** Records to append at most, or that were appended. */
  readonly records: number;
  /** Of an ingest, or of a load: it ends with whichever of both comes first. */
  readonly seconds: number;
  /** Of a judged ingest, in place of both, or of a judged scan. */
  readonly timed: RunLength | undefined;
  readonly reads: number;
  /** Records a second, of an open loop. */
  readonly rate?: number | undefined;
  /** Of the live objects that the process holds. */
  readonly heapBytes?: number | undefined;
}
