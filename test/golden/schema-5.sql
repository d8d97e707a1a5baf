-- A pg_dump of schema version 5 with a feed of three inline records. It must never change.
SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA golden;
CREATE FUNCTION golden.wall_clock() RETURNS bigint
    LANGUAGE sql
    AS $$ SELECT floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint $$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE golden.clock (
    slot integer NOT NULL,
    now bigint NOT NULL
)
WITH (fillfactor='10');
CREATE TABLE golden.consumer_offsets (
    stream_id bigint NOT NULL,
    reference text NOT NULL COLLATE pg_catalog."C",
    stored_offset bigint NOT NULL
)
WITH (fillfactor='70');
CREATE TABLE golden.counters (
    name text NOT NULL,
    next bigint NOT NULL,
    CONSTRAINT counters_next_check CHECK ((next > 0))
)
WITH (fillfactor='10');
CREATE TABLE golden.feed_pages (
    stream_id bigint NOT NULL,
    next_position bigint NOT NULL,
    entries bytea NOT NULL
)
WITH (vacuum_truncate='false', autovacuum_vacuum_cost_limit='2000');
CREATE TABLE golden.feeds (
    stream_id bigint NOT NULL,
    prefix text NOT NULL,
    declared_at bigint NOT NULL,
    next_position bigint NOT NULL,
    key text,
    committed_at bigint NOT NULL
)
WITH (fillfactor='50', vacuum_truncate='false');
CREATE TABLE golden.finished_jobs (
    job_id bigint NOT NULL,
    token text NOT NULL,
    finished_at bigint NOT NULL
);
CREATE TABLE golden.inline_objects (
    number bigint NOT NULL,
    answered bigint,
    padding_at integer NOT NULL,
    padding integer NOT NULL,
    content bytea NOT NULL
)
WITH (vacuum_truncate='false', autovacuum_vacuum_cost_limit='2000');
ALTER TABLE ONLY golden.inline_objects ALTER COLUMN content SET STORAGE EXTERNAL;
CREATE TABLE golden.job_inputs (
    object_number bigint NOT NULL,
    job_id bigint NOT NULL,
    ordinal bigint NOT NULL
);
CREATE TABLE golden.jobs (
    job_id bigint NOT NULL,
    token text NOT NULL,
    kind text NOT NULL,
    worker text NOT NULL,
    claimed_at bigint NOT NULL,
    lease_until bigint NOT NULL
);
CREATE TABLE golden.lanes (
    lane integer NOT NULL,
    slot_sequence bigint NOT NULL,
    block_sequence bigint NOT NULL
);
CREATE TABLE golden.objects (
    number bigint NOT NULL,
    key text NOT NULL COLLATE pg_catalog."C",
    state text NOT NULL,
    state_at bigint NOT NULL,
    committed_at bigint NOT NULL,
    bytes bigint NOT NULL,
    checksum text NOT NULL,
    generation integer NOT NULL,
    first_timestamp bigint NOT NULL,
    last_timestamp bigint NOT NULL,
    live_bytes bigint NOT NULL,
    live_runs bigint NOT NULL,
    live_tracking_bytes bigint NOT NULL,
    rewrite_by bigint,
    answer bigint[],
    CONSTRAINT objects_check CHECK (((live_bytes >= 0) AND (live_bytes <= bytes))),
    CONSTRAINT objects_check1 CHECK (((state = 'committed'::text) = (live_bytes > 0))),
    CONSTRAINT objects_check2 CHECK (((live_bytes > 0) = (live_runs > 0))),
    CONSTRAINT objects_state_check CHECK ((state = ANY (ARRAY['reserved'::text, 'committed'::text, 'deleting'::text, 'gone'::text])))
)
WITH (fillfactor='80', autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_cost_limit='2000');
CREATE TABLE golden.publisher_marks (
    stream_id bigint NOT NULL,
    reference text NOT NULL COLLATE pg_catalog."C",
    publishing_id bigint NOT NULL,
    marked_offset bigint NOT NULL
)
WITH (fillfactor='70');
CREATE TABLE golden.runs (
    object_number bigint NOT NULL,
    byte_offset bigint NOT NULL,
    stream_id bigint NOT NULL,
    "position" bigint NOT NULL,
    first_offset bigint NOT NULL,
    next_offset bigint NOT NULL,
    end_offset bigint NOT NULL,
    records bigint NOT NULL,
    user_bytes bigint NOT NULL,
    tracking_bytes bigint NOT NULL,
    first_timestamp bigint NOT NULL,
    last_timestamp bigint NOT NULL,
    epoch bigint NOT NULL,
    byte_length bigint NOT NULL,
    chunks bigint NOT NULL,
    tracking_snapshot boolean NOT NULL,
    CONSTRAINT runs_byte_length_check CHECK ((byte_length > 0)),
    CONSTRAINT runs_check CHECK ((end_offset <= next_offset))
)
WITH (autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_cost_limit='2000');
CREATE TABLE golden.schema_versions (
    version integer NOT NULL,
    applied_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE golden.store (
    id bytea NOT NULL,
    compaction_paused boolean DEFAULT false NOT NULL,
    CONSTRAINT store_id_check CHECK ((length(id) = 16))
);
ALTER TABLE ONLY golden.store REPLICA IDENTITY FULL;
CREATE TABLE golden.streams (
    stream_id bigint NOT NULL,
    name text NOT NULL,
    config jsonb NOT NULL,
    first_offset bigint NOT NULL,
    next_offset bigint NOT NULL,
    epoch bigint NOT NULL,
    next_position bigint NOT NULL,
    held_runs bigint NOT NULL,
    held_bytes bigint NOT NULL,
    records bigint NOT NULL,
    user_bytes bigint NOT NULL,
    tracking_bytes bigint NOT NULL,
    stored_bytes bigint NOT NULL,
    snapshot_runs bigint NOT NULL,
    tracking_runs bigint NOT NULL,
    publishers bigint DEFAULT 0 NOT NULL,
    CONSTRAINT streams_check CHECK (((0 <= first_offset) AND (first_offset <= next_offset)))
)
WITH (fillfactor='70');
INSERT INTO golden.clock VALUES (0, 1);
INSERT INTO golden.clock VALUES (2, 1);
INSERT INTO golden.clock VALUES (3, 1);
INSERT INTO golden.clock VALUES (5, 1);
INSERT INTO golden.clock VALUES (6, 1);
INSERT INTO golden.clock VALUES (7, 1);
INSERT INTO golden.clock VALUES (8, 1);
INSERT INTO golden.clock VALUES (9, 1);
INSERT INTO golden.clock VALUES (10, 1);
INSERT INTO golden.clock VALUES (11, 1);
INSERT INTO golden.clock VALUES (12, 1);
INSERT INTO golden.clock VALUES (13, 1);
INSERT INTO golden.clock VALUES (14, 1);
INSERT INTO golden.clock VALUES (15, 1);
INSERT INTO golden.clock VALUES (4, 1798442133743);
INSERT INTO golden.clock VALUES (1, 1798442133670);
INSERT INTO golden.consumer_offsets VALUES (2, 'c', 1);
INSERT INTO golden.counters VALUES ('job', 1);
INSERT INTO golden.counters VALUES ('object', 129);
INSERT INTO golden.counters VALUES ('stream', 5);
INSERT INTO golden.feed_pages VALUES (2, 1, '\x01010000');
INSERT INTO golden.feed_pages VALUES (2, 2, '\x03010000');
INSERT INTO golden.feed_pages VALUES (2, 3, '\x01010100');
INSERT INTO golden.feeds VALUES (2, 'in-', 1798442133566, 3, 'segments/0000000000000004-e6f6fb60a0aa.inline', 1798442133670);
INSERT INTO golden.inline_objects VALUES (1, NULL, 200, 3656, '\xe4ed272369a613e84d52534701000000d587211d95d94e7a8e3ac28ae1f6d15c73cf023fd04b4b60e62781bba201000000000000000000000000000000000000e27d6185218f3e704d52434b010001010100000001000000000000000000000000000000000000000100000001000000ab2781bba2010000ab2781bba20100000000000001000000400000002c000000000000000000000066400000000100010062ab2781bba20114000418002601001000f001ffffffff000000006100000000000000000000004d52465401000000d587211d95d94e7a8e3ac28ae1f6d15c73cf023fd04b4b60e62781bba20100000100000001000000c800000000000000000000000000000001000000010000000000000000000000010000000000000040000000000000008800000000000000010000000000000001000000000000000000000000000000ab2781bba2010000ab2781bba2010000000000000100000000000000000000000000000000000000000000000000000040000000000000000000000000000000ab2781bba2010000e27d6185218f3e70100f000000000000d000000001000000705ef7c3a6c97b6d000000004d52454e');
INSERT INTO golden.inline_objects VALUES (2, 1, 200, 3656, '\x758bdc817b4e64514d52534701000000d587211d95d94e7a8e3ac28ae1f6d15c57956824af6f08de632881bba201000000000000000000000000000000000000f12d7690757de6514d52434b010001010100000003000000000000000000000000000000000000000100000001000000622881bba2010000622881bba20100000000000001000000400000002f0000000000000000000000664000000003000100a2622881bba20100000100040013000800041000f001ffffffff000000006200000000000000004d52465401000000d587211d95d94e7a8e3ac28ae1f6d15c57956824af6f08de632881bba20100000100000001000000c800000000000000000000000000000003000000010000000000000000000000010000000000000040000000000000008800000000000000010000000000000001000000000000000000000000000000622881bba2010000622881bba2010000000000000100000000000000000000000000000000000000000000000000000040000000000000000000000000000000622881bba2010000f12d7690757de651100f000000000000d00000000100000064ab2fed79b9f448000000004d52454e');
INSERT INTO golden.inline_objects VALUES (3, 2, 200, 3656, '\x42855bea1198268b4d52534701000000d587211d95d94e7a8e3ac28ae1f6d15c8c9a7ff19ff74428902881bba201000000000000000000000000000000000000c092c070202f1cff4d52434b0100010101000000040000000000000000000000000000000000000001000000010000008f2881bba20100008f2881bba20100000000000001000000400000002f0000000000000000000000664000000004000100a28f2881bba20100000100040013000800041000f001ffffffff000000007800000000000000004d52465401000000d587211d95d94e7a8e3ac28ae1f6d15c8c9a7ff19ff74428902881bba20100000100000001000000c8000000000000000000000000000000040000000100000000000000000000000100000000000000400000000000000088000000000000000100000000000000010000000000000000000000000000008f2881bba20100008f2881bba20100000000000001000000000000000000000000000000000000000000000000000000400000000000000000000000000000008f2881bba2010000c092c070202f1cff100f000000000000d000000001000000f69f4d6e8abcab43000000004d52454e');
INSERT INTO golden.inline_objects VALUES (4, 3, 200, 3656, '\xd81c6d16c8ee0f3a4d52534701000000d587211d95d94e7a8e3ac28ae1f6d15c14fe235ca1566fbba32881bba201000000000000000000000000000000000000c6e0f627b5a1827e4d52434b0100010101000000010000000000000000000000ffffffffffffffff0100000001000000a02881bba2010000a02881bba20100000000000001000000400000002e00000000000000000000005340000000010400aa00000000a02881bba2011400042000f00501000000ffffffff00000000630000000000000000004d52465401000000d587211d95d94e7a8e3ac28ae1f6d15c14fe235ca1566fbba32881bba20100000100000001000000c800000000000000000000000000000001000000010000000000000000000000010000000000000040000000000000008800000000000000010000000000000001000000000000000000000000000000a02881bba2010000a02881bba2010000000000000100000000000000000000000000000000000000000000000000000040000000000000000000000000000000a02881bba2010000c6e0f627b5a1827e100f000000000000d000000001000000786ad422b0db4b6b000000004d52454e');
INSERT INTO golden.objects VALUES (1, 'segments/0000000000000001-e6f6fb60a0aa.inline', 'committed', 1798442133494, 1798442133494, 4096, '6d7bc9a6c3f75e70', 0, 1798442133419, 1798442133419, 136, 1, 0, NULL, '{0}');
INSERT INTO golden.objects VALUES (2, 'segments/0000000000000002-e6f6fb60a0aa.inline', 'committed', 1798442133608, 1798442133608, 4096, '48f4b979ed2fab64', 0, 1798442133602, 1798442133602, 136, 1, 0, NULL, '{0}');
INSERT INTO golden.objects VALUES (3, 'segments/0000000000000003-e6f6fb60a0aa.inline', 'committed', 1798442133650, 1798442133650, 4096, '43abbc8a6e4d9ff6', 0, 1798442133647, 1798442133647, 136, 1, 0, NULL, '{0}');
INSERT INTO golden.objects VALUES (4, 'segments/0000000000000004-e6f6fb60a0aa.inline', 'committed', 1798442133670, 1798442133670, 4096, '6b4bdbb022d46a78', 0, 1798442133664, 1798442133664, 136, 1, 0, NULL, '{1}');
INSERT INTO golden.runs VALUES (1, 64, 1, 1, 0, 1, 1, 1, 1, 0, 1798442133419, 1798442133419, 0, 136, 1, false);
INSERT INTO golden.runs VALUES (2, 64, 3, 1, 0, 1, 1, 1, 1, 0, 1798442133602, 1798442133602, 0, 136, 1, false);
INSERT INTO golden.runs VALUES (3, 64, 4, 1, 0, 1, 1, 1, 1, 0, 1798442133647, 1798442133647, 0, 136, 1, false);
INSERT INTO golden.runs VALUES (4, 64, 1, 2, 1, 2, 2, 1, 1, 0, 1798442133664, 1798442133664, 0, 136, 1, false);
INSERT INTO golden.schema_versions VALUES (1, '2026-12-28 07:15:33.064685+00');
INSERT INTO golden.schema_versions VALUES (2, '2026-12-28 07:15:33.064685+00');
INSERT INTO golden.schema_versions VALUES (3, '2026-12-28 07:15:33.064685+00');
INSERT INTO golden.schema_versions VALUES (4, '2026-12-28 07:15:33.266509+00');
INSERT INTO golden.schema_versions VALUES (5, '2026-12-28 07:15:33.533377+00');
INSERT INTO golden.store VALUES ('\xd587211d95d94e7a8e3ac28ae1f6d15c', false);
INSERT INTO golden.streams VALUES (2, 'feed/f', '{"cleanup": "delete", "metadata": "{\"prefix\":\"in-\"}", "retention": {}, "compression": "lz4 in format version 6"}', 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0);
INSERT INTO golden.streams VALUES (3, 'in-2', '{"cleanup": "delete", "retention": {}, "compression": "lz4"}', 0, 1, 0, 2, 0, 0, 1, 1, 0, 136, 0, 0, 0);
INSERT INTO golden.streams VALUES (4, 'outside', '{"cleanup": "delete", "retention": {}, "compression": "lz4"}', 0, 1, 0, 2, 0, 0, 1, 1, 0, 136, 0, 0, 0);
INSERT INTO golden.streams VALUES (1, 'in-1', '{"cleanup": "delete", "retention": {}, "compression": "lz4"}', 0, 2, 0, 3, 0, 0, 2, 2, 0, 272, 0, 0, 0);
ALTER TABLE ONLY golden.clock
    ADD CONSTRAINT clock_pkey PRIMARY KEY (slot);
ALTER TABLE ONLY golden.consumer_offsets
    ADD CONSTRAINT consumer_offsets_pkey PRIMARY KEY (stream_id, reference);
ALTER TABLE ONLY golden.counters
    ADD CONSTRAINT counters_pkey PRIMARY KEY (name);
ALTER TABLE ONLY golden.feed_pages
    ADD CONSTRAINT feed_pages_pkey PRIMARY KEY (stream_id, next_position);
ALTER TABLE ONLY golden.feeds
    ADD CONSTRAINT feeds_pkey PRIMARY KEY (stream_id);
ALTER TABLE ONLY golden.finished_jobs
    ADD CONSTRAINT finished_jobs_pkey PRIMARY KEY (job_id);
ALTER TABLE ONLY golden.inline_objects
    ADD CONSTRAINT inline_objects_pkey PRIMARY KEY (number);
ALTER TABLE ONLY golden.job_inputs
    ADD CONSTRAINT job_inputs_pkey PRIMARY KEY (object_number);
ALTER TABLE ONLY golden.jobs
    ADD CONSTRAINT jobs_pkey PRIMARY KEY (job_id);
ALTER TABLE ONLY golden.jobs
    ADD CONSTRAINT jobs_token_key UNIQUE (token);
ALTER TABLE ONLY golden.lanes
    ADD CONSTRAINT lanes_pkey PRIMARY KEY (lane);
ALTER TABLE ONLY golden.objects
    ADD CONSTRAINT objects_key_key UNIQUE (key);
ALTER TABLE ONLY golden.objects
    ADD CONSTRAINT objects_pkey PRIMARY KEY (number);
ALTER TABLE ONLY golden.publisher_marks
    ADD CONSTRAINT publisher_marks_pkey PRIMARY KEY (stream_id, reference);
ALTER TABLE ONLY golden.runs
    ADD CONSTRAINT runs_pkey PRIMARY KEY (object_number, byte_offset);
ALTER TABLE ONLY golden.schema_versions
    ADD CONSTRAINT schema_versions_pkey PRIMARY KEY (version);
ALTER TABLE ONLY golden.streams
    ADD CONSTRAINT streams_name_key UNIQUE (name);
ALTER TABLE ONLY golden.streams
    ADD CONSTRAINT streams_pkey PRIMARY KEY (stream_id);
CREATE INDEX finished_jobs_finished ON golden.finished_jobs USING btree (finished_at);
CREATE INDEX job_inputs_job ON golden.job_inputs USING btree (job_id, ordinal);
CREATE INDEX jobs_lease ON golden.jobs USING btree (lease_until);
CREATE INDEX objects_committed ON golden.objects USING btree (number) WHERE (state = 'committed'::text);
CREATE INDEX objects_deleting ON golden.objects USING btree (state_at, number) WHERE (state = 'deleting'::text);
CREATE INDEX objects_gone ON golden.objects USING btree (state_at, number) WHERE (state = 'gone'::text);
CREATE INDEX objects_inline ON golden.objects USING btree (committed_at, number) WHERE ((state = 'committed'::text) AND (key ~~ '%.inline'::text));
CREATE INDEX objects_reserved ON golden.objects USING btree (state_at, number) WHERE (state = 'reserved'::text);
CREATE INDEX runs_offset ON golden.runs USING btree (stream_id, end_offset, "position") INCLUDE (object_number, byte_offset, first_offset, next_offset, records, user_bytes, tracking_bytes, first_timestamp, last_timestamp, epoch, byte_length, chunks, tracking_snapshot);
CREATE UNIQUE INDEX runs_position ON golden.runs USING btree (stream_id, "position");
CREATE INDEX runs_snapshot ON golden.runs USING btree (stream_id, "position") WHERE tracking_snapshot;
CREATE INDEX runs_tracking ON golden.runs USING btree (stream_id, "position") WHERE (tracking_bytes > 0);
ALTER TABLE ONLY golden.consumer_offsets
    ADD CONSTRAINT consumer_offsets_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.streams(stream_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.feed_pages
    ADD CONSTRAINT feed_pages_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.feeds(stream_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.feeds
    ADD CONSTRAINT feeds_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.streams(stream_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.job_inputs
    ADD CONSTRAINT job_inputs_job_id_fkey FOREIGN KEY (job_id) REFERENCES golden.jobs(job_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.publisher_marks
    ADD CONSTRAINT publisher_marks_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.streams(stream_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.runs
    ADD CONSTRAINT runs_object_number_fkey FOREIGN KEY (object_number) REFERENCES golden.objects(number);
ALTER TABLE ONLY golden.runs
    ADD CONSTRAINT runs_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.streams(stream_id);
