/** A `StreamFilter` as one statement. */
import { inSlices } from '../../base/slices.ts';
import { flat } from '../../base/write-text.ts';
import { isIndexName } from '../../record/feed-definition.ts';
import { STREAM_CONFIG_DEFAULT, type StreamDescription } from '../../record/stream-config.ts';
import type { StreamFilter } from '../../coordinator/coordinator.ts';
import { applyFilterSliced, isByName } from '../../coordinator/select-streams.ts';
import type { Database } from './database.ts';
import { listIndexes } from './feed-queries.ts';
import { isStorable } from './records.ts';
import { bounded, descriptionOf, storableId } from './stream-queries.ts';
import { CONSUMER_NAME_BOUNDS, isConsumerName } from '../../record/consumer-state.ts';

/**
 * Bytes that order names as JavaScript does, whatever the collation. UTF-8 does, except that UTF-16 puts U+E000 to
 * U+FFFF last: their first bytes, EE and EF, become FE and FF. Backslashes are spelled in octal first, so that what
 * follows one in a name is not taken for an escape.
 */
const NAME_KEY = String.raw`decode(replace(replace(replace(encode(convert_to(name, 'UTF8'), 'escape'),
  E'\\\\', E'\\134'), E'\\356', E'\\376'), E'\\357', E'\\377'), 'escape')`;

const DEFAULT_SETTINGS: string = JSON.stringify(STREAM_CONFIG_DEFAULT);

function nameKeyOf(name: string): Buffer {
  return Buffer.from(Buffer.from(flat(name)).map((byte) => (byte === 0xee || byte === 0xef ? byte + 0x10 : byte)));
}

export async function listStreams(database: Database, filter: StreamFilter): Promise<StreamDescription[]> {
  const { prefix = '', after = '', limit = Infinity, streamIds, configured, withOffsets, names } = filter;
  if (isIndexName(prefix) && withOffsets !== true)
    return inSlices(applyFilterSliced(await listIndexes(database), filter));
  const values: unknown[] = [];
  const parameter = (value: unknown): string => `$${values.push(value)}`;
  const conditions = ['true'];
  if (streamIds !== undefined) conditions.push(`stream_id = ANY (${parameter(streamIds.map(storableId))}::bigint[])`);
  if (configured === true) conditions.push(`config - 'metadata' <> ${parameter(DEFAULT_SETTINGS)}::jsonb`);
  if (withOffsets === true) conditions.push(`stream_id IN (SELECT stream_id FROM ${database.tables.consumer_offsets})`);
  if (names !== undefined) conditions.push(`name = ANY (${parameter(names.filter(isStorable))}::text[])`);
  // `starts_with` alone cannot use the index of names.
  if (isConsumerName(prefix)) conditions.push(`name BETWEEN ${CONSUMER_NAME_BOUNDS.map(parameter).join(' AND ')}`);
  // Sorting what is sorted already takes this thread only one pass.
  let order = `ORDER BY ${isByName(filter) ? NAME_KEY : 'stream_id'}`;
  // Text that the server cannot take, such as half a surrogate pair, is left to `applyFilterSliced`.
  if (isByName(filter) && isStorable(prefix) && isStorable(after)) {
    if (prefix !== '') conditions.push(`starts_with(name, ${parameter(prefix)})`);
    if (after !== '') conditions.push(`${NAME_KEY} > ${parameter(nameKeyOf(after))}`);
    if (limit !== Infinity) order += ` LIMIT ${parameter(bounded(limit))}`;
  }
  const text = `SELECT stream_id, name, config FROM ${database.tables.streams}
    WHERE ${conditions.join(' AND ')} ${order}`;
  const streams = await database.read((session) => session.list(text, values, descriptionOf));
  return inSlices(applyFilterSliced(streams, filter));
}
