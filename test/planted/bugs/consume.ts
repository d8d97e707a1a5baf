/** Bugs of `millrace/consume`. */
import { type PlantedBug, test } from '../bug.ts';

const STATES = 'src/offsets/consume/consumer-states.ts';
const POSTGRES = 'consume/system/postgres';
const MODEL = test('consume/model', 'of a local store');

export const CONSUME_BUGS: readonly PlantedBug[] = [
  {
    name: 'consume writes dead letters outside its batch',
    file: 'src/products/consume/journal.ts',
    source: 'if (dead !== undefined) batch.append(dead, step.letters);',
    replacement: 'if (dead !== undefined) await dead.appendMany(step.letters);',
    breaks: 'a record has at most one dead letter',
    caughtBy: test('consume/crashes', 'a power cut at any write'),
  },
  {
    name: 'consume stores the offset before the last entry',
    file: 'src/products/consume/backlog.ts',
    source: 'this.#copier.pass(passed, copied);',
    replacement:
      'Object.assign(journal.summary, plan.progress); void journal.flush(); this.#copier.pass(passed, copied);',
    breaks: 'every record is handled or becomes a dead letter',
    caughtBy: test('consume/crashes', 'a power cut at any write'),
  },
  {
    name: 'consume trusts its spans after a truncation',
    file: 'src/products/consume/moves.ts',
    source: 'finished.epoch === consumer.epoch',
    replacement: 'finished.epoch <= consumer.epoch',
    breaks: 'every record is handled or becomes a dead letter',
    caughtBy: test('consume/copying', 'were truncated'),
  },
  {
    name: 'consume keeps a moved offset in place of -1',
    file: 'src/products/consume/moves.ts',
    source: 'await consumer.source.removeOffset(consumer.settings.reference);',
    replacement: '',
    breaks: 'every record is handled or becomes a dead letter',
    caughtBy: test('consume/moves', 'runs the first record'),
  },
  {
    name: 'a batch stores an offset before its flag',
    file: 'src/store/batch.ts',
    source: '.finally(order.block(source))',
    replacement: '',
    breaks: 'the records after a stored offset run again',
    caughtBy: test('consume/moves', 'only once the flag is durable'),
  },
  {
    name: 'closing drops an append together with an abandoned save',
    file: 'src/store/writer/diskless-writer.ts',
    source: ' || this.#durability.hasAppends',
    replacement: '',
    breaks: 'closing waits for pending appends',
    caughtBy: test('consume/instances', 'closing waits for an append'),
  },
  {
    name: 'consume does not save delays',
    file: 'src/products/consume/journal.ts',
    source: 'JSON.stringify({ trees, attempts, due, isRunning, crashes })',
    replacement: 'JSON.stringify({ trees, attempts, due: due && 0, isRunning, crashes })',
    breaks: 'attempts and delays survive a restart',
    caughtBy: MODEL,
  },
  {
    name: 'a handler moves the offset of its consumer',
    file: 'src/offsets/consume/offset-guards.ts',
    source: 'return this.#find(streamId, reference, offset).length > 0;',
    replacement: 'return false;',
    breaks: 'every record is handled or becomes a dead letter',
    caughtBy: MODEL,
  },
  {
    name: 'consume frees a key at its timeout',
    file: 'src/products/consume/dispatcher.ts',
    source: 'const earlier = overdue.get(queue.id);',
    replacement: "const earlier = overdue.get('');",
    breaks: 'the records of a key run one at a time',
    caughtBy: MODEL,
  },
  {
    name: 'consume runs suspects beside other records',
    file: 'src/products/consume/dispatcher.ts',
    source: 'isSuspect(queue) && queue.due !== DUE.afterCrash',
    replacement: 'isSuspect(queue) && queue.due === DUE.afterCrash',
    breaks: 'only the record that ends the process gets the blame',
    caughtBy: test('consume/crashes', 'local: a record that ends the process'),
  },
  {
    name: 'consume keeps copies under a deadline after a crash',
    file: STATES,
    source: 'if (erase !== undefined) await host.edit(() => erase().catch(failed));',
    replacement: '',
    breaks: 'waiting records obey the deletion deadline',
    caughtBy: test('consume/source-changes', 'copies that a crash has left'),
  },
  {
    name: 'a standby takes a term in the replica to repair a consumer',
    file: 'src/deletion/deletion.ts',
    source: 'replica?.isStandby !== true',
    replacement: 'true',
    breaks: 'a standby can end without affecting the writer',
    caughtBy: test('replica/deploys', 'repairs the streams of consumers'),
  },
  {
    name: 'consume erases copies only after the deadline is set',
    file: STATES,
    source: 'this.areKnown || this.#parts.shared',
    replacement: 'this.areKnown',
    breaks: 'waiting records obey the deletion deadline',
    caughtBy: test(POSTGRES, 'erases the copies before it sets a deadline'),
    needs: 'postgres',
  },
  {
    name: 'closing overtakes a new deadline',
    file: 'src/store/store.ts',
    source: 'if (this.#parts.shared && shortening.size > 0) await Promise.all(shortening.values());',
    replacement: '',
    breaks: 'a call that has begun before closing takes effect',
    caughtBy: test(POSTGRES, 'closing does not overtake a new deadline'),
    needs: 'postgres',
  },
];
