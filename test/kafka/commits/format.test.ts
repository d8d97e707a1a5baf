import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decode, encode } from '../../../src/products/kafka/commits/format.ts';

const KEY = { partition: 2, head: 1, group: 'g"é' };
const COMMIT = { ...KEY, topic: 't', offset: '9223372036854775807', leaderEpoch: 0, metadata: '\n', time: 5 };

/** Users have these on their disks: never change one. */
const GOLDEN: [Parameters<typeof encode>[0], string][] = [
  [
    { ...COMMIT, type: 'commit', retention: null, streamId: 3, mirror: 9, shared: false },
    '{"kafkaCommits":1,"type":"commit","group":"g\\"é","head":1,"partition":2,"topic":"t",' +
      '"offset":"9223372036854775807","leaderEpoch":0,"metadata":"\\n","time":5,"retention":null,' +
      '"streamId":3,"mirror":9,"shared":false}',
  ],
  [{ ...KEY, type: 'delete' }, '{"kafkaCommits":1,"type":"delete","group":"g\\"é","head":1,"partition":2}'],
  [
    { type: 'group', group: '', protocolType: 'consumer', emptySince: 7, members: 2, sessionTimeout: 9 },
    '{"kafkaCommits":1,"type":"group","group":"","protocolType":"consumer",' +
      '"emptySince":7,"members":2,"sessionTimeout":9}',
  ],
  [
    { type: 'checkpoint', streamId: 4, epoch: 0, from: 8 },
    '{"kafkaCommits":1,"type":"checkpoint","streamId":4,"epoch":0,"from":8}',
  ],
];

test('version 1 of the commit records is written and read as pinned', () => {
  for (const [stored, text] of GOLDEN) {
    assert.equal(encode(stored), text);
    assert.deepEqual(decode(text), { kafkaCommits: 1, ...stored });
  }
});

test('a foreign record differs from a malformed or newer one', () => {
  assert.equal(decode('{"type":"commit"}'), undefined);
  assert.throws(() => decode('{"kafkaCommits":2}'), /upgrade/);
  assert.throws(() => decode('{"kafkaCommits":1,"type":"toString"}'), /unknown type/);
  assert.throws(() => decode('{"kafkaCommits":1,"type":"delete","group":1}'), /invalid group/);
});
