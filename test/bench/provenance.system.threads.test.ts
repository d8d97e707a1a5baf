import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { commandOf, millraceVersion } from '../../bench/provenance.ts';

suite('the provenance of a run', () => {
  test('has a command that a shell splits into the same words', () => {
    assert.equal(
      commandOf(['engine', '--only', 'a,b', '--dir', "it's here"]),
      "npm run bench -- engine --only a,b --dir 'it'\\''s here'",
    );
  });

  test('has the version where it is known', () => {
    assert.match(millraceVersion(), /^millrace \d+\.\d+\.\d+/);
    assert.match(millraceVersion(import.meta.dirname), /unknown version/);
  });
});
