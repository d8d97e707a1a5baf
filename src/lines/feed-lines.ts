/** The records of a feed as lines, many at a time. */
import { setImmediate } from 'node:timers/promises';
import { KIB } from '../limits/limits.ts';
import type { FeedRecord } from '../stream/feed/read-options.ts';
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

/** Groups the records that are ready together. No group is empty, and none is held back by a wait or an error. */
export async function* groupsOf(records: AsyncIterator<FeedRecord>): AsyncGenerator<FeedRecord[], undefined> {
  try {
    for (let next = records.next(); (await next).done !== true;) {
      const group: FeedRecord[] = [];
      const turn = setImmediate(undefined);
      for (let bytes = 0; bytes < GROUP_BYTES && group.length < GROUP_RECORDS; next = records.next()) {
        const ready = await Promise.race([next, turn]).catch(() => undefined);
        if (ready === undefined || ready.done === true) break;
        group.push(ready.value);
        bytes += bytesOf(ready.value);
      }
      // An error is thrown when the next group is asked for.
      next.catch(() => undefined);
      yield group;
    }
  } finally {
    await records.return?.();
  }
}

function bytesOf({ key, value, headers }: FeedRecord): number {
  const headerBytes = headers.reduce((sum, [name, content]) => sum + name.length + (content?.length ?? 0), 0);
  return (key?.length ?? 0) + (value?.length ?? 0) + headerBytes;
}
