/** What a call of `compact` asks for, and what it reports. */
import type { StreamCoordinator } from '../coordinator/coordinator.ts';
import { checkSignal, flag, invalid, shown } from '../errors/argument-checks.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import { isHiddenName } from '../record/feed-definition.ts';
import type { Round } from './job/round.ts';

const REQUEST_OPTIONS: ReadonlySet<string> = new Set(['stream', 'force', 'signal']);

/** What `compact` is to do. */
export interface CompactRequest {
  /** The name of a stream, to compact only the objects that hold it. Default all objects. */
  readonly stream?: string;
  /**
   * Whether to merge and rewrite objects at once, without waiting until they are old enough or hold enough dead or
   * replaced records. A stream's `keyCompaction.minLag` still applies. Default false.
   */
  readonly force?: boolean;
  /** Ends the work between two steps or rounds of jobs, with `ERR_MILLRACE_ABORTED`. What was committed stays. */
  readonly signal?: AbortSignal;
}

/** What one call of `compact` has done. */
export interface CompactSummary {
  /** Jobs that were committed. Each step of a large job counts as one. */
  jobs: number;
  /** Objects that the jobs read. */
  inputs: number;
  /** Objects that the jobs wrote. */
  outputs: number;
  /** Bytes read. */
  readBytes: number;
  /** Bytes written. */
  writtenBytes: number;
  /**
   * Records that the jobs did not copy, such as trimmed records, expired tombstones and those that a later record of
   * their key replaces.
   */
  recordsDropped: number;
  /** Why objects that were due for deletion are still there; absent if none are. They are tried again later. */
  deletionError?: MillraceError;
}

/** Validates the request, and returns the id of the stream that it names, if any. */
export async function checkRequest(
  coordinator: StreamCoordinator,
  request: CompactRequest,
): Promise<number | undefined> {
  checkOptionNames(request, REQUEST_OPTIONS, 'compact');
  flag('force', request.force);
  checkSignal(request.signal);
  const name = request.stream;
  if (name === undefined) return undefined;
  if (typeof name !== 'string') throw invalid(`option stream must be a stream name, not ${shown(name)}`);
  const stream = await coordinator.findStream(name);
  if (stream !== undefined && !isHiddenName(name)) return stream.streamId;
  throw new MillraceError(
    'ERR_MILLRACE_STREAM_NOT_FOUND',
    `cannot compact: stream ${JSON.stringify(name)} does not exist`,
    {
      details: { stream: name },
    },
  );
}

export function newSummary(): CompactSummary {
  return { jobs: 0, inputs: 0, outputs: 0, readBytes: 0, writtenBytes: 0, recordsDropped: 0 };
}

export function addRound(summary: CompactSummary, { reports }: Pick<Round, 'reports'>): void {
  // Several steps can read the same object, which counts only once in a round.
  summary.inputs += new Set(reports.flatMap(({ plan }) => plan.inputKeys)).size;
  for (const { outputs, result } of reports) {
    summary.jobs += 1;
    summary.outputs += outputs;
    summary.readBytes += result.counters.readBytes;
    summary.writtenBytes += result.counters.writtenBytes;
    summary.recordsDropped += result.counters.recordsDropped;
  }
}
