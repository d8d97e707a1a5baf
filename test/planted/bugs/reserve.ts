/** Bugs of the disk space that a store keeps for itself. */
import { type PlantedBug, test } from '../bug.ts';

const RESERVE = 'src/store/space/reserve.ts';
const TESTS = 'store/space/reserve';
const WAY_OUT = 'a store on a full disk can be trimmed';

export const RESERVE_BUGS: readonly PlantedBug[] = [
  {
    name: 'reserve not taken back after a loan',
    file: RESERVE,
    source: `if (this.#borrowers === 0) this.#takeBack();`,
    replacement: ``,
    breaks: WAY_OUT,
    caughtBy: test(TESTS, 'lent only on a full disk'),
  },
  {
    name: 'reserve taken back while a borrower still writes',
    file: RESERVE,
    source: `if (this.#borrowers === 0) this.#takeBack();`,
    replacement: `this.#takeBack();`,
    breaks: WAY_OUT,
    caughtBy: test(TESTS, 'until its last borrower'),
  },
  {
    name: 'reserve lent anew to every borrower',
    file: RESERVE,
    source: `this.#lentBytes < MARGIN_BYTES + this.#borrowers * CHANGE_BYTES`,
    replacement: `this.#lentBytes >= 0`,
    breaks: WAY_OUT,
    caughtBy: test(TESTS, 'lent only on a full disk'),
  },
  {
    name: "reserve's loan taken for free room",
    file: RESERVE,
    source: `if (this.#borrowers > 0) return true;`,
    replacement: ``,
    breaks: WAY_OUT,
    caughtBy: test(TESTS, 'until its last borrower'),
  },
  {
    name: 'reserve blind to a quota',
    file: RESERVE,
    source: `#isSuspect = true;`,
    replacement: `#isSuspect = false;`,
    breaks: WAY_OUT,
    caughtBy: test(TESTS, 'an exhausted quota'),
  },
  {
    name: "reserve's second half lent to a job",
    file: RESERVE,
    source: `if (this.bytes < lentBytes) return false;`,
    replacement: ``,
    breaks: WAY_OUT,
    caughtBy: test(TESTS, 'a job gets no loan'),
  },
  {
    name: 'reserve counted as lent after a failed job',
    file: RESERVE,
    source: `this.#job = undefined;`,
    replacement: ``,
    breaks: 'a full disk refuses a change before the manifest is written',
    caughtBy: test(TESTS, 'a job that fails'),
  },
  {
    name: 'reserve left empty by a crash taken for whole',
    file: 'src/store/directory/reserve-file.ts',
    source: `if (size !== undefined && size >= RESERVE_BYTES) return;`,
    replacement: `if (size !== undefined) return;`,
    breaks: WAY_OUT,
    caughtBy: test(TESTS, 'a crash left empty'),
  },
];
