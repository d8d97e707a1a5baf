import assert from 'node:assert/strict';
import { constants } from 'node:fs';
import { test } from 'node:test';
import { openFlagsOf, platformOf } from '../../src/base/platform.ts';

test('durability does not rest on open flags in a Deno that may drop them', () => {
  const flagIn = (deno?: string): number | undefined => platformOf('linux', openFlagsOf(deno)).dataSyncFlag;
  for (const deno of ['1.46.3', '2.3.7', '2.8.0']) assert.equal(flagIn(deno), undefined);
  for (const deno of [undefined, '2.9.0', '2.10.1', '3.0.0']) assert.equal(flagIn(deno), constants.O_DSYNC);
});
