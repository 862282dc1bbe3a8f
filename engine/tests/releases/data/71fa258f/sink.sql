SELECT pg_catalog.set_config('search_path', '', false);
CREATE TABLE public.sluice_cursors (
    group_name text NOT NULL,
    partition smallint NOT NULL,
    began_after bigint NOT NULL,
    done_through bigint NOT NULL,
    CONSTRAINT sluice_cursors_began_after_check CHECK ((began_after >= 0)),
    CONSTRAINT sluice_cursors_check CHECK ((done_through >= began_after)),
    CONSTRAINT sluice_cursors_partition_check CHECK (((partition >= 0) AND (partition <= 63)))
)
WITH (fillfactor='20');
CREATE TABLE public.sluice_gaps (
    group_name text NOT NULL,
    from_sequence bigint NOT NULL,
    to_sequence bigint NOT NULL,
    noted_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE public.sluice_groups (
    group_name text NOT NULL,
    cluster uuid NOT NULL,
    noted_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE public.sluice_orders (
    reservation uuid NOT NULL,
    product numeric(20,0) NOT NULL,
    user_id numeric(20,0) NOT NULL,
    quantity numeric(20,0) NOT NULL,
    state text NOT NULL,
    reason bigint,
    deadline timestamp with time zone,
    sequence bigint NOT NULL,
    reserved_at timestamp with time zone,
    updated_at timestamp with time zone NOT NULL,
    CONSTRAINT sluice_orders_state_check CHECK ((state = ANY (ARRAY['held'::text, 'sold'::text, 'cancelled'::text, 'expired'::text])))
)
WITH (fillfactor='75');
CREATE TABLE public.sluice_skipped (
    group_name text NOT NULL,
    sequence bigint NOT NULL,
    reservation uuid NOT NULL,
    cause text NOT NULL,
    noted_at timestamp with time zone DEFAULT now() NOT NULL
);
INSERT INTO public.sluice_cursors VALUES
	('postgres-sink', 0, 0, 69),
	('postgres-sink', 1, 0, 69),
	('postgres-sink', 2, 0, 69),
	('postgres-sink', 3, 0, 69),
	('postgres-sink', 4, 0, 69),
	('postgres-sink', 5, 0, 69),
	('postgres-sink', 6, 0, 69),
	('postgres-sink', 7, 0, 69),
	('postgres-sink', 8, 0, 69),
	('postgres-sink', 9, 0, 69),
	('postgres-sink', 10, 0, 69),
	('postgres-sink', 11, 0, 69),
	('postgres-sink', 12, 0, 69),
	('postgres-sink', 13, 0, 69),
	('postgres-sink', 14, 0, 69),
	('postgres-sink', 15, 0, 69),
	('postgres-sink', 16, 0, 69),
	('postgres-sink', 17, 0, 69),
	('postgres-sink', 18, 0, 69),
	('postgres-sink', 19, 0, 69),
	('postgres-sink', 20, 0, 69),
	('postgres-sink', 21, 0, 69),
	('postgres-sink', 22, 0, 69),
	('postgres-sink', 23, 0, 69),
	('postgres-sink', 24, 0, 69),
	('postgres-sink', 25, 0, 69),
	('postgres-sink', 39, 0, 69),
	('postgres-sink', 26, 0, 69),
	('postgres-sink', 27, 0, 69),
	('postgres-sink', 28, 0, 69),
	('postgres-sink', 29, 0, 69),
	('postgres-sink', 30, 0, 69),
	('postgres-sink', 31, 0, 69),
	('postgres-sink', 32, 0, 69),
	('postgres-sink', 33, 0, 69),
	('postgres-sink', 34, 0, 69),
	('postgres-sink', 35, 0, 69),
	('postgres-sink', 36, 0, 69),
	('postgres-sink', 37, 0, 69),
	('postgres-sink', 38, 0, 69),
	('postgres-sink', 40, 0, 69),
	('postgres-sink', 41, 0, 69),
	('postgres-sink', 42, 0, 69),
	('postgres-sink', 43, 0, 69),
	('postgres-sink', 44, 0, 69),
	('postgres-sink', 45, 0, 69),
	('postgres-sink', 46, 0, 69),
	('postgres-sink', 47, 0, 69),
	('postgres-sink', 48, 0, 69),
	('postgres-sink', 49, 0, 69),
	('postgres-sink', 50, 0, 69),
	('postgres-sink', 51, 0, 69),
	('postgres-sink', 52, 0, 69),
	('postgres-sink', 53, 0, 69),
	('postgres-sink', 54, 0, 69),
	('postgres-sink', 55, 0, 69),
	('postgres-sink', 56, 0, 69),
	('postgres-sink', 57, 0, 69),
	('postgres-sink', 58, 0, 69),
	('postgres-sink', 59, 0, 69),
	('postgres-sink', 60, 0, 69),
	('postgres-sink', 61, 0, 69),
	('postgres-sink', 62, 0, 69),
	('postgres-sink', 63, 0, 69);
INSERT INTO public.sluice_groups VALUES
	('postgres-sink', '82302b17-b941-d8b8-bd1e-e744a6acfd77', '2026-12-26 22:42:33.262415+00');
INSERT INTO public.sluice_orders VALUES
	('0699e991-ad22-75f1-94ae-451c8470410b', 2, 1, 2, 'sold', NULL, '2200-01-08 00:00:01.316+00', 6, '2200-01-01 00:00:01.316+00', '2200-01-01 00:00:01.376+00'),
	('0699e991-ad69-777f-86b2-61602509a5d0', 1, 1, 1, 'cancelled', 0, '2200-01-08 00:00:01.387+00', 8, '2200-01-01 00:00:01.387+00', '2200-01-01 00:00:01.441+00'),
	('0699f3de-62ab-7051-a0df-72e81b41c99b', 4, 2, 1, 'sold', NULL, '2200-01-03 00:15:00.686+00', 13, '2200-01-03 00:00:00.686+00', '2200-01-03 00:00:00.755+00'),
	('0699f3de-631c-7545-9c3d-ec440a053430', 5, 2, 1, 'sold', NULL, '2200-01-03 00:15:00.798+00', 18, '2200-01-03 00:00:00.798+00', '2200-01-03 00:00:00.866+00'),
	('0699f3de-63c7-7165-b170-b1187ea9960e', 1, 3, 3, 'held', NULL, '2200-01-10 00:00:00.969+00', 27, '2200-01-03 00:00:00.969+00', '2200-01-03 00:00:00.969+00'),
	('00000000-0000-0000-0000-000000000003', 3, 3, 1000, 'held', NULL, '2200-01-10 00:00:01.059+00', 28, '2200-01-03 00:00:01.059+00', '2200-01-03 00:00:01.059+00'),
	('0699f3de-646f-71ca-9668-814ceebea031', 2, 4, 2, 'sold', NULL, '2200-01-10 00:00:01.138+00', 30, '2200-01-03 00:00:01.138+00', '2200-01-03 00:00:01.237+00'),
	('0699f3de-64e1-7548-9d45-df7e1992f9bb', 1, 5, 1, 'cancelled', 9, '2200-01-10 00:00:01.251+00', 32, '2200-01-03 00:00:01.251+00', '2200-01-03 00:00:01.326+00'),
	('0699f3de-653b-76b3-aefd-311e724cba5d', 6, 6, 1, 'expired', NULL, '2200-01-03 00:00:01.442+00', 35, '2200-01-03 00:00:01.342+00', '2200-01-03 00:00:01.443+00'),
	('0699f3de-658e-71e8-8508-5b2478831cc3', 6, 7, 1, 'sold', NULL, '2200-01-03 00:00:01.524+00', 37, '2200-01-03 00:00:01.424+00', '2200-01-03 00:00:01.651+00'),
	('0699f3de-6812-71f9-81e0-5cafdc2f54e4', 10, 10, 2, 'held', NULL, '2200-01-10 00:00:02.068+00', 46, '2200-01-03 00:00:02.068+00', '2200-01-03 00:00:02.068+00'),
	('0699f3de-4099-71c5-b080-dfb807074c0d', 10, 12, 1, 'held', NULL, '2200-01-10 00:00:02.133+00', 47, '2200-01-03 00:00:02.133+00', '2200-01-03 00:00:02.133+00'),
	('0699f3de-693a-77f0-9ae6-45382270c075', 1, 20, 1, 'cancelled', 3, '2200-01-10 00:00:02.364+00', 55, '2200-01-03 00:00:02.364+00', '2200-01-03 00:00:02.431+00'),
	('0699f3de-8384-76db-9a2b-71f2a3f521d9', 20, 30, 1, 'held', NULL, '2200-01-10 00:00:09.094+00', 66, '2200-01-03 00:00:09.094+00', '2200-01-03 00:00:09.094+00'),
	('0699f3de-8cf8-7649-a5e3-751188900082', 1, 667, 1, 'sold', NULL, '2200-01-10 00:00:11.514+00', 69, '2200-01-03 00:00:11.514+00', '2200-01-03 00:00:11.587+00');
INSERT INTO public.sluice_skipped VALUES
	('postgres-sink', 67, '0699f3de-8ca5-75d0-8bdb-8be515248144', 'SQLSTATE 23514: new row for relation "sluice_orders" violates check constraint "refuse"', '2026-12-26 22:42:33.455836+00');
ALTER TABLE ONLY public.sluice_cursors
    ADD CONSTRAINT sluice_cursors_pkey PRIMARY KEY (group_name, partition);
ALTER TABLE ONLY public.sluice_gaps
    ADD CONSTRAINT sluice_gaps_pkey PRIMARY KEY (group_name, from_sequence, to_sequence);
ALTER TABLE ONLY public.sluice_groups
    ADD CONSTRAINT sluice_groups_pkey PRIMARY KEY (group_name);
ALTER TABLE ONLY public.sluice_orders
    ADD CONSTRAINT sluice_orders_pkey PRIMARY KEY (reservation);
ALTER TABLE ONLY public.sluice_skipped
    ADD CONSTRAINT sluice_skipped_pkey PRIMARY KEY (group_name, sequence);
