/** The same lines become the same records, however they are split into calls, requests and chunks. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import type { Stream } from '../../src/index.ts';
import { answerOf, served } from '../server/server-fixture.ts';
import { splitAt, places } from '../support/input-samples.ts';
import { shortOrLong } from '../support/length.ts';
import { StoreFolder } from '../support/test-store.ts';
import { CliHost } from './cli-process.ts';
import { withStore } from './store-fixture.ts';

const host = new CliHost();
after(() => host.end());

const samples = Array.from({ length: 120 }, (_, second) => ({ second }));
/** Alone or first, each of these could pass for another form of input. */
const LOOKALIKES: readonly string[] = [
  ...[{ order: { lines: [{ sku: 'flour' }] } }, { samples }, samples, Array(384).fill(0.5), []].map((value) =>
    JSON.stringify(value),
  ),
  ...['{', '[', '}', '  port: 3000,', '{"id":1,', '{"id":1},{"id":2}', '', ' ', '10%\r50%\r', 'windows\r'],
  ...['{"offset":0,"timestamp":5,"key":null,"value":"v"}', 'a\0b\0c\0d\0e\0f\0g', '\x16\x03\x04\x10\x11\x12\x13'],
];
const plainLine = fc.oneof(fc.constantFrom(...LOOKALIKES), fc.json(), fc.string({ unit: 'grapheme' }));
const keyedLine = fc
  .record({ id: fc.string(), content: fc.oneof(fc.constant(samples), fc.jsonValue()) })
  .map((fields) => JSON.stringify(fields));

/** Every way to split `lines` into consecutive groups. */
function groupings(lines: readonly string[]): string[][][] {
  if (lines.length === 0) return [[]];
  return lines.flatMap((_, last) =>
    groupings(lines.slice(last + 1)).map((rest) => [lines.slice(0, last + 1), ...rest]),
  );
}

const textOf = (lines: readonly string[]): Buffer => Buffer.from(lines.map((line) => `${line}\n`).join(''));

const recordsOf = (stream: Stream): Promise<unknown[]> =>
  Array.fromAsync(stream.read(), ({ key, value }) => [key?.toString(), String(value)]);

for (const keyField of [undefined, 'id']) {
  test(`${keyField ? 'keyed' : 'plain'} lines give the same records through the library, HTTP and ingest`, async (t) => {
    const client = await served(t);
    const { dir } = new StoreFolder(t);
    const flags = ['--format', 'lines', ...(keyField ? ['--key-field', keyField] : [])];
    const query = `format=lines${keyField ? `&keyField=${keyField}` : ''}`;
    const post = async (name: string, body: Buffer, splits: readonly number[]): Promise<void> => {
      const request = client.start('POST', `/v1/streams/${name}/records?${query}`);
      const answered = answerOf(request);
      for (const chunk of splitAt(body, splits)) await setImmediate(request.write(chunk));
      request.end();
      const { status, text } = await answered;
      assert.equal(status, 200, text);
    };
    let streams = 0;
    const check = async (lines: string[], splits: number[], choice: number): Promise<void> => {
      const expected = lines.map((line) => [keyField && (JSON.parse(line) as { id: string }).id, line]);
      const all = groupings(lines);
      for (const groups of all) {
        const [library, http] = await Promise.all([0, 1].map(() => client.store.stream(`s${(streams += 1)}`)));
        assert.ok(library && http);
        for (const text of groups.map(textOf))
          await Promise.all([library.appendLines(text, { keyField }), post(http.name, text, splits)]);
        assert.deepEqual([await recordsOf(library), await recordsOf(http)], [expected, expected]);
      }
      // A command opens the store each time, so it gets one of the groupings.
      const name = `s${(streams += 1)}`;
      for (const group of all[choice % all.length] ?? [])
        assert.equal((await host.run(['ingest', dir, name, ...flags], textOf(group))).code, 0);
      assert.deepEqual(
        await withStore({ dir, readOnly: true }, async (store) => recordsOf(await store.stream(name))),
        expected,
      );
    };
    // The first grouping has each line alone.
    const examples: Parameters<typeof check>[] = keyField ? [] : LOOKALIKES.map((line) => [[line, 'next'], [1], 0]);
    const lines = fc.array(keyField ? keyedLine : plainLine, { minLength: 1, maxLength: 5 });
    await fc.assert(fc.property(lines, places, fc.nat(), check), {
      examples,
      numRuns: examples.length + shortOrLong(10, 200),
      endOnFailure: true,
    });
  });
}
