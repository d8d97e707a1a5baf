/** Ids that a publisher has reached through another process are duplicates only if their records are stored. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { MillraceError, type Stream } from '../../src/index.ts';
import { SegmentAccess } from '../../src/read/segment-access.ts';
import { withRival } from '../support/rival-writers.ts';
import { coded, openStore, texts } from '../support/test-store.ts';

const CONFLICT = coded('ERR_MILLRACE_CONFLICT');
const NOT_STORED = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'not stored');

function send(stream: Stream, ids: readonly number[], name = 'p') {
  return stream.publisher(name).appendMany(ids.map((id) => ({ publishingId: id, value: `${name}${id}` })));
}

/** A stream before whose first commits another process takes one of the `steps` each. */
async function behind(t: TestContext, steps: ((rival: Stream) => Promise<unknown>)[], ignoresFirstId = false) {
  const options = await withRival(t, async (rival) => steps.shift()?.(rival), ignoresFirstId);
  const store = await openStore(t, { ...options, diskless: { ...options.diskless, maxQueuedBytes: 2 ** 24 } });
  const stream = await store.stream('s');
  for (const name of ['p', 'q']) await stream.publisher(name).lastPublishingId();
  const plain = await openStore(t, options);
  return { stream, objects: options.objects as string, own: store, store: plain, other: await plain.stream('s') };
}

for (const ignoresFirstId of [false, true]) {
  test(`an overtaken id fails, also when resent, and nothing else does (firstId ignored: ${ignoresFirstId})`, async (t) => {
    const overtake = (rival: Stream) =>
      send(rival, [0])
        .then(() => send(rival, [0], 'q'))
        .then(() => send(rival, [3]));
    const { stream } = await behind(t, [overtake], ignoresFirstId);
    const answers = await Promise.all([
      send(stream, [0], 'q'),
      assert.rejects(send(stream, [1, 2]), CONFLICT),
      stream.append('plain'),
      stream.append('conditional', { expectedOffset: 4 }),
      assert.rejects(stream.publisher('p').append(4, 'p4'), CONFLICT),
    ]);
    assert.deepEqual(answers, [[{ offset: 1, duplicate: true }], undefined, 3, 4, undefined]);
    for (const id of [1, 2]) await assert.rejects(send(stream, [id]), NOT_STORED);
    await send(stream, [0, 3, 4]);
    assert.deepEqual(await texts(stream.read()), ['p0', 'q0', 'p3', 'plain', 'conditional', 'p4']);
  });

  test(`later objects do not pass the ids of a conflict (firstId ignored: ${ignoresFirstId})`, async (t) => {
    const { stream } = await behind(t, [(rival) => send(rival, [0])], ignoresFirstId);
    const values = Array.from({ length: 40 }, (_, id) => String(id).padEnd(9_000));
    const sendAll = () => values.map((value, id) => stream.publisher('p').append(id, value));
    await Promise.all(sendAll().map((call) => assert.rejects(call, CONFLICT)));
    const [first, ...rest] = sendAll();
    await Promise.all([assert.rejects(first!, NOT_STORED), ...rest]);
    assert.deepEqual(await texts(stream.read()), ['p0', ...values.slice(1)]);
  });

  test(`what is passed after its conflict is looked up (firstId ignored: ${ignoresFirstId})`, async (t) => {
    const { stream, other } = await behind(t, [(rival) => rival.publisher('p').append(0, 'theirs')], ignoresFirstId);
    await assert.rejects(send(stream, [0, 1, 2, 3]), CONFLICT);
    await send(other, [1]);
    await other.publisher('p').append(2, 'theirs');
    await send(other, [4]);
    assert.equal((await send(stream, [1]))[0]?.duplicate, true);
    for (const id of [2, 3]) {
      await assert.rejects(send(stream, [id]), CONFLICT);
      await assert.rejects(send(stream, [id]), NOT_STORED);
    }
    await assert.rejects(send(stream, [0]), NOT_STORED);
    assert.deepEqual(
      (await send(stream, [4, 5])).map(({ duplicate }) => duplicate),
      [true, false],
    );
  });
}

test('an id that a conflict held back is looked up too, and so is one that a higher id passed here', async (t) => {
  const { stream, other } = await behind(t, [(rival) => rival.publisher('p').append(0, 'theirs')]);
  for (const ids of [[0, 1], [2], [3]]) await assert.rejects(send(stream, ids), CONFLICT);
  await send(other, [1, 9]);
  await send(stream, [1]);
  await assert.rejects(send(stream, [2]), CONFLICT);
  await send(stream, [10]);
  await assert.rejects(send(stream, [3]), NOT_STORED);
});

