/** The parameters of the routes, in the groups in which routes take them. */
import { NEW_STREAMS_DEFAULT, STREAMS_MAX } from '../../../limits/limits.ts';
import { TIMESTAMP_UNITS } from '../../../text/event-time.ts';
import { DATE_ORDERS } from '../../../units/calendar-day.ts';
import { PREVIEW_BYTES_MAX } from '../preview-lines.ts';
import { LIST_DEFAULT, LIST_MAX } from '../streams.ts';
import { arrayOf, between, choice, flag, ref, type Schema, type Schemas, string, whole } from './json-schema.ts';

/** A parameter whose name begins with a capital letter is a header. */
export const isHeader = (name: string): boolean => /^[A-Z]/.test(name);

const nameUpTo = (maxLength: number, text: string): Schema => ({ ...string(text), minLength: 1, maxLength });

/** A route takes those that its path names. */
export const PATH: Schemas = {
  stream: nameUpTo(
    255,
    'Name of the stream: 1 to 255 bytes of UTF-8 without slashes or control characters, percent-encoded.',
  ),
  feed: nameUpTo(
    250,
    'Name of the feed: 1 to 250 bytes of UTF-8 without slashes or control characters, percent-encoded.',
  ),
  consumer: nameUpTo(255, 'Name of a consumer: 1 to 255 bytes of UTF-8 without control characters, percent-encoded.'),
  publisher: nameUpTo(255, 'Name of a publisher: 1 to 255 bytes of UTF-8 without control characters, percent-encoded.'),
  offset: whole('Offset of a record.'),
};

/** Every route takes these. They come last unless the route lists them earlier. */
export const CONDITIONS: Schemas = {
  'If-Match': string(
    '`*` holds if the consumer, record or stream that the path names exists. Only static files have entity tags, ' +
      'so any other value is false. A false condition is a 412, and nothing is changed.',
  ),
  'If-None-Match': string(
    '`*` is false if the consumer, record or stream that the path names exists, or if it names none of them. A ' +
      'read then gets a 304, and a write a 412 without changing anything. In a shared store, a `PUT` of a consumer ' +
      'or a feed refuses `*` with a 400.',
  ),
};

export const STREAM_LIST: Schemas = {
  prefix: string('Return only streams whose names start with this text.'),
  after: string('Return only streams whose names sort after this one. Pass `next` from the previous response.'),
  contains: string('Return only streams whose names contain this text. Unlike `prefix`, it may scan every name.'),
  search: string('As `contains`, but ignores case, and always scans every name to count the `matches`.'),
  details: flag(false, 'Include counts and consumers.'),
  limit: {
    ...between(1, LIST_MAX, 'Maximum number of streams to return; at most 100 with `details`.'),
    default: LIST_DEFAULT,
  },
};

export const DURABLE: Schemas = {
  durable: flag(
    true,
    'With `false`, a step forward becomes durable within `tracking.maxInterval` (5 s) after the response. A step ' +
      'back and a deletion are always durable before it.',
  ),
};

export const ENCODING: Schemas = {
  'Content-Encoding': choice(['identity', 'gzip', 'x-gzip', 'zstd'], 'Size limits apply to the decompressed body too.'),
};

