/**
 * An atomic batch as a JSON document, for HTTP and the command line:
 * `{"appends": [{"stream", "records", "expectedOffset"}], "offsets": [{"stream", "consumer", "offset"}]}`.
 * An offset may name a `"feed"` in place of the stream.
 */
import { isUtf8 } from 'node:buffer';
import { setImmediate } from 'node:timers/promises';
import { required } from '../../base/assert.ts';
import { flat } from '../../base/write-text.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { quote } from '../../errors/quote.ts';
import type { Batch, Feed, Stream } from '../../index.ts';
import { checkStreamName, stagingTogether } from '../../internal.ts';
import { expiredWarning } from '../../errors/expired-warning.ts';
import { refuse } from '../../text/json-line.ts';
import { elementsOf, JsonProblem, OPEN_BRACKET, QUOTE, scanJson } from '../../text/json-scanner.ts';
import { isString, scalarText, stringBytes } from '../../text/json-values.ts';
import { checkLimits } from '../../text/line-reader.ts';
import { ITEMS_MAX, tooMany } from './record-collector.ts';
import { recordOf, unknownField } from '../../text/record-line.ts';

/** Appends and offsets together: each may name a stream that has to be loaded. */
const PARTS_MAX = 10_000;
/** Parsing the largest batch takes seconds, in which other requests must not time out. */
const ITEMS_AT_ONCE = 4_096;
const ROOT = 'batch';

interface BatchStore {
  findStream(name: string): Promise<Stream | undefined>;
  feed(name: string): Promise<Feed>;
  batch(): Batch;
}

interface Append {
  readonly stream: string;
  /** Not parsed yet: their limit is that of their stream. */
  readonly records: Buffer;
  readonly expectedOffset: number | undefined;
}

interface Offset {
  readonly name: string;
  readonly isFeed: boolean;
  readonly consumer: string;
  readonly offset: number;
}

export interface Committed {
  readonly firstOffsets: readonly number[];
  readonly warnings?: readonly string[];
}

/**
 * Resolves when all of it is durable. It creates no stream, which a refusal could not take back. `signal` withdraws
 * the batch while it waits for room. `parsed` is told the streams that it appends to.
 */
export async function commitBatchBody(
  store: BatchStore,
  body: Buffer,
  signal?: AbortSignal,
  parsed?: (streams: ReadonlySet<string>) => void,
): Promise<Committed> {
  const { appends, offsets } = partsOf(body);
  const streams = new Map<string, Stream>();
  const feeds = new Map<string, Feed>();
  const names = new Set(appends.map(({ stream }) => stream));
  parsed?.(new Set(names));
  for (const { name, isFeed } of offsets) {
    if (!isFeed) names.add(name);
    else if (!feeds.has(name)) feeds.set(name, await store.feed(name));
  }
  for (const name of names) {
    const stream = await store.findStream(name);
    if (stream === undefined) {
      checkStreamName(name);
      const message = `stream ${quote(name)} does not exist: create it before the batch`;
      throw new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', message, { details: { stream: name } });
    }
    streams.set(name, stream);
  }
  const streamOf = (name: string): Stream => required(streams.get(name), 'the streams of a batch were found');
  const batch = store.batch();
  const warnings = await addAppends(batch, appends, streamOf);
  for (const { name, isFeed, consumer, offset } of offsets) {
    const source = isFeed ? required(feeds.get(name), 'the feeds of a batch were found') : streamOf(name);
    batch.storeOffset(source, consumer, offset);
  }
  return { firstOffsets: await batch.commit(signal && { signal }), ...(warnings.length > 0 && { warnings }) };
}

