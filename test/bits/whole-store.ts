/**
 * A whole store, opened from a directory as users open it, with one corrupt file: whatever is read is what was written,
 * and what lies in other files is all there.
 */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isMillraceError, open, type Store, type VerifyProblem } from '../../src/index.ts';
import { plainRecord, type StreamContent } from '../golden/content.ts';
import { copyGolden, filesBelow, goldenContent, goldenPath } from '../golden/fixtures.ts';
import { collect } from '../support/test-store.ts';
import { goldenFile } from './golden-files.ts';
import { assertReported, type Subject } from './subject.ts';

export interface WholeStoreSubject extends Subject {
  /** As `check`, with no file in its place. */
  readonly checkMissing: () => Promise<void>;
}

interface Corrupted {
  readonly dir: string;
  readonly golden: readonly StreamContent[];
  readonly file: string;
  readonly intact: Uint8Array;
}

/** The records of a stream, `undefined` when reading them reports corruption. */
async function tried<T>(read: () => Promise<T>, place: string): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    // An object that is gone is not a corruption of bytes, and has its own code.
    if (!isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND')) assertReported(error, place);
    return undefined;
  }
}

async function checkStream(store: Store, golden: StreamContent, lost: readonly VerifyProblem[]): Promise<void> {
  const stream = await store.stream(golden.name);
  const held = lost.flatMap((problem) => problem.held ?? []).filter((range) => range.stream === golden.name);
  const isHeld = (offset: number): boolean =>
    held.some(({ firstOffset, nextOffset }) => offset >= firstOffset && offset < nextOffset);
  const scanned = await tried(async () => (await collect(stream.read())).map(plainRecord), '');
  if (scanned === undefined) assert.ok(held.length > 0, `${golden.name} was not read, and nothing of it is lost`);
  else assert.deepEqual(scanned, golden.records, golden.name);
  for (const key of new Set([golden.records[1]?.[2] ?? null, golden.records.at(-1)?.[2] ?? null])) {
    const options = { key: key === null ? null : Buffer.from(key, 'latin1') };
    const found = await tried(async () => (await collect(stream.read(options))).map(plainRecord), '');
    const expected = golden.records.filter((record) => record[2] === key);
    if (found === undefined) assert.ok(held.length > 0, `${golden.name} was not read by a key`);
    else assert.deepEqual(found, expected, golden.name);
  }
  for (const expected of golden.records) {
    const found = await tried(async () => {
      const record = await stream.get(expected[0]);
      return record === undefined ? null : plainRecord(record);
    }, '');
    if (found === undefined) assert.ok(isHeld(expected[0]), `offset ${expected[0]} of ${golden.name} lies elsewhere`);
    else assert.deepEqual(found, expected);
  }
  const consumers = await tried(() => stream.offsets(), '');
  if (consumers === undefined) assert.ok(held.length > 0 || lost.length > 0);
  else
    assert.deepEqual(
      consumers.map(({ reference, offset }) => [reference, offset]),
      golden.consumers,
    );
}

async function use({ dir, golden, file, intact }: Corrupted, corrupted: Uint8Array | undefined): Promise<void> {
  let store: Store;
  try {
    store = await open({ dir, readOnly: true });
  } catch (error) {
    // Without an identity there is no store, and without its manifest it has nothing.
    if (corrupted === undefined && isMillraceError(error, 'ERR_MILLRACE_STORE_NOT_FOUND')) return;
    assertReported(error, dir);
    return;
  }
  try {
    const changed = corrupted === undefined || Buffer.compare(corrupted, intact) !== 0;
    const { problems } = await store.verify();
    const key = file.replace(/^objects\//, '');
    const isObject = file.startsWith('objects/');
    assert.equal(problems.length > 0, isObject && changed, JSON.stringify(problems));
    for (const problem of problems) assert.equal(problem.where, key);
    assert.deepEqual(
      (await store.streams()).map(({ name }) => name),
      golden.map(({ name }) => name),
    );
    for (const stream of golden) await checkStream(store, stream, problems);
  } finally {
    await store.close();
  }
}

/** Every file of the stores that were closed, which need no writer to be read. Copies them below `dir`. */
export function wholeStoreSubjects(dir: string): WholeStoreSubject[] {
  return Object.entries({ clean: 1, compacted: 1, diskless: 1, blooms: 12 }).flatMap(([store, version]) => {
    const copy = join(dir, store);
    copyGolden(store, copy, version);
    const golden = goldenContent(store, version) as StreamContent[];
    const files = filesBelow(goldenPath(store, version)).filter((file) => !file.startsWith('wal/'));
    return files.map((file): WholeStoreSubject => {
      const path = join(copy, file);
      const intact = goldenFile(store, file, version);
      const kind = file.split('.').at(-1) ?? '';
      const donors = files.filter((other) => other !== file && other.endsWith(kind));
      const run = async (corrupted: Uint8Array | undefined): Promise<void> => {
        if (corrupted === undefined) rmSync(path);
        else writeFileSync(path, corrupted);
        try {
          await use({ dir: copy, golden, file, intact }, corrupted);
        } finally {
          writeFileSync(path, intact);
        }
      };
      return {
        name: `whole ${store}/${file}`,
        bytes: intact,
        donors: donors.map((donor) => goldenFile(store, donor, version)),
        check: (corrupted) => run(corrupted),
        checkMissing: () => run(undefined),
      };
    });
  });
}
