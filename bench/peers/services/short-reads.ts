/** The CPU time of millrace's shortest reads, one at a time, through handles that are already open. */
import type { Store } from '../../../src/index.ts';
import type { Values } from '../../workload.ts';
import { realMessages } from '../messages.ts';
import { processorSeconds } from '../processor.ts';

const RECORDS = 8;
/** A `get` is so short that it takes more calls to time it. */
const GETS_PER_READ = 4;

export async function measureShortReads(store: Store, streams: number, reads: number): Promise<Values> {
  const pool = realMessages().map(({ value }) => Buffer.from(value));
  const valueOf = (stream: number, offset: number): Buffer => pool[(stream + offset * streams) % pool.length]!;
  const handles = await Promise.all(Array.from({ length: streams }, (_, stream) => store.stream(`stream-${stream}`)));
  for (let offset = 0; offset < RECORDS; offset += 1) {
    await Promise.all(handles.map((handle, stream) => handle.append(valueOf(stream, offset))));
  }
  const check = (stream: number, offset: number, value: Uint8Array | null | undefined): void => {
    if (value?.length === valueOf(stream, offset).length) return;
    throw new Error(`record ${offset} of stream ${stream} does not have the length that was written`);
  };
  const readAll = async (stream: number): Promise<void> => {
    let count = 0;
    for await (const { value } of handles[stream]!.read()) check(stream, count++, value);
    if (count !== RECORDS) throw new Error(`stream ${stream} has ${count} of ${RECORDS} records`);
  };
  const readLast = async (stream: number): Promise<void> => {
    let last;
    for await (const { value } of handles[stream]!.read({ reverse: true, limit: 1 })) last = value;
    check(stream, RECORDS - 1, last);
  };
  const get = async (stream: number): Promise<void> => {
    check(stream, stream % RECORDS, (await handles[stream]!.get(stream % RECORDS))?.value);
  };
  const microseconds = async (read: (stream: number) => Promise<void>, count: number): Promise<number> => {
    for (let warming = 0; warming < count / 2; warming += 1) await read(warming % streams);
    const before = processorSeconds({});
    for (let index = 0; index < count; index += 1) await read(index % streams);
    return ((processorSeconds({}) - before) * 1e6) / count;
  };
  const unflushed = await microseconds(readAll, reads);
  await store.flush();
  const values = {
    'eight unflushed': unflushed,
    'eight flushed': await microseconds(readAll, reads),
    'last record': await microseconds(readLast, reads),
    get: await microseconds(get, reads * GETS_PER_READ),
  };
  await store.close();
  return values;
}
