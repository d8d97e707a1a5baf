/** Bugs of deduplication after a refusal: which ids are held back, which wait, and which count as duplicates. */
import { type PlantedBug, test } from '../bug.ts';

const REFUSED = 'src/publishers/refused-ids.ts';
const EARLY = 'src/publishers/early-retries.ts';
const ORDER = 'src/products/server/publisher-order.ts';
const NO_FALSE_DUPLICATE = 'a record that was never stored is not answered as a duplicate';
const HELD_BACK = 'a higher id does not pass a refused one while its retry may still come';
const PROGRESS = 'a publisher is not held back for ever';

export const PUBLISHER_BUGS: readonly PlantedBug[] = [
  {
    name: 'first id of a run stored by two processes',
    file: 'src/coordinator/commands/last-ids.ts',
    source: `?? -1) < firstId;`,
    replacement: `?? -1) <= firstId;`,
    breaks: 'a record that is resent through another process is stored once',
    caughtBy: test('kafka/produce/idempotence', 'judges a batch by what another listener has stored'),
  },
  {
    name: 'later object passes the ids of a conflict',
    file: 'src/store/writer/slot-generation-commit.ts',
    source: `{ ...pendingId, ...REFUTED }`,
    replacement: `pendingId`,
    breaks: HELD_BACK,
    caughtBy: test('publishers/originals', 'later objects do not pass the ids of a conflict'),
  },
  {
    name: 'batch overtakes a run that is flushed again',
    file: 'src/flush/local-batches.ts',
    source: `keepsOrder: true`,
    replacement: `keepsOrder: false`,
    breaks: 'the records of a process keep their order',
    caughtBy: test('publishers/rival-publishers', 'racing resends are stored once'),
  },
  {
    name: 'Kafka batch that an unknown producer skipped counts as stored',
    file: 'src/products/kafka/produce/idempotent-producers.ts',
    source: `if (lastId < last && beganMidway(last)) return false;`,
    replacement: ``,
    breaks: NO_FALSE_DUPLICATE,
    caughtBy: test('kafka/produce/idempotence', 'never calls what it skipped stored'),
  },
  {
    name: 'refused id passed by the end of a batch',
    file: REFUSED,
    source: `missing > (ids.at(-1) ?? last)) return undefined;`,
    replacement: `missing > (ids[0] ?? last)) return undefined;`,
    breaks: HELD_BACK,
    caughtBy: test('publishers/refused-ids', 'must leave out no refused one below its highest'),
  },
  {
    name: 'refused id given up during a long backoff',
    file: REFUSED,
    source: `??= isResent ? now : this.state.answeredAt;`,
    replacement: `??= this.state.answeredAt;`,
    breaks: HELD_BACK,
    caughtBy: test('publishers/refused-ids', 'a retry after a long backoff does not pass the lower ids'),
  },
  {
    name: 'refused id not handed to the next thread',
    file: REFUSED,
    source: `    const state = structuredClone(this.state);
    this.dropAll();`,
    replacement: `    this.dropAll();
    const state = structuredClone(this.state);`,
    breaks: HELD_BACK,
    caughtBy: test('publishers/publisher-retries', 'refused ids go to a producer with their stream'),
  },
  {
    name: 'refused id at the end of a gap called a duplicate',
    file: REFUSED,
    source: `([, to]) => to < publishingId)`,
    replacement: `([, to]) => to <= publishingId)`,
    breaks: NO_FALSE_DUPLICATE,
    caughtBy: test('publishers/refused-ids', 'a sender that sheds load is held back once'),
  },
  {
    name: 'refused id forgotten after an invalid batch',
    file: REFUSED,
    source: `      this.#giveUp(ids);
`,
    replacement: '',
    breaks: NO_FALSE_DUPLICATE,
    caughtBy: test('publishers/publisher-retries', 'an invalid batch holds nothing back'),
  },
  {
    name: 'refused id forgotten when its gap is truncated',
    file: REFUSED,
    source: `=> to <= last))) this.drop(gap);`,
    replacement: `=> to <= last))) void gap;`,
    breaks: NO_FALSE_DUPLICATE,
    caughtBy: test('publishers/refused-ids', 'a gap that is filled after a truncation holds duplicates again'),
  },
  {
    name: 'refused id called a duplicate after a producer',
    file: REFUSED,
    source: `countUpTo(awaited, to) > countUpTo(awaited, from - 1))`,
    replacement: `countUpTo(awaited, to) > countUpTo(awaited, from))`,
    breaks: NO_FALSE_DUPLICATE,
    caughtBy: test('publishers/refused-ids', 'a gap that another thread left is remembered if it holds a refused id'),
  },
  {
    name: 'refused id awaited anew at every higher id',
    file: REFUSED,
    source: `    this.#await(ids);
    return new MillraceError(`,
    replacement: `    this.#await(ids);
    this.answered(Infinity);
    return new MillraceError(`,
    breaks: PROGRESS,
    caughtBy: test('publishers/refused-ids', 'ids that are held back are awaited too, and do not prolong the wait'),
  },
  {
    name: 'refused id not awaited when it was held back',
    file: REFUSED,
    source: `    this.#await(ids);
    return new MillraceError(`,
    replacement: `    return new MillraceError(`,
    breaks: NO_FALSE_DUPLICATE,
    caughtBy: test('publishers/refused-ids', 'ids that are held back are awaited too, and do not prolong the wait'),
  },
  {
    name: 'early retries resumed in order of arrival',
    file: EARLY,
    source: `this.#retries.splice(at, 0, retry);`,
    replacement: `this.#retries.unshift(retry);`,
    breaks: 'retries in any order are appended in id order',
    caughtBy: test('publishers/publisher-retries', 'retries in any order are appended in id order'),
  },
  {
    name: 'early retries never let go',
    file: EARLY,
    source: `if (!isOverdue && next.isEarly()) break;`,
    replacement: `if (next.isEarly()) break;`,
    breaks: PROGRESS,
    caughtBy: test('publishers/early-retries', 'retries that wait in vain are let go'),
  },
  {
    name: 'early retries keep their bytes after leaving',
    file: EARLY,
    source: `this.#bytes -= next.bytes;`,
    replacement: '',
    breaks: 'retries may wait for as long as those that wait fit in 64 MiB',
    caughtBy: test('publishers/early-retries', 'waiting retries are bounded in bytes'),
  },
  {
    name: 'early retries not polled a second time',
    file: EARLY,
    source: `    this.#isPolling = false;`,
    replacement: '',
    breaks: PROGRESS,
    caughtBy: test('publishers/early-retries', 'a retry that comes after all others have left is let go too'),
  },
  {
    name: 'publisher order ignores a body still arriving',
    file: ORDER,
    source: `hasReached(firstId - 1)`,
    replacement: `hasReached(firstId - 2)`,
    breaks: 'a request does not pass the ids of an earlier one',
    caughtBy: test('server/publisher-order', 'a request does not pass ids whose body is still arriving'),
  },
  {
    name: 'publisher order forgets a replaced request',
    file: ORDER,
    source: `publisher.dropped([other.firstId, other.lastId]);`,
    replacement: '',
    breaks: NO_FALSE_DUPLICATE,
    caughtBy: test('server/publisher-order', 'the rest of a stalled request is not called a duplicate'),
  },
  {
    name: 'publisher order forgets a broken request',
    file: ORDER,
    source: `else found.dropped([firstId, lastId]);`,
    replacement: '',
    breaks: NO_FALSE_DUPLICATE,
    caughtBy: test('server/publisher-order', 'the rest of a broken request is not called a duplicate'),
  },
  {
    name: 'publisher order forgets an early refusal',
    file: ORDER,
    source: `publisher.refused([firstId], error, systemClock.monotonic() - failedAt);`,
    replacement: '',
    breaks: HELD_BACK,
    caughtBy: test('server/publisher-order', 'a request refused before its stream was found holds higher ids back'),
  },
];
