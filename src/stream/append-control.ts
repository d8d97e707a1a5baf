/** What every appending call takes. */
export interface AppendControl {
  /**
   * Ends the waiting with `ERR_MILLRACE_ABORTED`, and withdraws a call that still waits for room in the ring. Records
   * that have entered it may become durable all the same: read the stream, or append through a publisher, to know.
   */
  readonly signal?: AbortSignal;
}
