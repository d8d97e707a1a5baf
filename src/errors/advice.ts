/** Remedies in error messages that name the API. The CLI replaces each with one that a shell user can follow. */
export const ADVICE = {
  locked: 'close it there, open it with `readOnly: true`, or wait for it with option lockTimeout',
  notOwner: 'if no other copy of the store is still needed, open this one once with `takeOver: true`',
  copyOutdated: 'check option objects, copy the store again, or add `salvage: true` to take over without them',
  objectsElsewhere:
    'set option objects to their location, restore a backup, or open with `salvage: true` to continue without them',
  objectMissing: 'set option objects to the location it was written to',
  walCorrupt: 'open with `salvage: true` to skip the lost records',
  segmentCorrupt: 'run "millrace verify" to list the affected records',
  storeMissing: 'open it for writing to create one',
  streamMissing: 'a read-only store cannot create it',
  consumerMissing: 'a GET of the same path lists its consumers',
  recordTooLarge: ' (option maxRecordBytes, at most what a slot holds)',
  batchTooLarge: 'split it, or raise wal.slotBytes (diskless.slotBytes without a WAL)',
  offsetRemoved: "read from there, or with onTrimmed: 'skip'",
  conditionalWrites: 'try conditionalWrites: false',
  credentials: 'configure a provider, or pass option credentials',
  schemaMissing: 'open with migrate: true',
  schemaOld: 'open it once without readOnly and with migrate: true',
  connections: 'raise max_connections, or lower maxConnections',
} as const;

/** For somebody who adds option `coordinator` to a store in a directory. */
export const MOVE_ADVICE =
  'to move a local store, back it up and run "millrace restore TARGET --coordinator URL --objects LOCATION"';
