import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeMarkers, encodeMarker, hashConsumer, isMarker, type Marker } from '../../src/record/offset-markers.ts';

test('each kind of marker has its stored reference, and is decoded from it', () => {
  const stored: [string, Marker][] = [
    ['\u0001@1700/2', { kind: 'date', offset: 7, time: 1700, epoch: 2 }],
    ['\u0001@x7:1700.5', { kind: 'expiry', offset: 7, time: 1700.5 }],
    [
      '\u0001@sungWv48Bz-pBQUDeXa4iI7:1700',
      { kind: 'start', offset: 7, time: 1700, consumerHash: hashConsumer('abc') },
    ],
  ];
  for (const [reference, marker] of stored) {
    assert.equal(encodeMarker(marker), reference);
    assert.deepEqual(decodeMarkers([[reference, 7]]), [{ ...marker, reference }]);
  }
});

test('consumers and eviction markers are not decoded', () => {
  const references = ['@x7:1700', '\u00013'];
  assert.deepEqual(references.map(isMarker), [false, true]);
  assert.deepEqual(decodeMarkers(references.map((reference) => [reference, 7])), []);
});
