/** Bugs of the ring and of what its threads share: who may write where, and who sees what when. */
import { type PlantedBug, test } from '../bug.ts';

const PRODUCER = 'src/ring/producer.ts';
const WORDS = 'src/ring/lane-words.ts';

export const RING_BUGS: readonly PlantedBug[] = [
  {
    name: 'ring used again with the records of a closed store',
    file: PRODUCER,
    source: `this.words.touch(slotIndexOf(this.geometry, this.#slotSequence), this.#blockLimit - this.#base);`,
    replacement: ``,
    breaks: 'no byte of one store reaches the files of another',
    caughtBy: test('store/config/store-memory', 'is emptied for the next, whatever it held'),
  },
  {
    name: 'off by one at the wrap of the ring',
    file: PRODUCER,
    source: `if (this.isFull) return false;`,
    replacement: `if (this.#slotSequence - this.geometry.slots - 1 > this.#released) return false;`,
    breaks: 'a slot is overwritten only after its records are in segments',
    caughtBy: test(
      'ring/producer',
      'is full until the oldest slot generation is released, and loses nothing meanwhile',
    ),
  },
  {
    name: 'block published before its header',
    file: PRODUCER,
    source: `    if (payloadBytes > 0) writeBlockHeader(this.view, start, block, this.#hasHeaders);`,
    replacement: `    this.words.publishClosed(this.#blockSequence + 1);
    writeBlockHeader(this.view, start, block, this.#hasHeaders);`,
    breaks: 'the WAL worker sees a block only when all of it is there',
    caughtBy: test('ring/interleavings', 'agree on one block and the end'),
  },
  {
    name: 'block extended after the WAL worker has closed it',
    file: PRODUCER,
    source: `if (!this.words.resume(this.#blockSequence)) return false;`,
    replacement: `this.words.resume(this.#blockSequence);`,
    breaks: 'an append is acknowledged only when it is on disk',
    caughtBy: test('ring/interleavings', 'agree on a parked block that both want'),
  },
  {
    name: 'plain store where an atomic one is needed',
    file: WORDS,
    source: `  publishClosed(nextBlock: number): void {
    Atomics.store(this.#words, CLOSED_BLOCKS, closedWord(nextBlock, 0));`,
    replacement: `  publishClosed(nextBlock: number): void {
    this.#words[CLOSED_BLOCKS] = closedWord(nextBlock, 0);`,
    breaks: 'the WAL worker sees a block only when all of it is there',
    caughtBy: test('ring/interleavings', 'agree on a disk that fails at once'),
  },
  {
    name: 'producer not woken when more is durable',
    file: WORDS,
    source: `    Atomics.store(this.#words, DURABLE_BLOCKS, (nextBlock % TWO_POW_32) | 0);
    Atomics.notify(this.#words, DURABLE_BLOCKS);`,
    replacement: `    Atomics.store(this.#words, DURABLE_BLOCKS, (nextBlock % TWO_POW_32) | 0);`,
    breaks: 'an append is acknowledged as soon as it is durable',
    caughtBy: test('ring/lane-words', 'wake who waits for durability, and do not let anybody wait for what is durable'),
  },
  {
    name: 'end of another slot generation taken for this one',
    file: WORDS,
    source: `if (pages === 0 || ahead >= SLOT_GENERATIONS / 2) return NOT_ENDED;`,
    replacement: `if (pages === 0) return NOT_ENDED;`,
    breaks: 'the WAL worker writes each slot generation to its end, whoever is how far ahead',
    caughtBy: test('ring/lane-words', 'tell the end of a slot generation from the ends of older and younger ones'),
  },
];
