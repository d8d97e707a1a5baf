/** The bodies of requests and the responses that routes share, or that are too long for the list of routes. */
import {
  anyObject,
  arrayOf,
  atLeast,
  between,
  choice,
  closedObject,
  flag,
  integer,
  number,
  object,
  ref,
  type Schema,
  type Schemas,
  string,
  whole,
} from './json-schema.ts';

/** A request body, a response or a reference to one, as OpenAPI writes it. */
export type Message = Readonly<Record<string, unknown>>;

const JSON_TYPE = 'application/json';
const LINES_TYPE = 'application/x-ndjson';
const BINARY = { ...string(), format: 'binary' };

function mapped(schemas: Schemas, convert: (schema: Schema) => object): object {
  return Object.fromEntries(Object.entries(schemas).map(([name, schema]) => [name, convert(schema)]));
}

/** OpenAPI puts the description of a parameter or header beside its schema, or beside its `content` if it is JSON. */
export function fieldOf({ description, content, ...schema }: Schema): object {
  return content === undefined ? { description, schema } : { description, content };
}

/** Describes a required request body by its schema for each media type. */
export function bodyOf(schemas: Schemas): Message {
  return { required: true, content: mapped(schemas, (schema) => ({ schema })) };
}

export const jsonBody = (schema: Schema): Message => bodyOf({ [JSON_TYPE]: schema });

export function response(description: string, mediaType: string, schema: Schema, headers?: Schemas): Message {
  return { description, headers: headers && mapped(headers, fieldOf), content: { [mediaType]: { schema } } };
}

export function json(description: string, schema: Schema = anyObject(), headers?: Schemas): Message {
  return response(description, JSON_TYPE, schema, headers);
}

export const OFFSET_CHANGES_BODY: Message = jsonBody(
  closedObject({
    'set?': { ...anyObject('Offsets by consumer.'), additionalProperties: whole() },
    'delete?': arrayOf(string()),
  }),
);

export const OFFSET_BODY: Message = jsonBody(closedObject({ offset: whole() }));

export const TRIM_BODY: Message = jsonBody(
  closedObject({
    before: whole(),
    'wait?': flag(true, "With `false`, the trim neither waits for the stream's pending appends nor fails with them."),
  }),
);

export const APPEND_BODY: Message = bodyOf({
  [LINES_TYPE]: ref('RecordInput'),
  'application/jsonl': ref('RecordInput'),
  'application/ndjson': ref('RecordInput'),
  'application/octet-stream': BINARY,
  'text/plain': string(),
  [JSON_TYPE]: {},
});

export const DISK_USAGE: Message = json(
  'The result of `store.diskUsage()`.',
  object({
    totalBytes: atLeast(0, 'The sum of the other fields, except `liveBytes`.'),
    segmentBytes: atLeast(0, 'The committed segments, in the directory or in an object store.'),
    liveBytes: atLeast(0, 'The part of `segmentBytes` that live runs take.'),
    obsoleteBytes: atLeast(0, 'Segments that await deletion.'),
    'walBytes?': atLeast(0, "The WAL's files as far as they have grown. Absent without a WAL."),
    'manifestBytes?': atLeast(0, 'The files of the manifest. Absent in a shared store.'),
    'otherBytes?': atLeast(0, 'The reserve and the other files at the top of the directory. Absent in a shared store.'),
  }),
);

export const ALL_CONSUMERS: Message = json(
  'The consumers.',
  object({
    consumers: arrayOf(ref('NamedConsumer')),
    'failing?': arrayOf(ref('NamedConsumer')),
    'failingCount?': integer(
      'The number of consumers that are overtaken, retry or have dead letters. `failing` lists up to `limit` of ' +
        'them, whatever their lag: first the overtaken ones, then those with most dead letters. ' +
        'Both are absent with `all`.',
    ),
    'limit?': integer('The most consumers that are listed. Absent with `all`.'),
    'surveyedAt?': number(
      'When the last complete survey of all streams began, in milliseconds since the epoch. Until there is one, it ' +
        'is absent and consumers may be missing.',
    ),
  }),
);

export const CONSUMERS: Message = json('The consumers.', object({ consumers: arrayOf(ref('Consumer')) }));
export const FEED_CONSUMERS: Message = json('The consumers.', object({ consumers: arrayOf(ref('FeedConsumer')) }));

export const RECORD_VALUE: Message = response('The raw value.', 'application/octet-stream', BINARY, {
  'Millrace-Offset': whole(),
  'Millrace-Timestamp': integer(),
  'Millrace-Key': string('The percent-encoded key, if it is valid UTF-8.'),
  'Millrace-Key-Base64': string('The key in base64, if it is not valid UTF-8.'),
  'Millrace-Key-Bytes': whole("The key's length, sent instead of a key longer than 2,048 bytes."),
  'Millrace-Header-Count': between(1, 1024, "The number of the record's headers, if it has any."),
  'Millrace-Headers': string(
    "The record's `Headers` as percent-encoded JSON, if that takes at most 4,096 characters. Otherwise read the " +
      'record as a range with `limit=1`.',
  ),
  'Millrace-Tombstone': { const: 'true', description: 'The record has no value.' },
});

