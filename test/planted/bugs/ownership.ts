/** Bugs of who may delete at an object location that copies of a store share. */
import { type PlantedBug, test } from '../bug.ts';

const OWN = 'src/store/ownership/own-objects.ts';
const OWNERSHIP = 'src/store/ownership/ownership.ts';
const NON_OWNER = 'store/ownership/non-owner';
const UNHARMED = 'a copy never deletes an object that its original needs';

export const OWNERSHIP_BUGS: readonly PlantedBug[] = [
  {
    name: 'first opener of an unclaimed store taken for its owner',
    file: OWNERSHIP,
    source: `this.#isFounder = wasBlank;`,
    replacement: `this.#isFounder = true;`,
    breaks: UNHARMED,
    caughtBy: test(NON_OWNER, 'a copy that compacts as it closes claims nothing'),
  },
  {
    name: "original's later objects taken for the copy's own",
    file: 'src/store/ownership/owner-guard.ts',
    source: `classes[index] !== 'unknown' && this.#own.has(key)`,
    replacement: `classes[index] !== undefined && this.#own.has(key)`,
    breaks: UNHARMED,
    caughtBy: test(NON_OWNER, 'with a WAL, with claims, beside the running original'),
  },
  {
    name: 'note believed after a takeover',
    file: OWNERSHIP,
    source: `JSON.stringify([directory, owner, claims.at(-1)?.key])`,
    replacement: `JSON.stringify([directory, owner])`,
    breaks: UNHARMED,
    caughtBy: test(NON_OWNER, 'stays once a copy has taken over'),
  },
  {
    name: 'note believed for metadata that was overwritten',
    file: OWN,
    source: `if (found !== 'unknown') this.#firstNumber`,
    replacement: `if (found !== undefined) this.#firstNumber`,
    breaks: UNHARMED,
    caughtBy: test(NON_OWNER, "is not taken for the original's, when the copy is refreshed in place"),
  },
];
