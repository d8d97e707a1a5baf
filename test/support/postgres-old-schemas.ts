/** The schemas that releases up to 0.9.0 have made. */

/** What the releases up to 0.8.0 added to a schema without changing its version. */
const ADDITIONS = {
  identity: 'ALTER TABLE store REPLICA IDENTITY FULL',
  changes: `CREATE SEQUENCE changes_place_seq MAXVALUE 16384 CYCLE;
    CREATE UNLOGGED TABLE changes (
      place integer DEFAULT nextval('changes_place_seq') PRIMARY KEY, slot integer NOT NULL,
      previous bigint NOT NULL, stamp bigint NOT NULL, objects bigint[] NOT NULL, streams bigint[] NOT NULL,
      created bigint[] NOT NULL, settings bigint[] NOT NULL) WITH (vacuum_truncate = false);
    CREATE INDEX changes_previous ON changes (previous);
    ALTER SEQUENCE changes_place_seq OWNED BY changes.place`,
  stamps: `CREATE TABLE consumer_stamps (
      stream_id bigint NOT NULL, reference text COLLATE "C" NOT NULL, called_at float8 NOT NULL,
      writer bigint NOT NULL, refused_ids bigint[], PRIMARY KEY (stream_id, reference)) WITH (fillfactor = 70)`,
  /** Of 0.5.0. It needs `stamps`. */
  stampsKey: 'ALTER TABLE consumer_stamps ADD FOREIGN KEY (stream_id) REFERENCES streams ON DELETE CASCADE',
  emptied: `CREATE INDEX streams_emptied ON streams (((config ->> 'deleteAfter')::bigint))
    WHERE config ? 'deleteAfter'`,
} as const;

export type Addition = keyof typeof ADDITIONS;

/** SQL that turns a new schema into an older one, which must be able to hold its contents. */
export function turnBack(schema: string, version: 3 | 4 | 5 | 6, additions: readonly Addition[] = []): string {
  const unnumbered = `SET LOCAL search_path = ${schema}; DELETE FROM schema_versions WHERE version > ${version}`;
  if (version === 6) return unnumbered;
  return [
    unnumbered,
    'DROP TABLE change_notes, consumer_stamps; DROP INDEX streams_emptied; ALTER TABLE store REPLICA IDENTITY DEFAULT',
    'ALTER TABLE feeds ADD FOREIGN KEY (stream_id) REFERENCES streams ON DELETE CASCADE',
    `UPDATE streams SET config = jsonb_set(config, '{compression}', to_jsonb(config ->> 'compression' ||
      ' in format version ' || CASE WHEN config ? 'keyCompaction' THEN 10
        WHEN config -> 'retention' ? 'deleteWhenEmpty' THEN 9 ELSE 6 END))
      WHERE config ?| '{metadata,keyCompaction}' OR config -> 'retention' ? 'deleteWhenEmpty'`,
    version < 5 ? 'DROP TABLE feed_pages, feeds' : '',
    version < 4 ? 'DROP TABLE inline_objects; DROP INDEX objects_inline' : '',
    ...additions.map((addition) => ADDITIONS[addition]),
  ].join(';');
}
