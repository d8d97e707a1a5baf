/** The schemas that the OpenAPI document names. `ref` refers to them by these names. */
import {
  anyObject,
  arrayOf,
  atLeast,
  between,
  boolean,
  choice,
  closedObject,
  integer,
  number,
  object,
  ref,
  type Schema,
  type Schemas,
  string,
  whole,
} from './json-schema.ts';

const NULL = { type: 'null' };
const STREAM_OR_FEED = [{ required: ['stream'] }, { required: ['feed'] }];
const FEED_NAME = string('In place of `stream`. `offset` is then a position that the feed already has.');
const COMPRESSION = choice(['zstd', 'lz4', 'none']);
const CLEANUP = choice(['delete', 'compact']);
const DURATION = 'Milliseconds, a duration such as `7d` or `1h30m`, or `none`.';

export const FEED_PREFIX: Schema = string('The feed has the records of the streams whose names start with this text.');

/** Describes a size or a duration, which a request gives as a number or with a unit, or removes with `null`. */
function quantity(minimum: number, description?: string): Schema {
  return { type: ['integer', 'string', 'null'], minimum, description };
}

function recordSchemas(): Schemas {
  return {
    Content: {
      description: 'A string if the bytes are valid UTF-8, otherwise the bytes in base64. null if absent.',
      oneOf: [string(), NULL, closedObject({ base64: { ...string(), contentEncoding: 'base64' } })],
    },
    Headers: {
      type: 'array',
      description:
        'Pairs of a name and a value, in order. Names may repeat, and have 1 to 255 bytes of UTF-8. Names and ' +
        'values have at most 64 KiB together, and count towards the size of the record. Too many or too large ones ' +
        'are a 413.',
      maxItems: 1024,
      items: {
        type: 'array',
        prefixItems: [{ ...string(), minLength: 1, maxLength: 255 }, ref('Content')],
        minItems: 2,
        maxItems: 2,
      },
    },
    Record: object({
      offset: whole(),
      timestamp: integer(),
      key: ref('Content'),
      value: ref('Content'),
      'headers?': ref('Headers', 'Absent if the record has none.'),
      'keyBytes?': whole(),
      'valueBytes?': whole(),
      'headerCount?': whole('With `preview`, if the record has headers.'),
      'headerBytes?': whole('With `preview`, if the record has headers: the bytes of all names and values.'),
    }),
    RecordInput: closedObject(
      {
        value: ref('Content'),
        'key?': ref('Content'),
        'timestamp?': {
          type: ['integer', 'string'],
          description: 'Milliseconds since the epoch, or ISO 8601 text with `Z` or an offset. Default: now.',
        },
        'headers?': { oneOf: [ref('Headers'), NULL] },
        'offset?': integer(),
        'publishingId?': whole(
          'Only in the lines of a publisher. The first must equal Millrace-Publishing-Id, and each later one must ' +
            'be higher than the one before.',
        ),
      },
      '`offset` is allowed beside `timestamp`, so records from a read can be appended unchanged.',
    ),
  };
}

function appendSchemas(): Schemas {
  const append = closedObject({
    stream: string(),
    records: arrayOf(ref('RecordInput')),
    'expectedOffset?': whole('The offset that the first record must get. Without records, it is only checked.'),
  });
  const offset = closedObject({
    'stream?': string(),
    consumer: string(),
    offset: whole('Offset of the last record that the consumer has processed. It may name a record of this batch.'),
    'feed?': FEED_NAME,
  });
  return {
    OffsetRange: object({ firstOffset: whole(), records: atLeast(1) }),
    Appended: object(
      {
        records: whole('Number of records appended.'),
        duplicates: whole('Number of records skipped because the publisher had already published them.'),
        'ranges?': arrayOf(
          ref('OffsetRange'),
          'Offset ranges of the appended records. Omitted if appends by other writers split them into more than ' +
            '1,000 ranges.',
        ),
        'nextPublishingId?': whole(
          'For publishers: the publishing id after that of the last durable record. It never passes a refused id.',
        ),
        'warnings?': ref('Warnings'),
      },
      'Summary of the records that are durable.',
    ),
    AppendedOne: object({
      'offset?': whole("For a duplicate, known only if it is the publisher's latest record."),
      duplicate: boolean(),
      'warnings?': ref('Warnings'),
    }),
    Batch: closedObject({
      'appends?': arrayOf(append, 'Applied in order. A stream may appear more than once.'),
      'offsets?': arrayOf({ ...offset, oneOf: STREAM_OR_FEED }),
    }),
    Committed: object({
      firstOffsets: arrayOf(whole(), 'For each append, the offset of its first record.'),
      'warnings?': ref('Warnings'),
    }),
    Warnings: arrayOf(
      string(),
      'Remarks on the records that were stored. Absent if there are none. The wording may change.',
    ),
  };
}

