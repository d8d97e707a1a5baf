/**
 * The rules of recovery, as two tables. In each, the first row whose condition holds decides. Errors and reports carry
 * the row's label, and `docs/internals/recovery-rules.md` explains each label to users.
 */

/** What is known about a slot file before its blocks are read. */
export interface FileFacts {
  readonly present: boolean;
  /** Whether the store's creation was complete, so that every slot file once existed whole. */
  readonly storeCreated: boolean;
  /** The header page is readable and its checksum holds. */
  readonly headerValid: boolean;
  readonly versionKnown: boolean;
  readonly sameStore: boolean;
  /** The header's lane, slot index and geometry are the expected ones, and the file's length fits the header. */
  readonly placed: boolean;
}

export type FileDecision = 'use' | 'create' | 'corrupt' | 'too-new' | 'foreign';

export interface FileRow {
  readonly label: string;
  readonly when: (facts: FileFacts) => boolean;
  readonly then: FileDecision;
}

export const FILE_TABLE: readonly FileRow[] = [
  { label: 'F1', when: (f) => !f.present && !f.storeCreated, then: 'create' },
  { label: 'F2', when: (f) => !f.present, then: 'corrupt' },
  { label: 'F3', when: (f) => !f.headerValid, then: 'corrupt' },
  { label: 'F4', when: (f) => !f.versionKnown, then: 'too-new' },
  { label: 'F5', when: (f) => !f.sameStore, then: 'foreign' },
  { label: 'F6', when: (f) => !f.placed, then: 'corrupt' },
  { label: 'F7', when: () => true, then: 'use' },
];

/** What is known about the position at which recovery expects the next block of the log, called the *due* block. */
export interface BlockFacts {
  /** The due block is here, and its checksum holds. */
  readonly valid: boolean;
  /** A valid block is here, but its block sequence is higher than the due one. */
  readonly laterHere: boolean;
  /**
   * This slot generation has a valid block further on, and there is proof that this position was durable: a block whose
   * write began after it, or the first block of a newer slot generation.
   */
  readonly durableBehind: boolean;
  /**
   * The next slot generation `continues` if it begins with the due block, and `skips` if it begins with a later one.
   * `none` means that it has no valid first block, or begins with an earlier one.
   */
  readonly younger: 'none' | 'continues' | 'skips';
}

export type BlockDecision = 'accept' | 'corrupt' | 'generation-ends' | 'log-ends';

export interface BlockRow {
  readonly label: string;
  readonly when: (facts: BlockFacts) => boolean;
  readonly then: BlockDecision;
}

/** Label of the row that ends an intact log. */
export const LOG_ENDS = 'B6';

export const BLOCK_TABLE: readonly BlockRow[] = [
  { label: 'B1', when: (b) => b.valid, then: 'accept' },
  { label: 'B2', when: (b) => b.laterHere, then: 'corrupt' },
  { label: 'B3', when: (b) => b.durableBehind, then: 'corrupt' },
  { label: 'B4', when: (b) => b.younger === 'continues', then: 'generation-ends' },
  { label: 'B5', when: (b) => b.younger === 'skips', then: 'corrupt' },
  { label: LOG_ENDS, when: () => true, then: 'log-ends' },
];

/** Returns the first row whose condition holds. Both tables end with a row that always holds. */
export function decide<F, R extends { readonly when: (facts: F) => boolean }>(table: readonly R[], facts: F): R {
  for (const row of table) {
    if (row.when(facts)) return row;
  }
  throw new Error('a decision table ends with a row that always holds');
}
