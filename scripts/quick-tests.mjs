/** The files of `npm test`, which must stay within two minutes on two cores. Names are by folder below `test`. */
const NAMES = {
  append: `ack-queue block-closer blocked-threads caller-records commit-durability conditional-append flushable
    frame-appender interleaved lane many-streams packed-append record-group record-ranges refused-ids
    seal-rule sealing staged-records staging-arena text-records`,
  base: `abort-listeners background backoff bounded-wait detached event-loop fence garbage-limit journal loop-share
    lru number-pool package-version page-arena release-memory runtime semaphore side-by-side sliced-sort
    spare-memory stall-watch turns volume whole-file`,
  coordinator: `catalogue codec complete-coordinator date-room due-streams durable-log embedded-coordinator feeds
    following following-sync group-commit invariants manifest-page manifest-refusals metadata object-deadline
    pending-trims real-files run-structures run-times stream-index stream-limit`,
  flush: `held-fillings inline-flushes logged-pieces run-writer scheduler segment-message stream-frames`,
  golden: `consumers golden newer replica`,
  limits: `heap`,
  memtable: `followed memtable recent-frames stream-index`,
  read: `backward-cost batch-cache batch-cursor batch-iterator caught-up ended-followers followers info lost-objects
    point-reads prefetch ranges reading-from-time remote-reads run-counts segment-access short-reads truncations
    watcher`,
  record: `feed-page format-page frame-cut frame-filter headers hostile-frames key-encoder producer-expiry record-batch
    record-cursor record-input record-snapshot stream-metadata tombstone-date tracking-eviction tracking-format
    tracking-frames tracking-page tracking-state transient-publishers`,
  ring: `compressed-areas geometry lane-words log-positions producer threads`,
  segment: `damage describe format-page frame-chunker hostile merge paged-output round-trip writer`,
  stream: `append-options json-stream key-compaction name record-writable shared-end stream stream-options truncation`,
  tracking: `abandoned-calls consumers cut-tracking dropped-records early-retries last-publishing-id originals patience
    publisher-call-order publisher-claims publisher-handles publisher-retries reference returning-publishers
    shared-references stats tracker tracking tracking-loader tracking-totals`,
  wal: `clean-mark commit-time compressed-gaps compressed-recovery compressed-round-trip compression-policy
    compression-state eraser format-page growing-file handover invariants log-walk recovery recovery-files salvage
    sparse-read stale-mark wal-loop writer`,
};

/** As the entries of `suites.mjs`. */
export const QUICK = [
  'smoke.',
  ...Object.entries(NAMES).flatMap(([folder, names]) => names.split(/\s+/).map((name) => `${folder}/${name}.`)),
];