export const APPEND: Schemas = {
  create: flag(false, 'Create the stream if it does not exist.'),
  format: {
    ...choice(['records', 'lines', 'json']),
    default: 'records',
    description:
      '`records`: each line is an object with `value`, `key`, `timestamp` and `headers`. `lines`: each line is a ' +
      'value. `json`: each element of an array, or each value of a sequence, is a value.',
  },
  jsonPath: string(
    'The name or path of the array that holds the records, such as `Records` or `hits.hits`. It implies `format=json`.',
  ),
  keyField: string(
    'With `format=lines` or `format=json`: parse each value as a JSON object and use this field as the key. A path ' +
      'such as `user.id` reaches a nested field.',
  ),
  timestampField: string(
    'With `format=lines` or `format=json`: parse each value as a JSON object and use this field or path as the ' +
      'timestamp. It holds a date as ISO 8601, RFC 2822, nginx or Go write it, or a number since 1970 in ' +
      '`timestampUnit`.',
  ),
  timestampUnit: choice(TIMESTAMP_UNITS, 'Unit of numbers in `timestampField`. Without it, a number is rejected.'),
  dateOrder: choice(
    DATE_ORDERS,
    'Whether a date such as `01/02/2016` in `timestampField` has the day or the month first. Without it, such a ' +
      'date is rejected. `ymd` reads dates in digits, such as 202601311200.',
  ),
  raw: flag(
    false,
    'Store the body as it is: decode nothing, end lines at LF only, and refuse neither a binary file, nor a line ' +
      'with several JSON objects, nor invalid JSON as one record. `Content-Encoding` still applies.',
  ),
  crlf: flag(false, 'Strip CRLF as well as LF line endings.'),
  key: string('Key of a single record.'),
  timestamp: {
    ...between(0, Number.MAX_SAFE_INTEGER),
    type: ['integer', 'string'],
    description: 'Timestamp of a single record: milliseconds since the epoch, or a time as in `since`. Default: now.',
  },
  headers: {
    content: { 'application/json': { schema: ref('Headers') } },
    description:
      'Headers for a single record, or for the record of every line, after its own. The request line and HTTP ' +
      'headers must fit 16 KiB.',
  },
  expectedOffset: whole(
    "Append only if the first record gets this offset: the stream's `nextOffset`, 0 for a new stream. Otherwise it " +
      'is a 409 with `ERR_MILLRACE_OFFSET_CONFLICT`, whose `details` are `stream`, `expected` and `actual`. The ' +
      'whole body is stored or none of it, within the size limits of `POST /v1/batch`. A body without lines only ' +
      'checks. Cannot be combined with `Millrace-Publisher`.',
  ),
  'Millrace-Publisher': {
    ...string(),
    minLength: 1,
    description:
      'Name of the publisher, percent-encoded. Enables deduplication: records that were already published are not ' +
      'appended again.',
  },
  'Millrace-Publishing-Id': whole(
    'Publishing id of the first record; each later record gets the next id, unless its line has a `publishingId`. ' +
      'Must be sent with Millrace-Publisher.',
  ),
};

export const ROUTED_LINES: Schemas = {
  prefix: string('Required. What the name of each stream begins with, such as `logs.`.'),
  streamField: string('Required. The field or path whose string, number or boolean is the rest of the name.'),
  oddStream: string(
    'The whole name of the stream that takes each line that would otherwise be refused. Such a line is stored as it ' +
      'is, and as several records if it exceeds the largest record.',
  ),
  ifNew: {
    content: { 'application/json': { schema: ref('StreamOptions') } },
    description: 'The settings of the streams that the request creates.',
  },
  maxNewStreams: {
    ...between(0, STREAMS_MAX, 'How many streams the request may create, besides `oddStream`.'),
    default: NEW_STREAMS_DEFAULT,
  },
  keyField: string('The field or path that holds the key.'),
  timestampField: string('The field or path that holds the timestamp, as when appending to one stream.'),
  timestampUnit: APPEND['timestampUnit'] as Schema,
  dateOrder: APPEND['dateOrder'] as Schema,
};

