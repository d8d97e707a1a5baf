/** Objects whose bytes the coordinator keeps, from their commit until their last run dies. Only PostgreSQL does. */

/** What the commit of an inline object carries besides the usual. */
export interface WithContent {
  readonly inline?: {
    readonly content: Uint8Array;
    /** An earlier inline commit that its writer will not repeat, and whose answer need not be kept. */
    readonly answeredKey: string | undefined;
  };
}

/** Of all inline objects. */
export interface InlineTotals {
  /** How many there are. */
  readonly objects: number;
  /** Their size, in which each counts at least a page. */
  readonly bytes: number;
  /** Their live runs. */
  readonly runs: number;
}
