/** The options of `store.appendLines` and `store.destination`. */
import { invalid, isPlainObject, shown, whole } from '../errors/argument-checks.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import { quote } from '../errors/quote.ts';
import { NEW_STREAMS_DEFAULT, STREAM_NAME_BYTES_MAX, STREAMS_MAX } from '../limits/limits.ts';
import type { AppendControl } from '../stream/append-control.ts';
import { checkName, checkStreamName } from '../stream/name.ts';
import { type Opening, openingOf, type StreamOptions } from '../stream/stream-options.ts';
import { checkedFields, LINE_FIELDS, type LineFields, type LineSettings } from '../text/field-lines.ts';

/** How each line chooses its stream. */
export interface LineRouting extends LineFields {
  /** What the name of each stream begins with, such as `logs.`. With `''`, a line can choose any stream. */
  readonly prefix: string;
  /** The field that holds the rest of the name, such as `tenant` or `org.id`: a string, a number or a boolean. */
  readonly streamField: string;
  /** The settings of the streams that the lines create, as for `store.stream`. */
  readonly ifNew?: StreamOptions | undefined;
  /**
   * The whole name of the stream that takes each *odd* line, which would otherwise be refused. Such a line is stored as
   * it is, with its timestamp if that can be read, and as several records if it exceeds `maxRecordBytes`. If the name
   * begins with `prefix`, other lines can choose the stream too. It is created with `ifNew`, except for `cleanup`.
   */
  readonly oddStream?: string | undefined;
}

/** The options of `store.appendLines`. */
export interface AppendLinesOptions extends LineRouting, AppendControl {
  /** How many streams the call may create, besides `oddStream`. The lines of further ones are odd. Default 1,000. */
  readonly maxNewStreams?: number | undefined;
}

/** The options of `store.destination`. */
export interface DestinationOptions extends LineRouting {
  /** As in `LineRouting`, but required, so that no line can end the logging. */
  readonly oddStream: string;
}

/** The options, checked and copied. */
export interface Routing {
  readonly lines: LineSettings;
  readonly opening: Opening;
  readonly oddStream: string | undefined;
  readonly maxNewStreams: number;
}

const ROUTING_NAMES: readonly (keyof LineRouting)[] = ['prefix', 'streamField', 'ifNew', 'oddStream', ...LINE_FIELDS];
const CALL_NAMES: ReadonlySet<string> = new Set([...ROUTING_NAMES, 'maxNewStreams', 'signal']);
const DESTINATION_NAMES: ReadonlySet<string> = new Set(ROUTING_NAMES);

/** Remembers the last options of `store.appendLines`, because checking `ifNew` costs as much as twenty lines. */
export class CallOptions {
  #last: { readonly options: unknown; readonly routing: Routing } | undefined;

  routingOf(given: AppendLinesOptions, maxRecordBytes: number): Routing {
    checkOptionNames(given, CALL_NAMES, 'store.appendLines');
    const options = ROUTING_NAMES.map((name) => given[name]);
    const maxNewStreams = whole('maxNewStreams', given.maxNewStreams, NEW_STREAMS_DEFAULT, 0, STREAMS_MAX);
    const last = this.#last;
    if (last?.routing.maxNewStreams === maxNewStreams && isSame(options, last.options)) return last.routing;
    const routing = routingOf(given, maxRecordBytes, maxNewStreams);
    this.#last = { options: snapshotOf(options), routing };
    return routing;
  }
}

/** Copies arrays and plain objects. Any other object could change unseen, so it becomes a value that equals none. */
function snapshotOf(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(snapshotOf);
  return isPlainObject(value) ? new Map(Object.entries(value).map(([name, field]) => [name, snapshotOf(field)])) : NaN;
}

function isSame(value: unknown, snapshot: unknown): boolean {
  if (typeof value !== 'object' || typeof snapshot !== 'object' || snapshot === null) return value === snapshot;
  if (Array.isArray(snapshot))
    return (
      Array.isArray(value) && value.length === snapshot.length && snapshot.every((each, at) => isSame(value[at], each))
    );
  if (!isPlainObject(value)) return false;
  const fields = snapshot as ReadonlyMap<string, unknown>;
  const names = Object.keys(value);
  return (
    names.length === fields.size &&
    names.every((name) => fields.has(name) && isSame((value as Record<string, unknown>)[name], fields.get(name)))
  );
}

/** A destination has no limit on new streams, because only timing decides which of its lines share a call. */
export function destinationRouting(options: DestinationOptions, maxRecordBytes: number): Routing {
  checkOptionNames(options, DESTINATION_NAMES, 'store.destination');
  const routing = routingOf(options, maxRecordBytes, Infinity);
  if (routing.oddStream !== undefined) return routing;
  throw invalid('store.destination requires option oddStream: the name of the stream for lines that it cannot route');
}

function routingOf(options: LineRouting, maxRecordBytes: number, maxNewStreams: number): Routing {
  const { prefix, streamField, ifNew, oddStream } = options;
  checkPrefix(prefix);
  if (typeof streamField !== 'string')
    throw invalid(`option streamField must be the name of a field, such as "tenant", not ${shown(streamField)}`);
  if (oddStream !== undefined) checkName(oddStream, 'option oddStream', STREAM_NAME_BYTES_MAX);
  const naming = { streamField, prefix, checkName: checkStreamName, takesOdd: oddStream !== undefined };
  return {
    lines: { ...checkedFields(options), maxRecordBytes, naming, isQuiet: naming.takesOdd },
    opening: openingOf(prefix, ifNew === undefined ? undefined : { ifNew }),
    oddStream,
    maxNewStreams,
  };
}

function checkPrefix(prefix: unknown): asserts prefix is string {
  if (typeof prefix !== 'string')
    throw invalid(`option prefix must be a string, such as "logs.", not ${shown(prefix)}`);
  if (!['', '.', '..'].includes(prefix)) checkName(prefix, 'option prefix', STREAM_NAME_BYTES_MAX - 1);
  if (prefix.endsWith('*')) throw invalid(`option prefix is not a pattern, so it must not end in *: ${quote(prefix)}`);
}
