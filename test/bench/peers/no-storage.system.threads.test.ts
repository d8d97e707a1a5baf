import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answerByTurn } from '../../../bench/peers/http/measure.ts';

test('the server without storage answers the requests of one turn together, after that turn', async () => {
  const handler = answerByTurn();
  for (let turn = 0; turn < 2; turn += 1) {
    const events: string[] = [];
    setImmediate(() => events.push('turn'));
    await Promise.all(['a', 'b'].map((name) => handler().then(() => events.push(name))));
    assert.deepEqual(events, ['turn', 'a', 'b']);
  }
});
