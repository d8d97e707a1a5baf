/** What errors advise a program to do, in the words of the command line. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forShell } from '../../src/products/cli/shell-words.ts';
import { checkVersion } from '../../src/backends/postgres/schema-version.ts';
import { ADVICE } from '../../src/errors/advice.ts';

test('each advice is replaced, and no replacement spoils another', () => {
  const all = Object.values(ADVICE);
  for (const advice of all) {
    assert.ok(!forShell(advice).includes(advice), advice);
    assert.deepEqual(
      all.filter((other) => other.includes(advice)),
      [advice],
    );
  }
});

test('an old schema is not blamed on an option that commands lack', () => {
  assert.throws(
    () => checkVersion({ version: 3 }, 'events'),
    ({ message }: Error) => forShell(message).includes('"millrace compact"'),
  );
});