function settingSchemas(): Schemas {
  const retention = closedObject(
    {
      'maxBytes?': quantity(1, 'Bytes, a size such as `10GiB` or `1.5 GB`, or `none`.'),
      'maxAge?': quantity(1, DURATION),
      'deleteWhenEmpty?': boolean('Deletes the stream once `maxAge` has emptied it. Needs `maxAge`.'),
    },
    'Changes the given limits and keeps the others. `null` removes one limit, or all.',
  );
  const keyCompaction = closedObject(
    { 'minLag?': quantity(0), 'maxLag?': quantity(1), 'tombstoneRetention?': quantity(0) },
    'Changes the given times for key compaction and keeps the others. Each is milliseconds, a duration such as ' +
      '`7d`, or `none`. `null` removes one time, or all.',
  );
  return {
    Metadata: anyObject('Any JSON object of at most 16 KiB as compact JSON text. Numbers are stored as doubles.'),
    StreamOptions: closedObject(
      {
        'compression?': COMPRESSION,
        'cleanup?': CLEANUP,
        'retention?': { ...retention, type: ['object', 'null'] },
        'keyCompaction?': { ...keyCompaction, type: ['object', 'null'] },
        'deletionDeadline?': quantity(1, DURATION),
        'metadata?': {
          oneOf: [ref('Metadata'), NULL],
          description:
            "Replaces the metadata as a whole, except in a merge patch. `null` clears it. The Kafka listener's key " +
            '`@kafka` stays unless it is given.',
        },
      },
      'Omitted options keep their current value, or take their default in a new stream. Numbers are bytes or ' +
        'milliseconds. A duration that is whole days as seconds and not whole hours as milliseconds, such as ' +
        '604800, is a 400 unless the stream already has that value: write `7d` or `604800ms`.',
    ),
    StreamConfig: object({
      compression: COMPRESSION,
      cleanup: CLEANUP,
      retention: closedObject({
        'maxBytes?': atLeast(1),
        'maxAge?': atLeast(1),
        'deleteWhenEmpty?': boolean('Absent unless it is true.'),
      }),
      'keyCompaction?': closedObject(
        { 'minLag?': atLeast(0), 'maxLag?': atLeast(1), 'tombstoneRetention?': atLeast(0) },
        "The stream's times for key compaction, in milliseconds. Absent if it has none.",
      ),
      'deletionDeadline?': integer(),
      'metadata?': ref('Metadata', 'Absent if there is none.'),
    }),
  };
}

function streamSchemas(): Schemas {
  const details = object({
    'compaction?': anyObject('The compaction options of the store, if it has any. Lists leave them out.'),
    firstOffset: whole(),
    nextOffset: whole(),
    durableOffset: whole(),
    records: whole(),
    userBytes: whole(),
    trackingBytes: whole(),
    storedBytes: whole(),
    heldBytes: whole(),
    segments: whole(),
    runs: whole(),
    epoch: whole(),
    'firstTimestamp?': integer(),
    'lastTimestamp?': integer(),
    metadata: ref('Metadata', '`{}` if there is none.'),
    consumers: arrayOf(ref('Consumer')),
  });
  return {
    Stream: object({ name: string(), config: ref('StreamConfig') }),
    StreamInfo: { allOf: [ref('Stream'), details] },
    StreamList: object({
      streams: arrayOf({ anyOf: [ref('StreamInfo'), ref('Stream')] }),
      total: whole('Total number of streams in the store, whatever the filters.'),
      'matches?': integer('Only with `search`: the number of streams that pass the filters, on all pages.'),
      'next?': string('Present if there are more streams. Pass it as `after` to get the next page.'),
    }),
  };
}

