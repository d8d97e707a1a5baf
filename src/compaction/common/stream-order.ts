/** Goes through the contents of several objects stream by stream, with a k-way merge. Pure. */

/** A list of items, such as an object's runs or parts, that is sorted by stream id. */
export interface StreamList {
  readonly length: number;
  streamIdAt(index: number): number;
}

/** The items of one stream in the list of `source`, from the index `from` up to but not including `to`. */
export interface StreamEntries<Source> {
  readonly source: Source;
  readonly streamId: number;
  readonly from: number;
  readonly to: number;
}

interface Cursor<Source> {
  readonly source: Source;
  readonly list: StreamList;
  index: number;
  streamId: number;
}

/** For each stream, by ascending id, yields the range of its items in each source that has any. */
export function* inStreamOrder<Source>(
  sources: readonly Source[],
  listOf: (source: Source) => StreamList,
): Generator<StreamEntries<Source>[]> {
  const heap = sources.flatMap((source): Cursor<Source>[] => {
    const list = listOf(source);
    return list.length === 0 ? [] : [{ source, list, index: 0, streamId: list.streamIdAt(0) }];
  });
  heap.sort((left, right) => left.streamId - right.streamId);
  let entries: StreamEntries<Source>[] = [];
  for (let cursor = heap[0]; cursor !== undefined; cursor = heap[0]) {
    const { source, list, streamId, index: from } = cursor;
    while (cursor.index < list.length && list.streamIdAt(cursor.index) === streamId) cursor.index += 1;
    entries.push({ source, streamId, from, to: cursor.index });
    if (cursor.index < list.length) cursor.streamId = list.streamIdAt(cursor.index);
    else cursor = heap.pop() ?? cursor;
    if (heap.length > 0) replaceRoot(heap, cursor);
    if (heap[0]?.streamId === streamId) continue;
    yield entries;
    entries = [];
  }
}

function replaceRoot<Source>(heap: Cursor<Source>[], cursor: Cursor<Source>): void {
  let place = 0;
  for (let child = 1; child < heap.length; child = 2 * place + 1) {
    const left = heap[child] as Cursor<Source>;
    if (child + 1 < heap.length && (heap[child + 1] as Cursor<Source>).streamId < left.streamId) child += 1;
    const least = heap[child] as Cursor<Source>;
    if (least.streamId >= cursor.streamId) break;
    heap[place] = least;
    place = child;
  }
  heap[place] = cursor;
}
