/** The baseline of the embedded coordinator: its commits as lines of JSON, with no validation, checksum or index. */
import { appendFileSync, createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';

/** Appends a group of entries with one write and one sync. */
export function appendSeconds(path: string, entries: readonly object[]): number {
  const begun = performance.now();
  appendFileSync(path, entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''), { flush: true });
  return (performance.now() - begun) / 1_000;
}

/** Parses every entry; throws unless there are `count`. */
export async function replaySeconds(path: string, count: number): Promise<number> {
  const begun = performance.now();
  let found = 0;
  for await (const line of createInterface({ input: createReadStream(path) })) {
    JSON.parse(line);
    found += 1;
  }
  if (found !== count) throw new Error(`found ${found} entries in ${path}, expected ${count}`);
  return (performance.now() - begun) / 1_000;
}