function consumerSchemas(): Schemas {
  const surveyed = object({
    'stream?': string(),
    'feed?': FEED_NAME,
    'oldestUnreadAge?': {
      type: 'number',
      minimum: 0,
      description:
        'Milliseconds from the timestamp of the first record that `lag` counts, which may be a waiting one, until ' +
        'the survey. It is 0 without such a record, and absent if that has not been read.',
    },
  });
  return {
    Consumer: object({
      reference: string(),
      offset: between(
        -1,
        Number.MAX_SAFE_INTEGER,
        'Offset of the last record that the consumer has processed. In a list, -1 is a Kafka group or a consumer ' +
          'of `millrace/consume` that has processed none.',
      ),
      'lag?': whole('Number of durable records after the stored offset, plus `waiting`.'),
      'overtaken?': boolean('Present and true if the record after `offset` has been removed.'),
      'waiting?': whole('Records up to `offset` that are not finished. Only for a consumer of `millrace/consume`.'),
      'deadLetters?': whole('Records that have become dead letters so far. Only for a consumer of `millrace/consume`.'),
      'deadLetterStream?': string('The stream of the dead letters, once there are any.'),
      'failures?': whole('Attempts that have failed so far, once there are any. Each led to a retry or a dead letter.'),
      'nextRetryAt?': number('When the next delay of a waiting record ends, in milliseconds since the epoch.'),
      'lastError?': ref('ConsumerError'),
    }),
    ConsumerError: object(
      {
        offset: whole('The offset or position of the record.'),
        attempt: whole('From 1, or 0 for an invalid record of a JSON view.'),
        time: number('Milliseconds since the epoch.'),
        'message?': string('Of the error and its causes. It is not stored under a deletion deadline.'),
      },
      'The last failed attempt of a consumer of `millrace/consume`.',
    ),
    NamedConsumer: { allOf: [ref('Consumer'), { ...surveyed, oneOf: STREAM_OR_FEED }] },
  };
}

function feedSchemas(): Schemas {
  const details = object({
    nextPosition: whole('One past the position of the newest durable record.'),
    storedBytes: whole('Bytes that the index takes in segments.'),
    consumers: arrayOf(ref('FeedConsumer')),
  });
  return {
    Feed: object({ name: string(), prefix: FEED_PREFIX }),
    FeedInfo: { allOf: [ref('Feed'), details] },
    FeedRecord: { allOf: [object({ position: whole(), stream: string() }), ref('Record')] },
    FeedConsumer: ref(
      'Consumer',
      'In a feed, `offset` is the position of the last record that the consumer has processed, and `lag` counts ' +
        'the positions from its next record to the end of the feed, plus `waiting`.',
    ),
  };
}

/** This is a function so that the import of the server builds none of them. */
export function namedSchemas(): Schemas {
  return {
    WholeNumber: between(0, Number.MAX_SAFE_INTEGER),
    ...recordSchemas(),
    ...appendSchemas(),
    ...settingSchemas(),
    ...streamSchemas(),
    ...consumerSchemas(),
    ...feedSchemas(),
    Sample: object(
      {
        sequence: whole(),
        at: number('Milliseconds since the server started.'),
        interval: number(),
        records: whole(),
        userBytes: whole(),
        p50: {
          type: ['number', 'null'],
          description: 'Milliseconds until appends were durable; null if no append became durable.',
        },
        p99: { type: ['number', 'null'] },
        slotsInUse: whole(),
        queuedBytes: whole(),
      },
      "Activity of the server's own thread since the previous sample, about one second earlier. A read-only server " +
        'cannot see appends, and reports 0.',
    ),
    Problem: object(
      {
        status: integer(),
        title: string(),
        code: string('Stable error code for programs to match on. docs/reference/errors.md lists the codes.'),
        detail: string(),
        retryable: boolean('Whether the same request may succeed later without any repair.'),
        details: anyObject(),
        'kept?': ref('Appended', 'For a failed append: the records that are durable despite the error.'),
        'warnings?': ref('Warnings'),
      },
      'Problem details (RFC 9457).',
    ),
  };
}
