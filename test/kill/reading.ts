/** A stream read whole, in one piece. */
import assert from 'node:assert/strict';
import { isMillraceError, type Store, type Stream } from '../../src/index.ts';
import type { Content } from './expectation.ts';

type StreamInfo = Awaited<ReturnType<Stream['info']>>;

/** Nobody appends. Retention may go on, though: what is returned was there at one moment. */
export async function readWhole(stream: Stream): Promise<{ readonly info: StreamInfo; readonly content: Content }> {
  for (;;) {
    const content = await readOnce(stream);
    const info = await stream.info();
    const [first] = content ?? [];
    if (content !== undefined && (first === undefined || info.firstOffset <= first.offset)) return { info, content };
  }
}

/** `undefined`: retention took records from under the reader. */
async function readOnce(stream: Stream): Promise<Content | undefined> {
  const content: { offset: number; value: string }[] = [];
  try {
    for await (const { offset, value } of stream.read()) content.push({ offset, value: value?.toString() ?? '' });
  } catch (error) {
    if (isMillraceError(error, 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE')) return undefined;
    throw error;
  }
  return content;
}

/** Looks some records up by their keys, which takes them through the Bloom filters of packed chunks. */
export async function checkLookups(stream: Stream, content: Content): Promise<void> {
  for (const share of [0, 0.5, 0.99]) {
    const record = await stream.get(content[Math.floor(share * content.length)]?.offset ?? 0);
    if (record === undefined) continue;
    const { key, offset } = record;
    const found = await Array.fromAsync(stream.read({ key, onTrimmed: 'skip' }), (each) => each.offset);
    // Retention or key compaction may have removed the record meanwhile.
    assert.ok(found.includes(offset) || (await stream.get(offset)) === undefined, `${stream.name} hides ${offset}`);
  }
}

/** All streams of a store, by name. */
export async function contentsOf(store: Store): Promise<Map<string, Content>> {
  const contents = new Map<string, Content>();
  for (const { name } of await store.streams()) {
    contents.set(name, (await readWhole(await store.stream(name))).content);
  }
  return contents;
}
