/** The lines of a request's body as records: appended as they arrive, or collected for one atomic append. */
import type { StagedRecords } from '../../internal.ts';
import { type AppendTarget, BoundedAppender } from '../lines/bounded-appender.ts';
import { PARAMETER_NAMES } from '../../text/input-forms.ts';
import { appendLines, type LineInputOptions } from '../lines/line-input.ts';
import { RecordCollector } from '../lines/record-collector.ts';
import { atomicBytesMax, boundedExpansion, chunksOf } from './body.ts';
import type { Exchange } from './exchange.ts';

export type BodyLineOptions = Omit<LineInputOptions, 'names' | 'maxLineBytes' | 'bound' | 'pace'>;

/** Appends chunk by chunk; the lines in front of one that is refused are appended. */
export async function appendChunks(
  exchange: Exchange,
  appender: BoundedAppender,
  options: BodyLineOptions,
): Promise<void> {
  const { settings, bodyMemory, lineMemory } = exchange.context;
  const room = bodyMemory.roomFor(exchange);
  try {
    await appendLines(chunksOf(exchange, settings.maxBodyBytes), lineMemory, appender, {
      names: PARAMETER_NAMES,
      maxLineBytes: settings.maxLineBytes,
      bound: (chunks) => boundedExpansion(chunks, settings.maxBodyBytes),
      pace: (taken, heldBytes) => exchange.patiently(taken.then(() => room.hold(heldBytes()))),
      ...options,
    });
  } finally {
    room.release();
  }
}

/** Calls `append` once, when all lines have arrived and are good. Their memory is accounted for until it is done. */
export async function appendWhole(
  exchange: Exchange,
  append: (records: StagedRecords) => Promise<void>,
  options: BodyLineOptions,
): Promise<void> {
  const { settings, bodyMemory, lineMemory } = exchange.context;
  const maxBytes = atomicBytesMax(exchange);
  const collector = new RecordCollector(settings.maxLineBytes);
  const { records } = collector;
  const room = bodyMemory.roomFor(exchange);
  // Headers for every line can make one chunk thousands of times its size, so room is asked for within chunks too.
  const appendOrThrow: AppendTarget['appendOrThrow'] = (lines) =>
    collector.appendOrThrow(lines).then((first) => room.hold(records.memoryBytes).then(() => first));
  const appender = new BoundedAppender({ appendOrThrow }, 0);
  try {
    await appendLines(chunksOf(exchange, maxBytes), lineMemory, appender, {
      names: PARAMETER_NAMES,
      maxLineBytes: settings.maxLineBytes,
      bound: (chunks) => boundedExpansion(chunks, maxBytes),
      pace: (taken, heldBytes) => exchange.patiently(taken.then(() => room.hold(records.memoryBytes + heldBytes()))),
      ...options,
    });
    await exchange.patiently(append(records));
  } finally {
    // A place that was granted after the release would be lost.
    await exchange.patiently(appender.settled());
    room.release();
  }
}
