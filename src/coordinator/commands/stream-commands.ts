import { MillraceError } from '../../errors/millrace-error.ts';
import { isConsumerName, sourceIdOf } from '../../record/consumer-state.ts';
import {
  haveSameSettings,
  metadataTextOf,
  type StreamConfig,
  type StreamDescription,
  withMetadata,
} from '../../record/stream-config.ts';
import type { TrimBasis, Trimmed, Truncation } from '../coordinator.ts';
import { describeStream } from '../queries/stream-queries.ts';
import type { StateEvent, TrimsDropped } from '../state/event.ts';
import { logStartOf, reaches } from '../state/pending-trims.ts';
import type { StreamRow } from '../state/rows.ts';
import { RUN } from '../state/run-table.ts';
import type { State } from '../state/state.ts';
import { checkRoomForMetadata } from '../state/stream-limit.ts';
import { countBelow, trackingAnchor } from '../state/stream-runs.ts';
import { checkConfig, checkEpoch, checkInteger } from './checks.ts';
import { conflict, decide, findStreamRow, type Decision } from './decision.ts';

export function configureStream(
  state: State,
  streamId: number,
  change: (config: StreamConfig) => StreamConfig,
): Decision<StreamDescription> {
  const stream = findStreamRow(state, streamId);
  const wanted = change(describeStream(stream).config);
  const config = checkConfig(wanted);
  const text = metadataTextOf(wanted);
  // The row's own string where it stays: the handle would otherwise hold a second copy.
  const metadata = text === stream.metadata ? stream.metadata : text;
  checkRoomForMetadata(state, stream, metadata);
  const events: StateEvent[] = [];
  // Compaction forgets what it knows of all objects when any stream is configured.
  const isMetadataOnly = (metadata ?? stream.metadata) !== undefined && haveSameSettings(config, stream.config);
  if (!isMetadataOnly) events.push({ type: 'streamConfigured', streamId, config });
  if (metadata !== stream.metadata) events.push({ type: 'metadataSet', streamId, metadata });
  return decide({ streamId, name: stream.name, config: withMetadata(config, metadata) }, ...events);
}

/** Programs declare the same settings at each start, and a consumer's streams only follow their deleted source. */
export function changesNothing(state: State, event: StateEvent): boolean {
  if (event.type === 'streamDeleted') {
    const { name } = state.stream(event.streamId);
    return isConsumerName(name) && !state.streams.has(sourceIdOf(name));
  }
  return event.type === 'streamConfigured' && haveSameSettings(event.config, state.stream(event.streamId).config);
}

export function deleteStream(state: State, streamId: number): Decision<boolean> {
  if (!state.streams.has(streamId)) return decide(false);
  return decide(true, { type: 'streamDeleted', streamId });
}

export function trimStream(state: State, streamId: number, beforeOffset: number, basis?: TrimBasis): Decision<Trimmed> {
  checkInteger(beforeOffset, 'the offset to trim before');
  const stream = findStreamRow(state, streamId);
  if (basis !== undefined && (basis.epoch !== stream.epoch || !haveSameSettings(basis.config, stream.config))) {
    throw conflict(`stream ${streamId} was truncated or configured after its trim was decided`, { streamId });
  }
  if (beforeOffset > stream.nextOffset) {
    throw outOfRange(stream, `cannot trim before ${beforeOffset}`, beforeOffset);
  }
  if (beforeOffset <= stream.firstOffset) return decide({ firstOffset: logStartOf(stream), runs: 0, bytes: 0 });
  return decide(dyingRuns(state, stream, beforeOffset), {
    type: 'streamTrimmed',
    streamId,
    firstOffset: beforeOffset,
  });
}

/** As `trimStream`, for a stream that the WAL continues up to `beforeOffset` at least, and up to `epoch`. */
export function trimUnflushed(state: State, streamId: number, beforeOffset: number, epoch: number): Decision<Trimmed> {
  checkInteger(beforeOffset, 'the offset to trim before');
  checkEpoch(epoch);
  const stream = findStreamRow(state, streamId);
  const logStart = logStartOf(stream);
  const firstOffset = Math.max(beforeOffset, logStart);
  if (reaches(stream, { firstOffset, epoch })) return trimStream(state, streamId, firstOffset);
  const isKnown = firstOffset === logStart && epoch === stream.pendingTrims.at(-1)?.epoch;
  if (isKnown) return decide({ firstOffset, runs: 0, bytes: 0 });
  const dying = dyingRuns(state, stream, Math.min(firstOffset, stream.nextOffset));
  return decide({ ...dying, firstOffset }, { type: 'trimPending', streamId, firstOffset, epoch });
}

export function dropPendingTrims(state: State): Decision<void> {
  const streams = [...state.trimming.values()].sort((left, right) => left.streamId - right.streamId);
  return {
    answer: undefined,
    events: streams.map(({ streamId }): TrimsDropped => ({ type: 'trimsDropped', streamId })),
  };
}

/** What a log start at `firstOffset` would let die. */
function dyingRuns(state: State, stream: StreamRow, firstOffset: number): Trimmed {
  const held = stream.heldRuns + countBelow(state, stream, firstOffset);
  const runs = Math.min(held, trackingAnchor(state, stream));
  let bytes = 0;
  for (let index = 0; index < runs; index += 1) bytes += state.runs.get(stream.runs.at(index), RUN.byteLength);
  return { firstOffset, runs, bytes };
}

export function truncateStream(state: State, truncation: Truncation): Decision<void> {
  const { streamId, nextOffset, epoch } = truncation;
  const stream = findStreamRow(state, streamId);
  if (epoch === stream.epoch && nextOffset === stream.nextOffset) return decide(undefined);
  checkTruncation(stream, truncation, stream.nextOffset, stream.epoch);
  return decide(undefined, { type: 'streamTruncated', streamId, nextOffset, epoch });
}

/** Throws unless a stream whose watermark and epoch are these may be truncated so. */
export function checkTruncation(stream: StreamRow, truncation: Truncation, watermark: number, epoch: number): void {
  checkInteger(truncation.nextOffset, 'the next offset of a truncation');
  checkEpoch(truncation.epoch);
  if (truncation.epoch <= epoch) {
    throw conflict(
      `stream ${stream.streamId} is at epoch ${epoch}, so a truncation at epoch ${truncation.epoch} is stale`,
      { streamId: stream.streamId, expected: epoch, actual: truncation.epoch },
    );
  }
  // A trim may have overtaken a truncation that was still in the WAL.
  const lowest = epoch < (stream.pendingTrims.at(-1)?.epoch ?? 0) ? 0 : stream.firstOffset;
  if (truncation.nextOffset < lowest || truncation.nextOffset > watermark) {
    throw outOfRange(stream, `cannot truncate to ${truncation.nextOffset}`, truncation.nextOffset);
  }
}

function outOfRange(stream: StreamRow, what: string, offset: number): MillraceError {
  const { streamId, firstOffset, nextOffset } = stream;
  return new MillraceError(
    'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    `${what}: stream ${streamId} holds offsets from ${firstOffset} up to ${nextOffset} in objects`,
    { details: { streamId, offset, firstOffset, nextOffset } },
  );
}
