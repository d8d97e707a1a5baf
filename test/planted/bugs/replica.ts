/** Bugs of the rules that protect a replica's history. */
import { type PlantedBug, test } from '../bug.ts';

const TENURE = 'src/backup/replica/tenure.ts';
const RIVALS = 'replica/rivals';
const DEPLOYS = 'replica/deploys';
const deploys = 'a deploy loses no acknowledged change';
const breaks = 'a second writer or an older copy cannot corrupt the history of a replica';

export const REPLICA_BUGS: readonly PlantedBug[] = [
  {
    name: 'a failed attempt ends a claimTimeout',
    file: 'src/backup/replica/wait-rule.ts',
    source: `claimTimeout ?? (isDown ? 0 : PATIENCE)`,
    replacement: `isDown ? 0 : (claimTimeout ?? PATIENCE)`,
    breaks: deploys,
    caughtBy: test('replica/restarts', 'a claimTimeout outlasts failed attempts'),
  },
  {
    name: 'the edits of a writer without the option pass for upkeep',
    file: 'src/backup/replica/bystander.ts',
    source: `ledger.editGate = gate;`,
    replacement: `void ledger;`,
    breaks: deploys,
    caughtBy: test(DEPLOYS, 'is refused and left as it is with a change of its own'),
  },
  {
    name: 'an older copy may continue a replica',
    file: TENURE,
    source: `lineage.has(latest.point)`,
    replacement: `lineage.exists`,
    breaks,
    caughtBy: test(RIVALS, 'is closed to an older copy'),
  },
  {
    name: 'a WAL that has lost its tail may continue a replica',
    file: 'src/backup/replica/lost-blocks.ts',
    source: `blocks < marker.blocks || `,
    replacement: ``,
    breaks,
    caughtBy: test('replica/lost-blocks', 'a zeroed tail is refused'),
  },
  {
    name: 'a point is confirmed without a look at the terms',
    file: TENURE,
    source: `return this.check(place);`,
    replacement: `return readTerms(place);`,
    breaks,
    caughtBy: test(RIVALS, 'survives a point that arrives after the takeover'),
  },
  {
    name: 'an unconfirmed point releases objects',
    file: 'src/backup/replica/pruner.ts',
    source: `if (ancestors.has(facts.point)) for`,
    replacement: `for`,
    breaks,
    caughtBy: test(RIVALS, 'survives a point that arrives after the takeover'),
  },
  {
    name: 'the number of a failed point is used again',
    file: TENURE,
    source: `this.#isReady ? survey`,
    replacement: `this.#hasTerm ? survey`,
    breaks,
    caughtBy: test(RIVALS, 'needs no conditional write'),
  },
  {
    name: 'the WAL is written before the store has a term',
    file: 'src/store/writer/local-writer.ts',
    source: `this.lane.producer.holdBehind(gate);`,
    replacement: ``,
    breaks: deploys,
    caughtBy: test(DEPLOYS, 'acknowledges and stores no edit without the term, with a WAL'),
  },
  {
    name: 'a newcomer replaces a writer whose first point is on its way',
    file: TENURE,
    source: `key > predecessor &&`,
    replacement: `false &&`,
    breaks: deploys,
    caughtBy: test(DEPLOYS, 'yields to another whose first point'),
  },
  {
    name: 'a replica confirms points although its target has lost their objects',
    file: 'src/backup/replica/shipper.ts',
    source: `this.isUsable = lost.size === 0;`,
    replacement: ``,
    breaks: 'a point that is confirmed after a check of the target can be restored',
    caughtBy: test('replica/lost-objects', 'sends lost segments again'),
  },
  {
    name: 'a disk with unsent records is overwritten',
    file: 'src/backup/sent-marker.ts',
    source: ` && marker.blocks === blocks`,
    replacement: ``,
    breaks: deploys,
    caughtBy: test(DEPLOYS, 'is refused and left as it is'),
  },
];
