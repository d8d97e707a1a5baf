/** Bugs of the rules that protect a replica's history. */
import { type PlantedBug, test } from '../bug.ts';

const TENURE = 'src/store/replica/tenure.ts';
const RIVALS = 'replica/rivals';
const breaks = 'a second writer or an older copy cannot damage the history of a replica';

export const REPLICA_BUGS: readonly PlantedBug[] = [
  {
    name: 'an older copy may continue a replica',
    file: TENURE,
    source: `lineage.has(survey.latest.point)`,
    replacement: `lineage.exists`,
    breaks,
    caughtBy: test(RIVALS, 'is closed to an older copy'),
  },
  {
    name: 'a point is confirmed without a look at the terms',
    file: TENURE,
    source: `return this.check(place);`,
    replacement: `return [];`,
    breaks,
    caughtBy: test(RIVALS, 'survives a point that arrives after the takeover'),
  },
  {
    name: 'an unconfirmed point releases objects',
    file: 'src/store/replica/pruner.ts',
    source: `if (ancestors.has(facts.point)) for`,
    replacement: `for`,
    breaks,
    caughtBy: test(RIVALS, 'survives a point that arrives after the takeover'),
  },
  {
    name: 'the number of a failed point is used again',
    file: TENURE,
    source: `this.#isReady ? survey`,
    replacement: `this.#isClaimed ? survey`,
    breaks,
    caughtBy: test(RIVALS, 'needs no conditional write'),
  },
];
