/** Bugs between the ring and the segments, and of what readers see on the way. */
import { type PlantedBug, test } from '../bug.ts';

const SCHEDULER = 'src/flush/scheduler.ts';

export const FLUSH_BUGS: readonly PlantedBug[] = [
  {
    name: 'short slot sealed behind a pending flush',
    file: 'src/append/seal-rule.ts',
    source: `if (lane.pendingFlushes === 0 || !lane.hasWal) {`,
    replacement: `if (lane.pendingFlushes >= 0) {`,
    breaks: 'an outage of the object store costs the WAL no room',
    caughtBy: test(
      'append/seal-rule',
      'under any load and budget, an outage finds one short slot at most, and nothing that is due is forgotten',
    ),
  },
  {
    name: 'slot released before its commit',
    file: SCHEDULER,
    source: `const answer = await this.#persist(committing);`,
    replacement: `const answer = undefined;
    this.#persist(committing).catch((error: unknown) => {
      this.#fail(error);
    });`,
    breaks: 'a crash at any step finds a record in the log or in a committed segment',
    caughtBy: test(
      'flush/scheduler',
      'slots are given free in the order of the log, each when its commit was answered',
    ),
  },
  {
    name: 'slot generations committed out of order',
    file: SCHEDULER,
    source: `void this.#commits.take(async () => {`,
    replacement: `void ((commit: () => Promise<void>) => {
      const early = written.then(commit, commit);
      return this.#commits.take(() => early);
    })(async () => {`,
    breaks: 'segments are committed in the order of the log',
    caughtBy: test(
      'flush/scheduler',
      'slots are given free in the order of the log, each when its commit was answered',
    ),
  },
  {
    name: 'tracking trailer dropped',
    file: 'src/flush/run-writer.ts',
    source: `await this.#chunker.write(delta, epoch);`,
    replacement: `await this.#chunker.write(NO_TRACKING, epoch);`,
    breaks: 'stored offsets and publishing ids survive the flush that frees their slot',
    caughtBy: test('flush/run-writer', 'tracking rides on the last records chunk of a run'),
  },
  {
    name: 'publishing ids not recovered from segments',
    file: 'src/tracking/tracking-loader.ts',
    source: `      state.apply(entries.entries);`,
    replacement: `      state.apply(entries.entries.filter((entry) => !('publishingId' in entry)));`,
    breaks: 'a publisher that sends again after a crash leaves each record once',
    caughtBy: test(
      'tracking/tracking-loader',
      'publishing ids come back from the snapshot, the deltas behind it and the WAL, the last one of each',
    ),
  },
  {
    name: 'publishing ids not recovered from the log',
    file: 'src/tracking/tracking-loader.ts',
    source: `  state.apply(unflushed);`,
    replacement: `  void unflushed;`,
    breaks: 'a publisher that sends again after a crash leaves each record once',
    caughtBy: test(
      'tracking/tracking-loader',
      'what the WAL says comes last, and consumers below the log start are kept',
    ),
  },
  {
    name: 'tracking truncated with the runs it lies in',
    file: 'src/offsets/wal/tracker.ts',
    source: `this.#unsnapshotted.wantSnapshot();\n    for (`,
    replacement: `for (`,
    breaks: 'a truncation leaves the offsets and publishing ids below it as they were',
    caughtBy: test(
      'offsets/tracking',
      'a truncation leaves the consumers and publishers below it as they were, after a flush',
    ),
  },
  {
    name: 'tracking truncated with the runs it lies in, by a recovery',
    file: 'src/store/open/open-writer.ts',
    source: `truncationSnapshots: await snapshotsOfTruncations(base, ring, recovered),`,
    replacement: `truncationSnapshots: new Map(),`,
    breaks: 'a truncation leaves the offsets and publishing ids below it as they were',
    caughtBy: test(
      'offsets/tracking',
      'a truncation leaves the consumers and publishers below it as they were, after a kill in front of its flush',
    ),
  },
  {
    name: 'duplicate not noticed by its publisher',
    file: 'src/publishers/publisher.ts',
    source: `if (id <= highest) return false;`,
    replacement: `if (id < highest) return false;`,
    breaks: 'an id at or below the last one is a duplicate, and appends nothing',
    caughtBy: test('publishers/publishers', 'an id at or below the last one is a duplicate, and appends nothing'),
  },
  {
    name: 'readers see records that are not durable',
    file: 'src/memtable/memtable.ts',
    source: `    const durable = index.countBefore(durableEnd);
    const frames: Uint8Array[] = [];`,
    replacement: `    const durable = index.countBefore(Infinity);
    void durableEnd;
    const frames: Uint8Array[] = [];`,
    breaks: 'readers never see a record that a crash could still take',
    caughtBy: test(
      'memtable/memtable',
      'answers as arrays of records would, while blocks become durable and slot generations are flushed',
    ),
  },
  {
    name: 'trim beyond the end of the stream',
    file: 'src/coordinator/commands/stream-commands.ts',
    source: `if (beforeOffset > stream.nextOffset) {`,
    replacement: `if (beforeOffset < 0) {`,
    breaks: 'what is not appended and durable yet is never trimmed',
    caughtBy: test('coordinator/embedded-coordinator', 'a trim beyond the high watermark is refused'),
  },
  {
    name: 'retention passes a truncation that waits for the ring',
    file: 'src/deletion/retention/trimming.ts',
    source: `this.#truncating.add(streamId)`,
    replacement: 'this.#truncating.has(streamId)',
    breaks: 'the flush can commit every acknowledged truncation',
    caughtBy: test('deletion/retention/trimming', 'a truncation that waits holds up only its own stream'),
  },
  {
    name: 'retention judged by a clock that went back',
    file: 'src/deletion/retention/retention.ts',
    source: `Math.min(await coordinator.coordinatorTime(), this.#clock.now())`,
    replacement: 'await coordinator.coordinatorTime()',
    breaks: 'no record goes before its time by the coordinator, whatever the clock of the machine does',
    caughtBy: test(
      'deletion/retention/trimming',
      'a clock that goes back by less than a minute makes no new record look old',
    ),
  },
  {
    name: 'group of records spread over two blocks',
    file: 'src/append/frame-appender.ts',
    source: `this.#producer.reserve(this.#feeds?.blockFor(stream, framed) ?? framed) >= 0;`,
    replacement: `framed > 0;`,
    breaks: 'a crash keeps all of a group that fits a block, or nothing of it',
    caughtBy: test('append/lane', 'begins in the next slot when the rest of this one has no room for all of it'),
  },
  {
    name: 'stream in two lanes at once',
    file: 'src/store/writer/local-writer.ts',
    source: `    this.producers.refuseHeld(streamId);`,
    replacement: '',
    breaks: 'the records of a stream are in one order, whichever thread appends them',
    caughtBy: test(
      'store/producers/producers',
      'a stream is in one lane at a time, and goes on in the next where it ended',
    ),
  },
  {
    name: 'slot generation left out of the segment that it waited for',
    file: 'src/flush/held-slot-generations.ts',
    source: `this.#held.splice(0)`,
    replacement: `this.#held.splice(0, 1)`,
    breaks: 'what a slot held is in a segment before the slot is used again',
    caughtBy: test('flush/held-slot-generations', 'slot generations of many streams go in pairs'),
  },
  {
    name: "flushes of the application's thread not added up",
    file: 'src/store/threads/pool.ts',
    source: `this.#flushedHere = flushedHere;`,
    replacement: '',
    breaks: 'the thread of the application flushes little, in all',
    caughtBy: test(
      'store/writer/last-flush',
      'what an opening flushes after a crash is little in all, or takes a worker',
    ),
  },
  {
    name: 'settings of a stream changed as this process knows them',
    file: 'src/stream/stream.ts',
    source: `=> configOf(changes, config)`,
    replacement: '=> configOf(changes, config === undefined ? config : this.config)',
    breaks: "processes that configure a stream at once keep each other's changes",
    caughtBy: test('store/shared', 'keeps what several processes configure of a stream at once'),
  },
];