const FILTER: Schemas = {
  since: string(
    'Only records with this timestamp or a later one: milliseconds since the epoch or a date, with or without `@`, ' +
      'or a duration such as `1h` for the time so long before the request. With `since` or `until`, `limit` counts ' +
      'matches, and a follow starts at `first` by default.',
  ),
  until: string(
    'Only records with an earlier timestamp than this, written as for `since`. It does not end a follow. It must ' +
      'not be before `since`.',
  ),
  now: whole(
    'The time from which durations in `since` and `until` count back, in milliseconds since the epoch. ' +
      '`Millrace-Next` has it, so that all pages of a read have the same bounds. Default: the time of the request.',
  ),
  key: string('Only records with this key, as UTF-8. `limit` counts matches.'),
  where: arrayOf(
    string(),
    'Only records whose value is a JSON object that meets this condition, such as `user.id=7`, `level!=30`, ' +
      '`level>=50` (also `>`, `<` and `<=`), `city=[Oslo,Bern]`, `msg~timeout` (contains), `err=*` (exists) or ' +
      '`err!=*`. A value matches that string, and the number, boolean or null that it spells. A value with a comma, ' +
      'a `*`, a `|` or another condition in it must be in quotes. A JSON object, such as ' +
      '`{"user.id":7,"level":{"gte":50}}`, gives exact types. An array matches if one of its elements does. If it is ' +
      'repeated, all conditions must hold, but a field that is given several values may have any of them. `limit` ' +
      'counts matches.',
  ),
  contains: arrayOf(
    string(),
    'Only records whose value has this text, as it is stored or once its JSON escapes are decoded. Letter case ' +
      'counts. If it is repeated, the value must have each text. `limit` counts matches.',
  ),
};

const SELECTION: Schemas = {
  ...FILTER,
  consumer: string(
    "Start after this consumer's stored offset, or at the oldest record if it has none. Cannot be combined with " +
      '`from`.',
  ),
};

const LIMIT = whole('Maximum number of records to return. Default 1,000 for ranges, unlimited for followers.');

export const STREAM_RANGE: Schemas = {
  from: string(
    '`first`, `last`, `next` (after the newest record), an offset, or `@` followed by a time: milliseconds since ' +
      "the epoch, or a date such as `@2026-01-31T12:00:00Z` (ISO 8601, RFC 2822, Temporal's text, or a month's " +
      'name). Ambiguous, yearless and impossible dates are a 400, and so are digits that could be seconds or a date. ' +
      "An ISO date alone is UTC. Anything else needs a zone, unless the server's local time is UTC. The `+` of an " +
      'offset need not be percent-encoded. Default `first` for ranges (`last` with `reverse`), `next` for followers.',
  ),
  to: whole('End before this offset. To end at a time, use `until`.'),
  ...SELECTION,
  onTrimmed: {
    ...choice(['error', 'skip']),
    default: 'error',
    description:
      'What to do if the requested records, or those of `consumer`, were removed: fail, or skip to the oldest ' +
      'remaining record. With `reverse`, the default is `skip`. A `consumer` with `key`, `where` or `contains` must ' +
      'set it.',
  },
  limit: LIMIT,
};

export const SEARCH: Schemas = {
  prefix: string('Only streams whose names start with this text. It is not a pattern. Default all streams.'),
  ...FILTER,
  reverse: flag(false, 'Newest first.'),
  limit: whole('Maximum number of records in this page. Default 1,000.'),
  after: string(
    '`timestamp:offset:stream`, of a record or from `Millrace-Next`: only records that follow this place, or with ' +
      '`reverse` those that precede it.',
  ),
  count: flag(
    false,
    'Respond with the number of matches in place of the records. Add up the numbers of all pages. Cannot be ' +
      'combined with `limit` or `preview`.',
  ),
};

export const REVERSE: Schemas = {
  reverse: flag(
    false,
    'Read backwards, newest first, down to the oldest record. The first record returned is the newest at or below ' +
      'an offset in `from`, the last that is not later than a time in `from`, or by default the newest of all. ' +
      'Cannot be combined with `consumer`.',
  ),
  before: whole(
    'With `reverse`, instead of `from`: return only records below this offset. Pass the last `offset` of a ' +
      'response to get the next page. Past the oldest record the response is empty.',
  ),
};