test('no record is a duplicate in a stream that another process has deleted', async (t) => {
  const { stream, store } = await behind(t, []);
  await send(stream, [0, 1, 2]);
  await store.deleteStream('s');
  await store.stream('s');
  const publisher = stream.publisher('p');
  const calls = [publisher.append(1, 'new'), send(stream, [0, 2]), publisher.lastPublishingId({ durable: true })];
  await Promise.all(calls.map((call) => assert.rejects(call, coded('ERR_MILLRACE_STREAM_NOT_FOUND'))));
});

test('duplicates that arrive together share their question to the coordinator', async (t) => {
  const { stream, own } = await behind(t, []);
  await send(stream, [1_000]);
  const asked = () => Number(/_count\{[^}]*"publisherMark"[^}]*\} (\d+)/.exec(own.metrics())?.[1]);
  const before = asked();
  await Promise.all(Array.from({ length: 1_000 }, (_, id) => send(stream, [id])));
  assert.equal(asked() - before, 1);
});

test('an equal record under another id is no original', async (t) => {
  const { stream } = await behind(t, [(rival) => rival.publisher('p').append(1, 'p0')]);
  await assert.rejects(send(stream, [0]), CONFLICT);
});

test('a gap inside a frame is noticed', async (t) => {
  const { stream } = await behind(t, [(rival) => send(rival, [0, 2])]);
  await assert.rejects(send(stream, [1]), CONFLICT);
});

test('a stored id below a gap inside a frame stays a duplicate', async (t) => {
  const { stream } = await behind(t, [(rival) => send(rival, [0, 1, 3])]);
  await assert.rejects(send(stream, [0, 1, 2]), CONFLICT);
  await assert.rejects(send(stream, [2]), NOT_STORED);
  assert.ok((await send(stream, [0, 1])).every(({ duplicate }) => duplicate));
});

test('equal records around a gap inside a frame conflict, and their resend is a duplicate', async (t) => {
  const sendEqual = (to: Stream, ids: number[]) =>
    to.publisher('p').appendMany(ids.map((publishingId) => ({ publishingId, value: 'same' })));
  const { stream } = await behind(t, [(rival) => sendEqual(rival, [0, 2])]);
  await assert.rejects(sendEqual(stream, [0, 1]), CONFLICT);
  assert.equal((await sendEqual(stream, [0]))[0]?.duplicate, true);
});

test('a call fails whose rest is overtaken during its second commit', async (t) => {
  const { stream } = await behind(t, [(rival) => send(rival, [0]), (rival) => send(rival, [2])]);
  await assert.rejects(send(stream, [0, 1]), CONFLICT);
});

test('originals are found behind later objects', async (t) => {
  const publish = async (rival: Stream) => {
    for (let id = 0; id < 120; id += 10) await Promise.all([send(rival, [id, id + 3, id + 7]), rival.append('plain')]);
  };
  const { stream } = await behind(t, [publish]);
  assert.ok((await send(stream, [3, 7, 10, 23])).every(({ duplicate }) => duplicate));
});

for (const fate of ['trimmed', 'unreadable']) {
  test(`of ${fate} originals, only a resend with the last id is a duplicate at once`, async (t) => {
    const publish = async (rival: Stream): Promise<void> => {
      await Promise.all([send(rival, [0, 1]), send(rival, [0, 1], 'q')]);
      if (fate === 'trimmed') await rival.trim(4);
      else rmSync(join(objects, 'segments'), { recursive: true });
    };
    const { stream, objects } = await behind(t, [publish]);
    const [latest] = await Promise.all([send(stream, [0, 1]), assert.rejects(send(stream, [0], 'q'), CONFLICT)]);
    assert.ok([...latest, ...(await send(stream, [0], 'q'))].every(({ duplicate }) => duplicate));
  });
}

test('a resend whose original cannot be read in an outage is told to retry, and then gets the true answer', async (t) => {
  const { stream } = await behind(t, [(rival) => send(rival, [0]).then(() => send(rival, [2]))]);
  const down = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'down');
  const { mock } = t.mock.method(SegmentAccess.prototype, 'scan', () => {
    throw down;
  });
  await assert.rejects(send(stream, [0, 1]), CONFLICT);
  await assert.rejects(send(stream, [1]), coded(down.code, 'cannot be confirmed'));
  mock.restore();
  assert.equal((await send(stream, [0]))[0]?.duplicate, true);
  await assert.rejects(send(stream, [1]), NOT_STORED);
});
