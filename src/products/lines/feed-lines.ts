/** The records of a feed as lines, many at a time. */
import type { FeedRecord } from '../../index.ts';
import { KIB } from '../../limits/limits.ts';
import { jsonContentOf } from './record-lines.ts';

const GROUP_RECORDS = 1_024;
const GROUP_BYTES: number = 256 * KIB;

/** As `jsonRecordOf`, with the position and the stream in front. */
export function feedLineOf({ position, stream, offset, timestamp, key, value, headers }: FeedRecord): string {
  const place = `"position":${position},"stream":${JSON.stringify(stream)},"offset":${offset},"timestamp":${timestamp}`;
  return `{${place},${jsonContentOf(key, value, headers)}}`;
}

export function feedLinesOf(records: readonly FeedRecord[]): string {
  return records.map((record) => `${feedLineOf(record)}\n`).join('');
}

/** Divides batches into groups that are not too large to be turned into text at once. No group is empty. */
export async function* groupsOf(batches: AsyncIterable<Iterable<FeedRecord>>): AsyncGenerator<FeedRecord[], undefined> {
  for await (const batch of batches) {
    let group: FeedRecord[] = [];
    let bytes = 0;
    for (const record of batch) {
      if (bytes >= GROUP_BYTES || group.length === GROUP_RECORDS) {
        yield group;
        [group, bytes] = [[], 0];
      }
      group.push(record);
      bytes += bytesOf(record);
    }
    yield group;
  }
}

function bytesOf({ key, value, headers }: FeedRecord): number {
  const headerBytes = headers.reduce((sum, [name, content]) => sum + name.length + (content?.length ?? 0), 0);
  return (key?.length ?? 0) + (value?.length ?? 0) + headerBytes;
}
