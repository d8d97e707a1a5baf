/** Bugs of who may delete at an object location that copies of a store share. */
import { type PlantedBug, test } from '../bug.ts';

const GUARD = 'src/store/ownership/owner-guard.ts';
const OBJECTS = 'src/store/ownership/guarded-objects.ts';
const OWN = 'src/store/ownership/own-objects.ts';
const OWNERSHIP = 'src/store/ownership/ownership.ts';
const NON_OWNER = 'store/ownership/non-owner';
const OWNER = 'store/ownership/ownership';
const GUARDS = 'store/ownership/guards';
const UNHARMED = 'a copy never deletes an object that its original needs';

export const OWNERSHIP_BUGS: readonly PlantedBug[] = [
  {
    name: 'first opener of an unclaimed store taken for its owner',
    file: OWNERSHIP,
    source: `this.#isFounder = wasBlank || isMoved;`,
    replacement: `this.#isFounder = true;`,
    breaks: UNHARMED,
    caughtBy: test(NON_OWNER, 'a copy that compacts as it closes claims nothing'),
  },
  {
    name: 'copy taken for the directory that moved its segments',
    file: 'src/store/ownership/moved-segments.ts',
    source: `writtenAt !== undefined && writtenAt <= committedAt ? { key, writtenAt } : undefined`,
    replacement: `{ key, writtenAt: Math.min(0, writtenAt ?? committedAt) }`,
    breaks: UNHARMED,
    caughtBy: test('store/ownership/moves', 'if the old folder is still there'),
  },
  {
    name: 'copy at another path taken for the restored directory',
    file: 'src/store/ownership/claim-rules.ts',
    source: `location.beside === here.beside && `,
    replacement: ``,
    breaks: UNHARMED,
    caughtBy: test('store/ownership/moves', 'are owned by that directory'),
  },
  {
    name: "original's later objects taken for the copy's own",
    file: GUARD,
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
  {
    name: 'ownership checked only at open',
    file: GUARD,
    source: `standing = await this.#check();`,
    replacement: `standing = this.#atOpen;`,
    breaks: UNHARMED,
    caughtBy: test(OWNER, 'stops a former owner that still runs'),
  },
  {
    name: 'ownership assumed of a silent location',
    file: GUARD,
    source: `if (this.#atOpen === undefined) throw unanswered();`,
    replacement: ``,
    breaks: UNHARMED,
    caughtBy: test(GUARDS, 'an opening that cannot find out'),
  },
  {
    name: 'ownership not claimed for a linked objects/',
    file: GUARD,
    source: `if (kind !== 'directory') return kind !== 'other';`,
    replacement: `if (kind !== 'directory') return true;`,
    breaks: UNHARMED,
    caughtBy: test(OWNER, 'as a link, where an upload'),
  },
  {
    name: 'ownership not claimed again after an outage',
    file: GUARD,
    source: `this.#claiming = undefined;\n        throw error;`,
    replacement: `throw error;`,
    breaks: 'a store goes on when an outage ends',
    caughtBy: test(GUARDS, 'a claim that an outage has failed'),
  },
  {
    name: 'ownership not claimed again before a deletion',
    file: GUARD,
    source: `fence?.check();\n    this.#claiming = undefined;`,
    replacement: `fence?.check();`,
    breaks: 'an owner deletes only under a claim, where the location takes one',
    caughtBy: test(OWNER, 'that failed at open is made up for'),
  },
  {
    name: 'ownership not claimed before a rewrite',
    file: 'src/store/ownership/guarded-pool.ts',
    source: `if (guard !== undefined) await guard.beforeJob();`,
    replacement: ``,
    breaks: 'a snapshot falls behind as soon as its original writes',
    caughtBy: test(GUARDS, 'a rewrite is fenced'),
  },
  {
    name: 'non-owner keeps no note of what it wrote',
    file: GUARD,
    source: `if (note === undefined) return reservation;`,
    replacement: `if (note === undefined || this.#directory !== undefined) return reservation;`,
    breaks: 'a non-owner deletes what it has written itself',
    caughtBy: test(NON_OWNER, 'is still its own'),
  },
  {
    name: 'non-owner sweeps uploads by their age',
    file: OBJECTS,
    source: `if (isAbandoned === undefined) throw doubt;`,
    replacement: `if (isAbandoned === undefined) return this.#removeUnfinished(...which);`,
    breaks: UNHARMED,
    caughtBy: test(OWNER, 'stops a former owner that still runs'),
  },
  {
    name: "non-owner sweeps its original's uploads",
    file: OBJECTS,
    source: `(await isOwn(key)) && isAbandoned(key)`,
    replacement: `isAbandoned(key)`,
    breaks: UNHARMED,
    caughtBy: test(GUARDS, 'sweeps only its own'),
  },
];
