/** Takes the selected records through an encoder to the output. */
import { counted } from '../../command/text.ts';
import type { RecordBatch, StreamInfo } from '../../../index.ts';
import { hasFilter } from '../../../internal.ts';
import { startProgress } from '../progress.ts';
import { existingStream, type RecordRange, type StoreAccess, type StreamAccess } from '../store-access.ts';
import { isMillraceError, MillraceError } from '../../../errors/millrace-error.ts';
import type { Write } from './output-file.ts';
import type { Encoder } from './row.ts';

export interface Selection {
  readonly name: string;
  readonly isPrefix: boolean;
  readonly range: RecordRange;
}

export interface Destination {
  readonly encoder: Encoder;
  readonly write: Write;
  /** Progress would be mixed with the records there. */
  readonly isTerminal: boolean;
}

export interface Exported {
  streams: number;
  records: number;
  /** Of the output. */
  bytes: number;
  /** One for each part of the selection that was removed before the export reached it. */
  readonly holes: MillraceError[];
}

export async function copyRecords(store: StoreAccess, selection: Selection, to: Destination): Promise<Exported> {
  const exported: Exported = { streams: 0, records: 0, bytes: 0, holes: [] };
  const write: Write = (part) => {
    exported.bytes += part.length;
    return to.write(part);
  };
  const isShown = !to.isTerminal && process.stderr.isTTY;
  const progress = isShown ? startProgress('export', await totalBytes(store, selection)) : undefined;
  let doneBytes = 0;
  try {
    for await (const source of sources(store, selection, exported.holes)) {
      exported.streams += 1;
      const [stream] = source;
      for await (const page of remainingPages(source, selection.isPrefix, exported.holes)) {
        for (const part of to.encoder.add(stream, page)) await write(part);
        exported.records += page.length;
        if (progress === undefined) continue;
        for (const cursor = page.cursor(); cursor.next();) doneBytes += cursor.userBytes;
        progress.update(doneBytes, counted(exported.records, 'record'));
      }
    }
    await write(to.encoder.end());
    return exported;
  } finally {
    progress?.end();
  }
}

/** Known only for one whole stream. */
async function totalBytes(store: StoreAccess, { name, isPrefix, range }: Selection): Promise<number | undefined> {
  if (isPrefix || range.from !== 'first' || range.to !== undefined || hasFilter(range)) return undefined;
  return (await (await existingStream(store, name)).info()).userBytes;
}

async function* sources(
  store: StoreAccess,
  { name, isPrefix, range }: Selection,
  holes: MillraceError[],
): AsyncGenerator<Source> {
  if (!isPrefix) {
    yield [name, await existingStream(store, name), range];
    return;
  }
  for await (const page of store.list({ prefix: name })) {
    for (const info of page) {
      const stream = await store.findStream(info.name);
      if (stream === undefined) holes.push(deletedMeanwhile(info.name));
      else yield [info.name, stream, range];
    }
  }
}

/** One offset cannot be expected to lie in every stream. */
function within(range: RecordRange, { firstOffset, durableOffset }: StreamInfo): RecordRange {
  if (typeof range.from !== 'number') return range;
  if (range.from > durableOffset) return { from: 'first', to: 0 };
  return range.from <= firstOffset ? { ...range, from: 'first' } : range;
}

type Source = readonly [name: string, access: StreamAccess, range: RecordRange];
type Pages = AsyncGenerator<RecordBatch>;

/** Retention, a trim or the stream's deletion may remove records meanwhile: `holes` gets what the pages lack. */
async function* remainingPages(source: Source, isPrefix: boolean, holes: MillraceError[]): Pages {
  try {
    yield* pastTrims(source, isPrefix, holes);
  } catch (error) {
    if (!isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) throw error;
    const [stream] = source;
    if (!isPrefix) throw deletedMeanwhile(stream);
    holes.push(deletedMeanwhile(stream));
  }
}

function deletedMeanwhile(stream: string): MillraceError {
  const message = `stream ${JSON.stringify(stream)} was deleted before the export had read all of it`;
  return new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', message, { details: { stream } });
}

function trimmedMeanwhile(stream: string, from: number, to: number): MillraceError {
  const removed = `offsets ${from} to ${to - 1} of ${JSON.stringify(stream)}`;
  const message = `retention or a trim removed ${removed} before the export reached them`;
  return new MillraceError('ERR_MILLRACE_OFFSET_OUT_OF_RANGE', message, { details: { stream, from, to } });
}

async function* pastTrims([name, access, selected]: Source, isPrefix: boolean, holes: MillraceError[]): Pages {
  const info = await access.info();
  const range = isPrefix ? within(selected, info) : selected;
  const end = Math.min(info.durableOffset, range.to ?? Infinity);
  for (let resumed: number | undefined; resumed === undefined || resumed < end;) {
    try {
      yield* access.pages(resumed === undefined ? range : { ...range, from: resumed, to: end });
      return;
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE')) throw error;
      const { details } = error;
      const [from, first] = [Number(details['offset']), Number(details['firstOffset'] ?? details['bound'])];
      if (!(from < first) || (!isPrefix && from === range.from)) throw error;
      if (from < end) holes.push(trimmedMeanwhile(name, from, Math.min(first, end)));
      resumed = first;
    }
  }
}
