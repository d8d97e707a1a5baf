/** `POST /v1/lines`: lines that choose their streams. The body is read whole, so that a refusal stores nothing. */
import { invalid, isPlainObject } from '../../errors/argument-checks.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { AppendLinesOptions, StreamOptions } from '../../index.ts';
import { NEW_STREAMS_DEFAULT, STREAMS_MAX } from '../../limits/limits.ts';
import { LINE_FIELDS, PAUSES } from '../../text/field-lines.ts';
import { decoded } from '../lines/input-decoder.ts';
import { ITEMS_MAX, tooMany } from '../lines/record-collector.ts';
import { atomicBytesMax, boundedExpansion, mediaTypeOf, withBody } from './body.ts';
import type { Exchange } from './exchange.ts';
import { badRequest } from './problem.ts';
import { settingsOf } from './stream-settings.ts';

const NEWLINE = 10;

export async function appendRoutedLines(exchange: Exchange): Promise<void> {
  if (mediaTypeOf(exchange).startsWith('multipart/'))
    throw badRequest(415, 'a form is not taken: send the file as the body, as with curl --data-binary @file');
  const options = { ...optionsOf(exchange), [PAUSES]: true };
  const maxBytes = atomicBytesMax(exchange);
  const appended = await withBody(
    exchange,
    maxBytes,
    (body) => {
      checkLineCount(body);
      return exchange.patiently(exchange.context.store.appendLines(body, options)).catch(namingForm);
    },
    (chunks) => decoded(chunks, undefined, (expanded) => boundedExpansion(expanded, maxBytes), true),
  );
  exchange.json(appended);
}

/** A first line that is no JSON object suggests a body in another form. */
function namingForm(error: unknown): never {
  if (!isMillraceError(error) || !/^line 1: (invalid|expected a) JSON/.test(error.message)) throw error;
  const form = 'each line must be one JSON object and end with LF, not with CR alone, and no array may enclose them';
  throw new MillraceError(error.code, `${error.message}; ${form}`, { details: error.details });
}

/** The store checks the values. */
function optionsOf(exchange: Exchange): AppendLinesOptions {
  const required = (name: string): string => {
    const text = exchange.query(name);
    if (text !== undefined) return text;
    throw badRequest(400, `query parameter ${name} is required, as in ?prefix=logs.&streamField=tenant`);
  };
  const ifNew = exchange.query('ifNew');
  return {
    ...Object.fromEntries(LINE_FIELDS.map((name) => [name, exchange.query(name)])),
    prefix: required('prefix'),
    streamField: required('streamField'),
    oddStream: exchange.query('oddStream'),
    ifNew: ifNew === undefined ? undefined : settingsIn(ifNew),
    maxNewStreams: exchange.queryNumber('maxNewStreams', NEW_STREAMS_DEFAULT, 0, STREAMS_MAX),
    signal: exchange.withdrawal,
  };
}

function settingsIn(text: string): StreamOptions {
  let settings: unknown;
  try {
    settings = JSON.parse(text);
  } catch {
    // The message below shows the right form.
  }
  if (isPlainObject(settings)) return settingsOf(settings as Record<string, unknown>);
  throw invalid('query parameter ifNew must be a JSON object, such as {"retention":{"maxAge":"30d"}}');
}

/** Each staged line takes memory, and the size of a body says little about how many it has. */
function checkLineCount(body: Buffer): void {
  if (body.length <= ITEMS_MAX) return;
  for (let lines = 0, at = 0; at < body.length; at = body.indexOf(NEWLINE, at) + 1 || body.length)
    if (++lines > ITEMS_MAX) throw tooMany('lines', ITEMS_MAX);
}
