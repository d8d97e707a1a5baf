import assert from 'node:assert/strict';
import { test } from 'node:test';

import { nearestName } from '../../src/errors/spelling.ts';

test('the nearest name differs in case, in separators or by a slip', () => {
  const known = ['readOnly', 'maxAge', 'maxBytes', 'key', 'retention'];
  const meant = {
    readonly: 'readOnly',
    max_age: 'maxAge',
    'MAX-BYTES': 'maxBytes',
    kye: 'key',
    retnetoin: 'retention',
  };
  for (const [given, name] of Object.entries(meant)) assert.equal(nearestName(given, known), name);
  for (const given of ['ttl', 'partitions', '', 'key'.repeat(100_000)])
    assert.equal(nearestName(given, known), undefined);
});