/** Returns a warning about the first expired record. */
async function addAppends(
  batch: Batch,
  appends: readonly Append[],
  streamOf: (name: string) => Stream,
): Promise<string[]> {
  const nextSpool = stagingTogether();
  let items = 0;
  let pauseAt = ITEMS_AT_ONCE;
  let expired: string | undefined;
  for (const [part, { stream: name, records, expectedOffset }] of appends.entries()) {
    const stream = streamOf(name);
    const spool = nextSpool();
    for (const json of elementsOf(records, ITEMS_MAX + 1)) {
      const where = `appends[${part}].records[${spool.length}]`;
      const record = recordOf(json, where, '');
      checkLimits(record, where, stream.maxRecordBytes);
      items += 1 + (record.headers?.length ?? 0);
      if (items > ITEMS_MAX) throw tooMany('records and headers', ITEMS_MAX);
      spool.push(record);
      expired ??= expiredWarning(record.timestamp, stream.config.retention.maxAge)?.replace(/^/, `${where}: `);
      if (items < pauseAt) continue;
      pauseAt = items + ITEMS_AT_ONCE;
      await setImmediate();
    }
    batch.appendSpool(stream, spool, expectedOffset);
  }
  return expired === undefined ? [] : [expired];
}

function partsOf(body: Buffer): { appends: Append[]; offsets: Offset[] } {
  if (!isUtf8(body)) throw refuse(ROOT, 'invalid UTF-8');
  const isMarked = body.toString('hex', 0, 3) === 'efbbbf';
  const root = new Fields(isMarked ? body.subarray(3) : body, ROOT, ['appends', 'offsets']);
  const list = (name: string): Buffer[] => (root.has(name) ? [...elementsOf(root.array(name), PARTS_MAX + 1)] : []);
  const [appends, offsets] = [list('appends'), list('offsets')];
  if (appends.length + offsets.length > PARTS_MAX) throw tooMany('appends and offsets', PARTS_MAX);
  return {
    appends: appends.map((json, index) => {
      const fields = new Fields(json, `appends[${index}]`, ['stream', 'records', 'expectedOffset']);
      const expectedOffset = fields.has('expectedOffset') ? fields.offset('expectedOffset') : undefined;
      return { stream: fields.text('stream'), records: fields.array('records'), expectedOffset };
    }),
    offsets: offsets.map((json, index) => {
      const fields = new Fields(json, `offsets[${index}]`, ['stream', 'consumer', 'offset', 'feed']);
      const isFeed = fields.has('feed');
      if (isFeed && fields.has('stream'))
        throw refuse(`offsets[${index}]`, 'stream and feed must not be used together');
      const name = fields.text(isFeed ? 'feed' : 'stream');
      return { name, isFeed, consumer: fields.text('consumer'), offset: fields.offset('offset') };
    }),
  };
}

/** The members of an object. An unknown or repeated one is refused: it might be a condition that is not checked. */
class Fields {
  readonly #where: string;
  readonly #values = new Map<string, Buffer>();

  constructor(json: Buffer, where: string, names: readonly string[]) {
    this.#where = where;
    try {
      const isObject = scanJson(json, (nameStart, nameEnd, valueStart, valueEnd) => {
        const name = names.find((known) => isString(json, nameStart, nameEnd, Buffer.from(flat(known))));
        if (name === undefined)
          throw refuse(where, `${unknownField(json, nameStart, nameEnd)}: use ${names.join(', ')}`);
        if (this.has(name)) throw refuse(where, `${name} must not be repeated`);
        this.#values.set(name, json.subarray(valueStart, valueEnd));
      });
      if (!isObject) throw refuse(where, 'expected a JSON object');
    } catch (error) {
      throw error instanceof JsonProblem ? refuse(where, error.message) : error;
    }
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  array(name: string): Buffer {
    return this.#read(name, 'an array', (json) => (json[0] === OPEN_BRACKET ? json : undefined));
  }

  text(name: string): string {
    return this.#read(name, 'a string without unpaired surrogates', (json) =>
      json[0] === QUOTE ? stringBytes(json, 0, json.length)?.toString() : undefined,
    );
  }

  offset(name: string): number {
    return this.#read(name, 'a non-negative integer', (json) => {
      const offset = Number.parseFloat(scalarText(json, 0, json.length));
      return Number.isSafeInteger(offset) && offset >= 0 ? offset : undefined;
    });
  }

  #read<T>(name: string, kind: string, read: (json: Buffer) => T | undefined): T {
    const json = this.#values.get(name);
    const value = json && read(json);
    if (value !== undefined) return value;
    throw refuse(this.#where, json === undefined ? `${name} is missing` : `${name} must be ${kind}`);
  }
}