export const STREAM_TOKEN: Schemas = {
  'Millrace-History': string('The history token of the stream, if the request asked for one.'),
};
export const FEED_TOKEN: Schemas = { 'Millrace-History': string('The history token of the feed.') };

const RECORDS = 'The records. If an error occurs midway, the response is aborted and incomplete.';
const NEXT =
  'Every filtered page has it: set these query parameters in the next request. With a duration in `since` or ' +
  '`until`, they include `now`. Such a page ends early after 8 MiB, or after many records that did not match, and ' +
  'can be empty.';
const PLACE_EVENTS = 'With a filter, an event with only an `id` tells how far the server has looked.';

export const STREAM_RECORDS: Message = response(RECORDS, LINES_TYPE, ref('Record'), {
  'Millrace-More': choice(
    ['true', 'false'],
    '`true`: ask for the next page. `false`: this page ends the range as it is now. After a page of more than 1 ' +
      'MiB, or with `limit=0`, `true` can be followed by an empty page.',
  ),
  'Millrace-Next': string(
    `\`from=42\`, or in reverse \`before=42\`: how far the page has looked, and so where the next one starts. ${NEXT}`,
  ),
  'Millrace-Skipped': string(
    '`from=5, to=10`: the offsets from `from` up to but excluding `to` were removed and skipped before the first ' +
      'record. For a `consumer` without such a gap, it names the first gap behind a record, such as that of expired ' +
      'tombstones; beyond the first MiB, a trailer of that name does. To be told of tombstones, store the offset ' +
      'after each page and ask for the next with `consumer` again. On a filtered page, it spans all gaps.',
  ),
  ...STREAM_TOKEN,
});

export const FEED_RECORDS: Message = response(RECORDS, LINES_TYPE, ref('FeedRecord'), {
  'Millrace-More': choice(
    ['true', 'false'],
    '`true`: ask for the next page. `false`: this page ends the range as it is now. After a page of more than 8 ' +
      'MiB, or with `limit=0`, `true` can be followed by an empty page.',
  ),
  'Millrace-Next': string(`\`from=42\`: how far the page has looked, and so where the next one starts. ${NEXT}`),
  'Millrace-Skipped': string(
    '`from=5, to=10`: the page has skipped records that retention, a trim or a deletion removed, the first at the ' +
      'position `from` and the last just before `to`. Records of the page can lie between them. A `consumer` is also ' +
      'told of expired tombstones.',
  ),
  ...FEED_TOKEN,
});

export const SEARCH_RECORDS: Message = {
  description: 'The records, or with `count` their number.',
  headers: mapped(
    {
      'Millrace-More': choice(['true', 'false'], '`true`: ask for the next page. `false`: the search is complete.'),
      'Millrace-Next': string(
        'If more follow: the percent-encoded parameters to set in the same query for the next page. They hold ' +
          '`after`, and keep a duration in `since` or `until` at the time that it meant in the first page.',
      ),
      'Millrace-Reached': integer('If more follow: the timestamp up to which the search has looked.'),
    },
    fieldOf,
  ),
  content: {
    [LINES_TYPE]: { schema: { allOf: [object({ stream: string() }), ref('Record')] } },
    [JSON_TYPE]: { schema: object({ count: whole() }) },
  },
};

export const STREAM_EVENTS: Message = response(
  'In unnamed events, `id` is `<offset>:<token>` and `data` is the record. `skipped`: records were removed before ' +
    'they could be sent. `problem`: the error that ended the response. `end`: `limit` was reached. Comments are ' +
    'heartbeats. A block without data (`retry` and `id`) opens the response: its id is the offset before the start. ' +
    'A start by time has no offset until it is found. With `Accept: text/event-stream`, a 503 or any retryable ' +
    'error but the 429 of the follower limit is sent as a 200 with a `problem` event, so that an `EventSource` ' +
    `reconnects. ${PLACE_EVENTS}`,
  'text/event-stream',
  string(),
  STREAM_TOKEN,
);

export const FEED_EVENTS: Message = response(
  'The first `id` has no data, and marks the start. In unnamed events, `id` is `<position>:<token>` and `data` is ' +
    'the record. `skipped`: records at the positions from `from` up to but excluding `to` were removed before they ' +
    'could be sent. `problem`: an error ends the response. `end`: `limit` or `to` was reached. ' +
    PLACE_EVENTS,
  'text/event-stream',
  string(),
  FEED_TOKEN,
);
