-- A pg_dump of schema version 7 with a feed of two inline records, a publisher and a consumer. It must never change.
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
CREATE UNLOGGED TABLE golden.change_notes (
    place integer NOT NULL,
    slot integer NOT NULL,
    previous bigint NOT NULL,
    stamp bigint NOT NULL,
    objects bigint[] NOT NULL,
    streams bigint[] NOT NULL,
    created bigint[] NOT NULL,
    settings bigint[] NOT NULL
)
WITH (vacuum_truncate='false');
CREATE SEQUENCE golden.change_notes_place_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    MAXVALUE 16384
    CACHE 1
    CYCLE;
ALTER SEQUENCE golden.change_notes_place_seq OWNED BY golden.change_notes.place;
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
CREATE TABLE golden.consumer_stamps (
    stream_id bigint NOT NULL,
    reference text NOT NULL COLLATE pg_catalog."C",
    called_at double precision NOT NULL,
    writer bigint NOT NULL,
    refused_ids bigint[]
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
ALTER TABLE ONLY golden.change_notes ALTER COLUMN place SET DEFAULT nextval('golden.change_notes_place_seq'::regclass);
INSERT INTO golden.change_notes VALUES (1, 3, 4294968049, 4602108262832145139, '{}', '{0}', '{0}', '{}');
INSERT INTO golden.change_notes VALUES (2, 3, 4602108262832145139, 4602108490465411828, '{}', '{0}', '{0}', '{}');
INSERT INTO golden.change_notes VALUES (3, 3, 4602108490465411828, 4602108572069790453, '{0,1,2,3,4}', '{}', '{}', '{}');
INSERT INTO golden.change_notes VALUES (4, 3, 4602108572069790453, 4602108786818155254, '{0}', '{0}', '{}', '{}');
INSERT INTO golden.change_notes VALUES (5, 3, 4602108786818155254, 4602109027336323831, '{0}', '{0}', '{}', '{}');
INSERT INTO golden.change_notes VALUES (6, 8, 4294968049, 4602109263559525112, '{}', '{0}', '{}', '{}');
INSERT INTO golden.clock VALUES (1, 1);
INSERT INTO golden.clock VALUES (2, 1);
INSERT INTO golden.clock VALUES (4, 1);
INSERT INTO golden.clock VALUES (5, 1);
INSERT INTO golden.clock VALUES (6, 1);
INSERT INTO golden.clock VALUES (7, 1);
INSERT INTO golden.clock VALUES (9, 1);
INSERT INTO golden.clock VALUES (10, 1);
INSERT INTO golden.clock VALUES (11, 1);
INSERT INTO golden.clock VALUES (12, 1);
INSERT INTO golden.clock VALUES (13, 1);
INSERT INTO golden.clock VALUES (14, 1);
INSERT INTO golden.clock VALUES (15, 1);
INSERT INTO golden.clock VALUES (0, 2);
INSERT INTO golden.clock VALUES (3, 1799589067207);
INSERT INTO golden.clock VALUES (8, 1799589067262);
INSERT INTO golden.consumer_offsets VALUES (2, 'mail', 1);
INSERT INTO golden.consumer_stamps VALUES (2, 'mail', 1799589067213.7747, 4934095575444, NULL);
INSERT INTO golden.counters VALUES ('job', 1);
INSERT INTO golden.counters VALUES ('stream', 3);
INSERT INTO golden.counters VALUES ('object', 129);
INSERT INTO golden.feed_pages VALUES (1, 1, '\x02010000');
INSERT INTO golden.feed_pages VALUES (1, 2, '\x02010100');
INSERT INTO golden.feeds VALUES (1, '', 1799589067029, 2, 'segments/0000000000000002-fb30348132a4.inline', 1799589067207);
INSERT INTO golden.inline_objects VALUES (1, NULL, 200, 3656, '\x9017e184b7dc6c064d525347010000003d48d5d0d1b1487d8bff40960f339c14cda6514edebdd99570f9ddffa2010000000000000000000000000000000000006e87462473ac1d5a4d52434b01000101010000000200000000000000000000000000000000000000010000000100000053f9ddffa201000053f9ddffa20100000000000001000000400000002f0000000000000000000000664000000002000100a253f9ddffa20100000100040013000800041000f001ffffffff000000006100000000000000004d524654030000003d48d5d0d1b1487d8bff40960f339c14cda6514edebdd99570f9ddffa20100000100000001000000c80000000000000000000000000000000200000001000000000000000000000001000000000000004000000000000000880000000000000001000000000000000100000000000000000000000000000053f9ddffa201000053f9ddffa201000000000000010000000000000000000000000000000000000000000000000000004000000000000000000000000000000053f9ddffa20100006e87462473ac1d5a100f000000000000d000000003000000a98796aaafb9cb5c000000004d52454e');
INSERT INTO golden.inline_objects VALUES (2, 1, 224, 3632, '\x50a3d472882b81094d525347010000003d48d5d0d1b1487d8bff40960f339c1420716b702aaf2058b7f9ddffa201000000000000000000000000000000000000cba6dad8bf4987934d52434b0100010101000000020000000000000000000000ffffffffffffffff0100000001000000b3f9ddffa2010000b3f9ddffa2010000000000000100000050000000420000000000000000000000f70a50000000020000000100000000000000b3f9ddffa2010000011400020c0042100007000100620474696c6c002400f001ffffffff0000000062000000000000000000000000004d524654030000003d48d5d0d1b1487d8bff40960f339c1420716b702aaf2058b7f9ddffa20100000100000001000000e00000000000000000000000000000000200000001000000000000000000000001000000000000004000000000000000a000000000000000010000000000000001000000000000000000000000000000b3f9ddffa2010000b3f9ddffa2010000000000000100000000000000000000000000000000000000000000000000000040000000000000000000000000000000b3f9ddffa2010000cba6dad8bf498793100f000000000000d000000003000000183714eb9c320daf000000004d52454e');
INSERT INTO golden.objects VALUES (3, 'segments/0000000000000003-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (4, 'segments/0000000000000004-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (5, 'segments/0000000000000005-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (6, 'segments/0000000000000006-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (7, 'segments/0000000000000007-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (8, 'segments/0000000000000008-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (9, 'segments/0000000000000009-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (10, 'segments/0000000000000010-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (11, 'segments/0000000000000011-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (12, 'segments/0000000000000012-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (13, 'segments/0000000000000013-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (14, 'segments/0000000000000014-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (15, 'segments/0000000000000015-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (16, 'segments/0000000000000016-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (17, 'segments/0000000000000017-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (18, 'segments/0000000000000018-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (19, 'segments/0000000000000019-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (20, 'segments/0000000000000020-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (21, 'segments/0000000000000021-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (22, 'segments/0000000000000022-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (23, 'segments/0000000000000023-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (24, 'segments/0000000000000024-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (25, 'segments/0000000000000025-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (26, 'segments/0000000000000026-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (27, 'segments/0000000000000027-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (28, 'segments/0000000000000028-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (29, 'segments/0000000000000029-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (30, 'segments/0000000000000030-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (31, 'segments/0000000000000031-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (32, 'segments/0000000000000032-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (33, 'segments/0000000000000033-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (34, 'segments/0000000000000034-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (35, 'segments/0000000000000035-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (36, 'segments/0000000000000036-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (37, 'segments/0000000000000037-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (1, 'segments/0000000000000001-fb30348132a4.inline', 'committed', 1799589067151, 1799589067151, 4096, '5ccbb9afaa9687a9', 0, 1799589067091, 1799589067091, 136, 1, 0, NULL, '{0}');
INSERT INTO golden.objects VALUES (2, 'segments/0000000000000002-fb30348132a4.inline', 'committed', 1799589067207, 1799589067207, 4096, 'af0d329ceb143718', 0, 1799589067187, 1799589067187, 160, 1, 0, NULL, '{1}');
INSERT INTO golden.objects VALUES (38, 'segments/0000000000000038-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (39, 'segments/0000000000000039-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (40, 'segments/0000000000000040-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (41, 'segments/0000000000000041-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (42, 'segments/0000000000000042-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (43, 'segments/0000000000000043-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (44, 'segments/0000000000000044-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (45, 'segments/0000000000000045-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (46, 'segments/0000000000000046-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (47, 'segments/0000000000000047-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (48, 'segments/0000000000000048-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (49, 'segments/0000000000000049-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (50, 'segments/0000000000000050-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (51, 'segments/0000000000000051-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (52, 'segments/0000000000000052-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (53, 'segments/0000000000000053-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (54, 'segments/0000000000000054-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (55, 'segments/0000000000000055-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (56, 'segments/0000000000000056-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (57, 'segments/0000000000000057-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (58, 'segments/0000000000000058-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (59, 'segments/0000000000000059-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (60, 'segments/0000000000000060-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (61, 'segments/0000000000000061-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (62, 'segments/0000000000000062-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (63, 'segments/0000000000000063-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (64, 'segments/0000000000000064-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (65, 'segments/0000000000000065-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (66, 'segments/0000000000000066-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (67, 'segments/0000000000000067-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (68, 'segments/0000000000000068-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (69, 'segments/0000000000000069-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (70, 'segments/0000000000000070-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (71, 'segments/0000000000000071-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (72, 'segments/0000000000000072-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (73, 'segments/0000000000000073-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (74, 'segments/0000000000000074-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (75, 'segments/0000000000000075-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (76, 'segments/0000000000000076-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (77, 'segments/0000000000000077-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (78, 'segments/0000000000000078-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (79, 'segments/0000000000000079-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (80, 'segments/0000000000000080-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (81, 'segments/0000000000000081-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (82, 'segments/0000000000000082-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (83, 'segments/0000000000000083-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (84, 'segments/0000000000000084-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (85, 'segments/0000000000000085-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (86, 'segments/0000000000000086-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (87, 'segments/0000000000000087-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (88, 'segments/0000000000000088-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (89, 'segments/0000000000000089-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (90, 'segments/0000000000000090-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (91, 'segments/0000000000000091-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (92, 'segments/0000000000000092-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (93, 'segments/0000000000000093-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (94, 'segments/0000000000000094-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (95, 'segments/0000000000000095-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (96, 'segments/0000000000000096-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (97, 'segments/0000000000000097-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (98, 'segments/0000000000000098-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (99, 'segments/0000000000000099-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (100, 'segments/0000000000000100-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (101, 'segments/0000000000000101-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (102, 'segments/0000000000000102-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (103, 'segments/0000000000000103-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (104, 'segments/0000000000000104-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (105, 'segments/0000000000000105-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (106, 'segments/0000000000000106-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (107, 'segments/0000000000000107-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (108, 'segments/0000000000000108-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (109, 'segments/0000000000000109-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (110, 'segments/0000000000000110-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (111, 'segments/0000000000000111-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (112, 'segments/0000000000000112-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (113, 'segments/0000000000000113-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (114, 'segments/0000000000000114-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (115, 'segments/0000000000000115-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (116, 'segments/0000000000000116-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (117, 'segments/0000000000000117-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (118, 'segments/0000000000000118-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (119, 'segments/0000000000000119-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (120, 'segments/0000000000000120-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (121, 'segments/0000000000000121-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (122, 'segments/0000000000000122-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (123, 'segments/0000000000000123-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (124, 'segments/0000000000000124-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (125, 'segments/0000000000000125-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (126, 'segments/0000000000000126-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (127, 'segments/0000000000000127-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.objects VALUES (128, 'segments/0000000000000128-fb30348132a4.inline', 'reserved', 1799592667101, 0, 0, '', 0, 0, 0, 0, 0, 0, NULL, NULL);
INSERT INTO golden.publisher_marks VALUES (2, 'till', 7, 1);
INSERT INTO golden.runs VALUES (1, 64, 2, 1, 0, 1, 1, 1, 1, 0, 1799589067091, 1799589067091, 0, 136, 1, false);
INSERT INTO golden.runs VALUES (2, 64, 2, 2, 1, 2, 2, 1, 1, 0, 1799589067187, 1799589067187, 0, 160, 1, false);
INSERT INTO golden.schema_versions VALUES (1, '2027-01-10 13:51:06.720391+00');
INSERT INTO golden.schema_versions VALUES (2, '2027-01-10 13:51:06.720391+00');
INSERT INTO golden.schema_versions VALUES (3, '2027-01-10 13:51:06.720391+00');
INSERT INTO golden.schema_versions VALUES (4, '2027-01-10 13:51:06.720391+00');
INSERT INTO golden.schema_versions VALUES (5, '2027-01-10 13:51:06.720391+00');
INSERT INTO golden.schema_versions VALUES (6, '2027-01-10 13:51:06.720391+00');
INSERT INTO golden.schema_versions VALUES (7, '2027-01-10 13:51:06.720391+00');
INSERT INTO golden.store VALUES ('\x3d48d5d0d1b1487d8bff40960f339c14', false);
INSERT INTO golden.streams VALUES (1, 'feed/all', '{"cleanup": "delete", "metadata": "{\"prefix\":\"\"}", "retention": {}, "compression": "lz4"}', 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0);
INSERT INTO golden.streams VALUES (2, 'orders', '{"cleanup": "delete", "metadata": "{\"team\":\"billing\"}", "retention": {}, "compression": "zstd"}', 0, 2, 0, 3, 0, 0, 2, 2, 0, 296, 0, 0, 1);
SELECT pg_catalog.setval('golden.change_notes_place_seq', 6, true);
ALTER TABLE ONLY golden.change_notes
    ADD CONSTRAINT change_notes_pkey PRIMARY KEY (place);
ALTER TABLE ONLY golden.clock
    ADD CONSTRAINT clock_pkey PRIMARY KEY (slot);
ALTER TABLE ONLY golden.consumer_offsets
    ADD CONSTRAINT consumer_offsets_pkey PRIMARY KEY (stream_id, reference);
ALTER TABLE ONLY golden.consumer_stamps
    ADD CONSTRAINT consumer_stamps_pkey PRIMARY KEY (stream_id, reference);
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
CREATE INDEX change_notes_previous ON golden.change_notes USING btree (previous);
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
CREATE INDEX streams_emptied ON golden.streams USING btree ((((config ->> 'deleteAfter'::text))::bigint)) WHERE (config ? 'deleteAfter'::text);
ALTER TABLE ONLY golden.consumer_offsets
    ADD CONSTRAINT consumer_offsets_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.streams(stream_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.feed_pages
    ADD CONSTRAINT feed_pages_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.feeds(stream_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.job_inputs
    ADD CONSTRAINT job_inputs_job_id_fkey FOREIGN KEY (job_id) REFERENCES golden.jobs(job_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.publisher_marks
    ADD CONSTRAINT publisher_marks_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.streams(stream_id) ON DELETE CASCADE;
ALTER TABLE ONLY golden.runs
    ADD CONSTRAINT runs_object_number_fkey FOREIGN KEY (object_number) REFERENCES golden.objects(number);
ALTER TABLE ONLY golden.runs
    ADD CONSTRAINT runs_stream_id_fkey FOREIGN KEY (stream_id) REFERENCES golden.streams(stream_id);
GRANT SELECT,USAGE ON SEQUENCE golden.change_notes_place_seq TO PUBLIC;
