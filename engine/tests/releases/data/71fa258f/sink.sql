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
	('postgres-sink', 'f75b8732-c53c-1a33-34d4-0510a4da14a7', '2026-12-26 21:42:19.169501+00');
INSERT INTO public.sluice_orders VALUES
	('0699e991-acc6-733b-afe7-e887d5075722', 2, 1, 2, 'sold', NULL, '2200-01-08 00:00:01.227+00', 6, '2200-01-01 00:00:01.227+00', '2200-01-01 00:00:01.37+00'),
	('0699e991-ad6d-77fb-a51f-895208048a0b', 1, 1, 1, 'cancelled', 0, '2200-01-08 00:00:01.413+00', 8, '2200-01-01 00:00:01.413+00', '2200-01-01 00:00:01.603+00'),
	('0699f3de-6514-7436-bc70-35b6ff45dad8', 4, 2, 1, 'sold', NULL, '2200-01-03 00:15:01.306+00', 13, '2200-01-03 00:00:01.306+00', '2200-01-03 00:00:01.513+00'),
	('0699f3de-666c-7462-b442-764d5b62f4f1', 5, 2, 1, 'sold', NULL, '2200-01-03 00:15:01.654+00', 18, '2200-01-03 00:00:01.654+00', '2200-01-03 00:00:01.927+00'),
	('0699f3de-683a-7372-82a3-adcc01701041', 1, 3, 3, 'held', NULL, '2200-01-10 00:00:02.108+00', 27, '2200-01-03 00:00:02.108+00', '2200-01-03 00:00:02.108+00'),
	('00000000-0000-0000-0000-000000000003', 3, 3, 1000, 'held', NULL, '2200-01-10 00:00:02.381+00', 28, '2200-01-03 00:00:02.381+00', '2200-01-03 00:00:02.381+00'),
	('0699f3de-6a0f-7353-89ae-f8a18961b2bc', 2, 4, 2, 'sold', NULL, '2200-01-10 00:00:02.59+00', 30, '2200-01-03 00:00:02.59+00', '2200-01-03 00:00:02.813+00'),
	('0699f3de-6b1b-7369-93b1-ac9e9d77b033', 1, 5, 1, 'cancelled', 9, '2200-01-10 00:00:02.849+00', 32, '2200-01-03 00:00:02.849+00', '2200-01-03 00:00:03.063+00'),
	('0699f3de-6c06-7150-842c-c6ea68e126da', 6, 6, 1, 'expired', NULL, '2200-01-03 00:00:03.179+00', 34, '2200-01-03 00:00:03.079+00', '2200-01-03 00:00:03.18+00'),
	('0699f3de-6cbe-7548-a6fb-c1963efbc982', 6, 7, 1, 'sold', NULL, '2200-01-03 00:00:03.373+00', 37, '2200-01-03 00:00:03.273+00', '2200-01-03 00:00:03.638+00'),
	('0699f3de-74f4-76a6-98e1-b92273998cca', 10, 10, 2, 'held', NULL, '2200-01-10 00:00:05.382+00', 46, '2200-01-03 00:00:05.382+00', '2200-01-03 00:00:05.382+00'),
	('0699f3de-4c44-703f-a6d4-f592603a6deb', 10, 12, 1, 'held', NULL, '2200-01-10 00:00:05.616+00', 47, '2200-01-03 00:00:05.616+00', '2200-01-03 00:00:05.616+00'),
	('0699f3de-78b0-73ff-a201-e420850cad59', 1, 20, 1, 'cancelled', 3, '2200-01-10 00:00:06.337+00', 55, '2200-01-03 00:00:06.337+00', '2200-01-03 00:00:06.545+00'),
	('0699f3de-98af-718b-b534-34d040c7d936', 20, 30, 1, 'held', NULL, '2200-01-10 00:00:14.512+00', 66, '2200-01-03 00:00:14.512+00', '2200-01-03 00:00:14.512+00'),
	('0699f3de-b13b-7004-95d6-a8fdb7d38ca0', 1, 667, 1, 'sold', NULL, '2200-01-10 00:00:20.805+00', 69, '2200-01-03 00:00:20.805+00', '2200-01-03 00:00:21.037+00');
INSERT INTO public.sluice_skipped VALUES
	('postgres-sink', 67, '0699f3de-b04d-70d2-ac27-f6f15cd3eb12', 'SQLSTATE 23514: new row for relation "sluice_orders" violates check constraint "refuse"', '2026-12-26 21:42:19.64965+00');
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
