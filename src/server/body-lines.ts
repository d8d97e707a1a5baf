/** The lines of a request's body as records: appended as they arrive, or collected for one atomic append. */
import { BoundedAppender } from '../lines/bounded-appender.ts';
import type { Chunks } from '../lines/input-decoder.ts';
import type { OptionNames } from '../lines/input-forms.ts';
import { appendLines, type LineInputOptions } from '../lines/line-input.ts';
import { RecordCollector } from '../lines/record-collector.ts';
import type { RecordInput } from '../record/record-input.ts';
import { atomicBytesMax, boundedExpansion, chunksOf } from './body.ts';
import type { Exchange } from './exchange.ts';

const NAMES: OptionNames = { raw: 'raw=true', lines: 'format=lines', records: 'format=records' };

export type BodyLineOptions = Omit<LineInputOptions, 'names' | 'maxLineBytes' | 'bound' | 'pace'>;

/** Appends chunk by chunk; the lines in front of one that is refused are appended. */
export async function appendChunks(
  exchange: Exchange,
  appender: BoundedAppender,
  options: BodyLineOptions,
): Promise<void> {
  const { settings, bodyMemory, lineMemory } = exchange.context;
  const room = bodyMemory.claim(exchange);
  try {
    await appendLines(chunksOf(exchange, settings.maxBodyBytes), lineMemory, appender, {
      names: NAMES,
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
  append: (records: readonly RecordInput[]) => Promise<void>,
  options: BodyLineOptions,
): Promise<void> {
  const { settings, bodyMemory, lineMemory } = exchange.context;
  const maxBytes = atomicBytesMax(exchange);
  const collector = new RecordCollector(settings.maxLineBytes);
  // Records are views of the input, so any of it may be kept.
  let inputBytes = 0;
  async function* counted(chunks: Chunks): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      inputBytes += chunk.length;
      yield chunk;
    }
  }
  const room = bodyMemory.claim(exchange);
  try {
    await appendLines(counted(chunksOf(exchange, maxBytes)), lineMemory, new BoundedAppender(collector), {
      names: NAMES,
      maxLineBytes: settings.maxLineBytes,
      bound: (chunks) => counted(boundedExpansion(chunks, maxBytes)),
      pace: (taken) => exchange.patiently(taken.then(() => room.hold(inputBytes + collector.objectBytes))),
      ...options,
    });
    await exchange.patiently(append(collector.records));
  } finally {
    room.release();
  }
}
