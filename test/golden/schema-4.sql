-- A pg_dump of schema version 4 with three inline objects. It must never change.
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
INSERT INTO golden.clock VALUES (1, 1);
INSERT INTO golden.clock VALUES (2, 1);
INSERT INTO golden.clock VALUES (3, 1);
INSERT INTO golden.clock VALUES (4, 1);
INSERT INTO golden.clock VALUES (5, 1);
INSERT INTO golden.clock VALUES (6, 1);
INSERT INTO golden.clock VALUES (7, 1);
INSERT INTO golden.clock VALUES (8, 1);
INSERT INTO golden.clock VALUES (9, 1);
INSERT INTO golden.clock VALUES (10, 1);
INSERT INTO golden.clock VALUES (11, 1);
INSERT INTO golden.clock VALUES (13, 1);
INSERT INTO golden.clock VALUES (14, 1);
INSERT INTO golden.clock VALUES (12, 1798407311383);
INSERT INTO golden.clock VALUES (15, 1798407311763);
INSERT INTO golden.counters VALUES ('job', 1);
INSERT INTO golden.counters VALUES ('stream', 2);
INSERT INTO golden.counters VALUES ('object', 129);
INSERT INTO golden.inline_objects VALUES (1, NULL, 200, 3656, '\x21983be53a4fb9144d52534701000000aa49a3da955a4ba4b960151eef4be1760afb1318ef220bf159d16db9a2010000000000000000000000000000000000003644375668d8aaa44d52434b01000101010000000100000000000000000000000000000000000000010000000100000044d16db9a201000044d16db9a20100000000000001000000400000002c00000000000000000000006640000000010001006244d16db9a20114000418002601001000f001ffffffff000000003000000000000000000000004d52465401000000aa49a3da955a4ba4b960151eef4be1760afb1318ef220bf159d16db9a20100000100000001000000c80000000000000000000000000000000100000001000000000000000000000001000000000000004000000000000000880000000000000001000000000000000100000000000000000000000000000044d16db9a201000044d16db9a201000000000000010000000000000000000000000000000000000000000000000000004000000000000000000000000000000044d16db9a20100003644375668d8aaa4100f000000000000d000000001000000edfe8a4375cc1ccc000000004d52454e');
INSERT INTO golden.inline_objects VALUES (2, 1, 200, 3656, '\x6f7cf1ec3c567af14d52534701000000aa49a3da955a4ba4b960151eef4be17603d521391d820f4c78d16db9a2010000000000000000000000000000000000002531c370afac08af4d52434b0100010101000000010000000000000000000000ffffffffffffffff010000000100000077d16db9a201000077d16db9a20100000000000001000000400000002e00000000000000000000005340000000010400aa0000000077d16db9a2011400042000f00501000000ffffffff00000000310000000000000000004d52465401000000aa49a3da955a4ba4b960151eef4be17603d521391d820f4c78d16db9a20100000100000001000000c80000000000000000000000000000000100000001000000000000000000000001000000000000004000000000000000880000000000000001000000000000000100000000000000000000000000000077d16db9a201000077d16db9a201000000000000010000000000000000000000000000000000000000000000000000004000000000000000000000000000000077d16db9a20100002531c370afac08af100f000000000000d0000000010000000c80095d136d2986000000004d52454e');
INSERT INTO golden.inline_objects VALUES (3, 2, 224, 3632, '\xbd199eb6491fcc794d52534701000000aa49a3da955a4ba4b960151eef4be176b2b5fb2c78ce84898dd16db9a201000000000000000000000000000000000000793ea3f1be4554864d52434b0100010101000000010000000000000000000000feffffffffffffff01000000010000008cd16db9a20100008cd16db9a2010000000000000100000050000000430000000000000000000000f30a500000000100000002000000000000008cd16db9a20100000118002400000c00421000070001002301700800f004000000ffffffff00000000320000000000000000000000004d52465401000000aa49a3da955a4ba4b960151eef4be176b2b5fb2c78ce84898dd16db9a20100000100000001000000e00000000000000000000000000000000100000001000000000000000000000001000000000000004000000000000000a0000000000000000100000000000000010000000000000000000000000000008cd16db9a20100008cd16db9a20100000000000001000000000000000000000000000000000000000000000000000000400000000000000000000000000000008cd16db9a2010000793ea3f1be455486100f000000000000d00000000100000065194ab5ca1a7207000000004d52454e');
INSERT INTO golden.objects VALUES (4, 'segments/0000000000000004-6c059b8d5bb0.inline', 'reserved', 1798410911691, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (1, 'segments/0000000000000001-6c059b8d5bb0.inline', 'committed', 1798407311723, 1798407311723, 4096, 'cc1ccc75438afeed', 0, 1798407311684, 1798407311684, 136, 1, 0, NULL, '{0}');
INSERT INTO golden.objects VALUES (2, 'segments/0000000000000002-6c059b8d5bb0.inline', 'committed', 1798407311738, 1798407311738, 4096, '86296d135d09800c', 0, 1798407311735, 1798407311735, 136, 1, 0, NULL, '{1,0,0,1}');
INSERT INTO golden.objects VALUES (3, 'segments/0000000000000003-6c059b8d5bb0.inline', 'committed', 1798407311763, 1798407311763, 4096, '07721acab54a1965', 0, 1798407311756, 1798407311756, 160, 1, 0, NULL, '{2}');
INSERT INTO golden.publisher_marks VALUES (1, 'p', 7, 2);
INSERT INTO golden.runs VALUES (1, 64, 1, 1, 0, 1, 1, 1, 1, 0, 1798407311684, 1798407311684, 0, 136, 1, false);
INSERT INTO golden.runs VALUES (2, 64, 1, 2, 1, 2, 2, 1, 1, 0, 1798407311735, 1798407311735, 0, 136, 1, false);
INSERT INTO golden.runs VALUES (3, 64, 1, 3, 2, 3, 3, 1, 1, 0, 1798407311756, 1798407311756, 0, 160, 1, false);
INSERT INTO golden.schema_versions VALUES (1, '2026-12-27 21:35:11.268688+00');
INSERT INTO golden.schema_versions VALUES (2, '2026-12-27 21:35:11.268688+00');
INSERT INTO golden.schema_versions VALUES (3, '2026-12-27 21:35:11.268688+00');
INSERT INTO golden.schema_versions VALUES (4, '2026-12-27 21:35:11.652747+00');
INSERT INTO golden.store VALUES ('\xaa49a3da955a4ba4b960151eef4be176', false);
INSERT INTO golden.streams VALUES (1, 's', '{"cleanup": "delete", "retention": {}, "compression": "lz4"}', 0, 3, 0, 4, 0, 0, 3, 3, 0, 432, 0, 0, 1);
ALTER TABLE ONLY golden.clock
    ADD CONSTRAINT clock_pkey PRIMARY KEY (slot);
ALTER TABLE ONLY golden.consumer_offsets
    ADD CONSTRAINT consumer_offsets_pkey PRIMARY KEY (stream_id, reference);
ALTER TABLE ONLY golden.counters
    ADD CONSTRAINT counters_pkey PRIMARY KEY (name);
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
ALTER TABLE ONLY golden.job_inputs
    ADD CONSTRAINT job_inputs_job_id_fkey FOREIGN KEY (job_id) REFERENCES golden.jobs(job_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.publisher_marks
    ADD CONSTRAINT publisher_marks_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.streams(stream_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.runs
    ADD CONSTRAINT runs_object_number_fkey FOREIGN KEY (object_number) REFERENCES golden.objects(number);
ALTER TABLE ONLY golden.runs
    ADD CONSTRAINT runs_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.streams(stream_id);
