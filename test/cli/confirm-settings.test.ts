import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { suite, test, type TestContext } from 'node:test';
import { confirmSettings } from '../../src/products/cli/confirm-settings.ts';
import type { StreamSettings } from '../../src/products/cli/stream-settings.ts';
import type { RecordInput, Stream } from '../../src/index.ts';
import { coded, openStore } from '../support/test-store.ts';

const DAY = 86_400_000;

async function streamWith(t: TestContext, records: readonly RecordInput[]): Promise<Stream> {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(records);
  return stream;
}

function aged(...days: number[]): RecordInput[] {
  return days.map((age) => ({ value: '0123456789', timestamp: Date.now() - age * DAY }));
}

/** What the user is asked, who has typed `typed`. By default, no limit has a unit. */
async function asked(stream: Stream, settings: StreamSettings, typed = 'y\n', ttys = [true, true]): Promise<string> {
  const input = Object.assign(new PassThrough().end(typed), { isTTY: ttys[0] === true });
  const output = Object.assign(new PassThrough(), { isTTY: ttys[1] === true });
  const given = { unitless: ['max-age', 'max-bytes'], ...settings };
  await confirmSettings(given, await stream.info(), (options) => stream.read(options), { input, output });
  return String(output.read() ?? '');
}

suite('the question before a setting deletes records', () => {
  test('counts the records that a shorter age deletes, flushed or not', async (t) => {
    const stream = await streamWith(t, aged(9, 8, 1));
    assert.match(await asked(stream, { maxAge: 7 * DAY }), /^s holds 3 records \(30 B\)\.\n--max-age 7d deletes 2 of/);
    assert.match(await asked(stream, { maxAge: 30 }), /30ms deletes all of them.*\n.*\[y\/N\] $/);
    assert.equal(await asked(stream, { maxAge: 10 * DAY }), '');
    assert.equal(await asked(stream, { maxAge: Number.MAX_SAFE_INTEGER }), '');
    await stream.trim(2);
    assert.equal(await asked(stream, { maxAge: 7 * DAY }), '');
  });

  test('knows that a young record keeps those behind it, and one from the far future does not', async (t) => {
    assert.equal(await asked(await streamWith(t, aged(1, 9)), { maxAge: 7 * DAY }), '');
    assert.match(await asked(await streamWith(t, aged(-9, 9, 1)), { maxAge: 7 * DAY }), /deletes 2 of them/);
    assert.equal(await asked(await streamWith(t, aged(-9, 1)), { maxAge: 7 * DAY }), '');
  });

  test('is asked for a size below what the stream holds, unless the limit was as low before', async (t) => {
    const stream = await streamWith(t, aged(0, 0, 0));
    assert.match(await asked(stream, { maxBytes: 10 }), /--max-bytes 10 deletes the oldest 20 B/);
    assert.equal(await asked(stream, { maxBytes: 30, maxAge: 'none', deletionDeadline: 1 }), '');
    await stream.configure({ retention: { maxBytes: 10 } });
    assert.equal(await asked(stream, { maxBytes: 10 }), '');
  });

  test('is asked only about the limits that seem to lack a unit', async (t) => {
    const stream = await streamWith(t, [...aged(9, 8), { key: 'a', value: null }]);
    const settings = { maxAge: 30, maxBytes: 10, cleanup: 'compact' } as const;
    assert.equal(await asked(stream, { ...settings, unitless: [] }), '');
    assert.doesNotMatch(await asked(stream, { ...settings, unitless: ['max-bytes'] }), /max-age|cleanup/);
  });

  test('takes anything but yes for no', async (t) => {
    const stream = await streamWith(t, aged(1));
    for (const typed of ['n\n', '\n', 'yeah\n', '']) {
      await assert.rejects(asked(stream, { maxAge: 30 }, typed), coded('ERR_MILLRACE_ABORTED', 'unchanged', '--yes'));
    }
    assert.notEqual(await asked(stream, { maxAge: 30 }, ' YES \n'), '');
  });

  test('is not asked with --yes, or in a pipe', async (t) => {
    const stream = await streamWith(t, aged(1));
    assert.equal(await asked(stream, { maxAge: 30, yes: true }, ''), '');
    assert.equal(await asked(stream, { maxAge: 30 }, '', [false, true]), '');
    assert.equal(await asked(stream, { maxAge: 30 }, '', [true, false]), '');
  });
});
