/** Receives the bytes of a segment. The writer that an object store's `create` returns implements this interface. */
export interface SegmentSink {
  /**
   * Whether the sink copies the bytes into its own memory, so that large, aligned writes gain nothing. Default false.
   */
  readonly copies?: boolean;
  /** Takes the next bytes, which may be reused once the promise resolves. After a rejection only `abort` is called. */
  write(bytes: Uint8Array): Promise<void>;
  /** Makes the object durable, whole, in one step, and returns its size. */
  commit(): Promise<number>;
  /** Discards the unfinished object. Never rejects. */
  abort(): Promise<void>;
}