export const PREVIEW: Schemas = {
  preview: {
    ...between(0, PREVIEW_BYTES_MAX),
    default: 0,
    description:
      'Return at most this many bytes of each key and value, with their full lengths in `keyBytes` and ' +
      '`valueBytes`. Headers end with the one that reaches this many bytes together, whose value is cut; ' +
      '`headerCount` and `headerBytes` describe all of them. 0 returns everything in full.',
  },
};

export const STREAM_FOLLOW: Schemas = {
  'Last-Event-ID': {
    oneOf: [
      between(-1, Number.MAX_SAFE_INTEGER),
      { ...string(), pattern: '^[@+][0-9]{1,16}$' },
      { ...string(), pattern: '^(-1|\\+?[0-9]{1,16})[:@].+$' },
    ],
    description:
      'The last id received. The response resumes after that offset (-1: at offset 0), overriding `from` and ' +
      '`consumer`. An id with a sign (`-1`, `+41`) is a start before any record. Unless `from` is an offset, it ' +
      'never causes a 416: `first` is looked up again, `next` and `last` report removed records as `skipped`, and ' +
      'any other start that the stream no longer has is chosen anew. An id of the form `@<milliseconds>` is sent ' +
      'with `Accept: text/event-stream` while an outage hides where `next` or `last` is: the start then includes ' +
      'the records stamped since that time. With a duration in `since` or `until`, every id ends in ' +
      '`@<milliseconds>`, and the duration counts back from that time.',
  },
  history: flag(
    true,
    'Each event id is `<offset>:<token>`, with a token as in `Millrace-History`. A client that reconnects with ' +
      'such an id is refused if records that it has read were replaced. With `false`, ids are bare offsets, which ' +
      'are not checked.',
  ),
};

export const STREAM_HISTORY: Schemas = {
  'Millrace-History': string(
    '`new`, or the token from the `Millrace-History` header of an earlier response, optionally followed by `.` and ' +
      "the timestamp of the record before `from`, and then by `.` and the XXH64 of that record's line as 16 " +
      'lowercase hexadecimal digits. The response has the current token, and a follower gets ids as with ' +
      '`history=true`. A token of another stream or store is a 404. If the records below `from`, or below `before`, ' +
      'may have been truncated or rolled back since, the response is a 409.',
  ),
};

export const FEED_RANGE: Schemas = {
  from: string('`first`, `next` or a position. Default `first` for ranges, `next` for followers.'),
  to: whole('End before this position.'),
  ...SELECTION,
  onTrimmed: {
    ...choice(['error', 'skip']),
    default: 'skip',
    description:
      'What to do if retention, a trim or a deletion has removed the next record: fail, or go on. ' +
      '`Millrace-Skipped` covers the first 8 MiB of a page, and a trailer of that name adds later gaps. With an ' +
      'explicit `skip`, a longer page ends before any later gap. A `consumer` with `key`, `where` or `contains` must ' +
      'set it.',
  },
  limit: LIMIT,
  reading: {
    ...string(
      "For a client that begins at `first` and resumes by position: the feed's `nextPosition` at that time, a dot " +
        'and a random id, the same in every request. Records that were removed before the first request then do not ' +
        'count as skipped. The server remembers about 1,000 readings in memory. For one that it does not know, ' +
        'removals below that `nextPosition` count from this request on.',
    ),
    pattern: String.raw`^\d{1,15}\.[\w-]{1,64}$`,
  },
};

export const FEED_FOLLOW: Schemas = {
  'Last-Event-ID': string(
    'Continue after this event id, instead of at `from` or `consumer`. A bare position is accepted, but has no ' +
      'token to check.',
  ),
};

export const FEED_HISTORY: Schemas = {
  'Millrace-History': string(
    '`new`, or the token of an earlier response, optionally followed by `.` and the timestamp of the record before ' +
      "`from`, and then by `.` and the XXH64 of that record's line. A token of another feed or store is a 404, and a " +
      'rollback below `from` is a 409.',
  ),
};
