/**
 * Every error millrace can raise on purpose. Codes are stable: match on `code`, never on the message.
 * `kind` groups them by what they mean to the caller; `retryable` says whether the same call may succeed later
 * without any repair.
 */

/** What an error means to the caller. */
export type ErrorKind =
  /** The call is invalid: change its arguments. */
  | 'invalid'
  /** The named stream, object, store or backup does not exist. */
  | 'not-found'
  /** A resource limit was reached. */
  | 'limit'
  /** The store, stream or operation was closed, deleted or aborted. */
  | 'closed'
  /** Another writer holds the resource, or changed it concurrently. */
  | 'conflict'
  /** A disk, network or thread operation failed. */
  | 'failed'
  /** Stored data is corrupt, or cannot be used by this store or version. */
  | 'corrupt';

export const ERROR_CODES = {
  /** An option or argument is missing, of the wrong type or out of its range. */
  ERR_MILLRACE_INVALID_ARGUMENT: { kind: 'invalid', retryable: false },
  /** A stream name is empty, too long, or contains a forbidden character. */
  ERR_MILLRACE_INVALID_STREAM_NAME: { kind: 'invalid', retryable: false },
  /**
   * A consumer or publisher reference is empty, too long or contains control characters. The CLI and HTTP also use
   * this code for an unknown consumer.
   */
  ERR_MILLRACE_INVALID_REFERENCE: { kind: 'invalid', retryable: false },
  /** The offset lies beyond the end of the stream, or its record was removed by a trim or by retention. */
  ERR_MILLRACE_OFFSET_OUT_OF_RANGE: { kind: 'invalid', retryable: false },
  /** The operation writes, and the store was opened with `readOnly`. */
  ERR_MILLRACE_READ_ONLY: { kind: 'invalid', retryable: false },
  /** The store's mode or a backend does not support the operation. */
  ERR_MILLRACE_UNSUPPORTED: { kind: 'invalid', retryable: false },
  /** The server rejects an HTTP request's path, method, query, media type, host, origin, size or precondition. */
  ERR_MILLRACE_BAD_REQUEST: { kind: 'invalid', retryable: false },
  /** An HTTP request does not carry the server's token. */
  ERR_MILLRACE_UNAUTHORIZED: { kind: 'invalid', retryable: false },
  /** The stream or feed does not exist, or was deleted. */
  ERR_MILLRACE_STREAM_NOT_FOUND: { kind: 'not-found', retryable: false },
  /** An object that the coordinator lists is missing from the object store. */
  ERR_MILLRACE_OBJECT_NOT_FOUND: { kind: 'not-found', retryable: false },
  /** There is no store in the directory, and the call may not create one. */
  ERR_MILLRACE_STORE_NOT_FOUND: { kind: 'not-found', retryable: false },
  /** The target holds no complete backup, or none with that number or up to that time. */
  ERR_MILLRACE_BACKUP_NOT_FOUND: { kind: 'not-found', retryable: false },
  /**
   * A record exceeds `maxRecordBytes`, its key exceeds 64 KiB, or its headers exceed one of their limits: 1,024
   * headers, 64 KiB in total, and 255 bytes per name.
   */
  ERR_MILLRACE_RECORD_TOO_LARGE: { kind: 'limit', retryable: false },
  /** A batch, or a conditional `appendMany`, does not fit into one slot of the ring. Nothing was stored. */
  ERR_MILLRACE_BATCH_TOO_LARGE: { kind: 'limit', retryable: false },
  /** The ring is full and `maxQueuedBytes` of appends already wait for room. Nothing was stored, so retry later. */
  ERR_MILLRACE_QUEUE_FULL: { kind: 'limit', retryable: true },
  /** A stream has reached its maximum number of consumers. */
  ERR_MILLRACE_TOO_MANY_REFERENCES: { kind: 'limit', retryable: false },
  /**
   * The heap has no room for more streams or open handles. Delete streams or drop handles, or raise Node's
   * `--max-old-space-size`. The code also reports too many feeds, in a store or for one stream, and lines that would
   * create more streams than `maxNewStreams`.
   */
  ERR_MILLRACE_TOO_MANY_STREAMS: { kind: 'limit', retryable: false },
  /** The HTTP server already has `maxFollowers` open follow requests. */
  ERR_MILLRACE_TOO_MANY_REQUESTS: { kind: 'limit', retryable: true },
  /** A store has reached its maximum number of producer threads. */
  ERR_MILLRACE_TOO_MANY_PRODUCERS: { kind: 'limit', retryable: true },
  /**
   * Memory or a thread cannot be allocated, usually under an address-space limit (`ulimit -v`). Raise the limit, or
   * start Node with `--disable-wasm-trap-handler`. If `details.reason` is `thread limit`, the system has refused a
   * thread: raise `ulimit -u` or the container's pids limit. Acknowledged records are kept.
   */
  ERR_MILLRACE_OUT_OF_MEMORY: { kind: 'limit', retryable: false },
  /** The store, or the producer, was closed. */
  ERR_MILLRACE_CLOSED: { kind: 'closed', retryable: false },
  /** The caller's `AbortSignal` ended the operation. */
  ERR_MILLRACE_ABORTED: { kind: 'closed', retryable: false },
  /**
   * Another process, or another `open` in this one, has the store open for writing, or still writes to its replica.
   * From `consume`: the consumer is already running.
   */
  ERR_MILLRACE_LOCKED: { kind: 'conflict', retryable: true },
  /**
   * The store cannot prove that it owns its object location, for example because it is a copy. It deletes only objects
   * that it wrote itself until it is opened with `takeOver`. From a new store: its location holds another store's
   * segments. From a replica: another copy has its target, or the WAL has lost records that the replica holds.
   */
  ERR_MILLRACE_NOT_OWNER: { kind: 'conflict', retryable: false },
  /** A change conflicts with a concurrent one. Over HTTP, also: a running consumer owns the offset. */
  ERR_MILLRACE_CONFLICT: { kind: 'conflict', retryable: true },
  /** The stream's next offset is not the `expectedOffset`, so nothing was stored. `details.actual` has that offset. */
  ERR_MILLRACE_OFFSET_CONFLICT: { kind: 'conflict', retryable: false },
  /** An object with this key already exists in the object store: keys must not be reused. */
  ERR_MILLRACE_OBJECT_EXISTS: { kind: 'conflict', retryable: false },
  /** A producer in another thread holds the stream, and only one thread at a time can append to a stream. */
  ERR_MILLRACE_STREAM_HELD: { kind: 'conflict', retryable: true },
  /** Records that a reader has already returned were truncated. */
  ERR_MILLRACE_STREAM_TRUNCATED: { kind: 'conflict', retryable: false },
  /**
   * A compaction job's lease on its input objects expired before the job committed its result. From `consume`: another
   * process has taken the consumer over, or it was deleted.
   */
  ERR_MILLRACE_LEASE_LOST: { kind: 'conflict', retryable: true },
  /** A write or sync failed. Appends are rejected until the store is reopened; reads continue. */
  ERR_MILLRACE_WRITE_FAILED: { kind: 'failed', retryable: false },
  /**
   * The disk or its quota is full. If an append or a flush failed, appends are rejected until the store is reopened,
   * and reads continue. A merge or a backup that runs out of space does not stop the store.
   */
  ERR_MILLRACE_DISK_FULL: { kind: 'failed', retryable: false },
  /** A read from disk or object store failed. */
  ERR_MILLRACE_READ_FAILED: { kind: 'failed', retryable: true },
  /** The directory cannot be used: not a directory, no permission, or not a millrace store. */
  ERR_MILLRACE_DIRECTORY_UNUSABLE: { kind: 'failed', retryable: false },
  /** A worker thread ended unexpectedly. */
  ERR_MILLRACE_WORKER_DIED: { kind: 'failed', retryable: false },
  /**
   * A remote service (object store, database, server) cannot be reached, or is overloaded. With `details.reason`
   * `'install'` or `'release'`: the files of millrace are missing, or were replaced under the running process.
   */
  ERR_MILLRACE_UNAVAILABLE: { kind: 'failed', retryable: true },
  /**
   * A remote service permanently rejects the request: wrong credentials, no permission, no such bucket or database.
   * If `details.reason` is `rolled back`, PostgreSQL has lost commits that this process has seen: reopen the store.
   */
  ERR_MILLRACE_REFUSED: { kind: 'failed', retryable: false },
  /** The write-ahead log (WAL) has a gap: a stream's records do not start where its previous ones ended. */
  ERR_MILLRACE_WAL_GAP: { kind: 'corrupt', retryable: false },
  /** The acknowledged part of a WAL file is corrupt. */
  ERR_MILLRACE_WAL_CORRUPT: { kind: 'corrupt', retryable: false },
  /** A segment or object is corrupt. */
  ERR_MILLRACE_SEGMENT_CORRUPT: { kind: 'corrupt', retryable: false },
  /** The manifest log or its snapshot is corrupt. */
  ERR_MILLRACE_MANIFEST_CORRUPT: { kind: 'corrupt', retryable: false },
  /**
   * A file belongs to another store. If `details.reason` is `replaced`, the directory of a read-only store was restored
   * or replaced: reopen the store.
   */
  ERR_MILLRACE_FOREIGN_FILE: { kind: 'corrupt', retryable: false },
  /** A file was written by a newer version of millrace. */
  ERR_MILLRACE_FORMAT_TOO_NEW: { kind: 'corrupt', retryable: false },
} as const;

/** A stable error code. */
export type ErrorCode = keyof typeof ERROR_CODES;
