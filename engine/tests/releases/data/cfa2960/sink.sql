SELECT pg_catalog.set_config('search_path', '', false);
CREATE TABLE public.sluice_cursors (
    group_name text NOT NULL,
    lane smallint NOT NULL,
    sequence bigint NOT NULL,
    CONSTRAINT sluice_cursors_lane_check CHECK (((lane >= 0) AND (lane <= 63))),
    CONSTRAINT sluice_cursors_sequence_check CHECK ((sequence >= 0))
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
    base bigint,
    noted_at timestamp with time zone DEFAULT now() NOT NULL,
    CONSTRAINT sluice_groups_base_check CHECK ((base >= 0))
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
CREATE TABLE public.sluice_undone (
    group_name text NOT NULL,
    sequence bigint NOT NULL,
    reservation uuid NOT NULL,
    cause text NOT NULL,
    noted_at timestamp with time zone DEFAULT now() NOT NULL
);
INSERT INTO public.sluice_cursors VALUES
	('orders', 0, 0),
	('orders', 1, 0),
	('orders', 2, 0),
	('orders', 3, 0),
	('orders', 4, 0),
	('orders', 5, 0),
	('orders', 6, 0),
	('orders', 7, 0),
	('orders', 8, 0),
	('orders', 9, 0),
	('orders', 10, 0),
	('orders', 11, 0),
	('orders', 12, 0),
	('orders', 13, 0),
	('orders', 14, 0),
	('orders', 16, 0),
	('orders', 17, 0),
	('orders', 18, 0),
	('orders', 19, 0),
	('orders', 20, 0),
	('orders', 21, 0),
	('orders', 22, 0),
	('orders', 23, 0),
	('orders', 24, 0),
	('orders', 25, 0),
	('orders', 26, 0),
	('orders', 27, 0),
	('orders', 28, 0),
	('orders', 29, 0),
	('orders', 30, 0),
	('orders', 15, 14),
	('orders', 31, 0),
	('orders', 32, 0),
	('orders', 33, 0),
	('orders', 34, 0),
	('orders', 35, 0),
	('orders', 36, 0),
	('orders', 37, 0),
	('orders', 38, 0),
	('orders', 40, 0),
	('orders', 41, 0),
	('orders', 42, 0),
	('orders', 43, 0),
	('orders', 44, 0),
	('orders', 45, 0),
	('orders', 46, 0),
	('orders', 47, 0),
	('orders', 48, 0),
	('orders', 49, 0),
	('orders', 50, 0),
	('orders', 51, 0),
	('orders', 52, 0),
	('orders', 53, 0),
	('orders', 55, 0),
	('orders', 56, 0),
	('orders', 57, 0),
	('orders', 58, 0),
	('orders', 59, 0),
	('orders', 60, 0),
	('orders', 61, 0),
	('orders', 54, 21),
	('orders', 39, 24),
	('orders', 62, 0),
	('orders', 63, 0);
INSERT INTO public.sluice_groups VALUES
	('orders', 21, '2026-12-26 21:42:03.191457+00');
INSERT INTO public.sluice_orders VALUES
	('0699e991-ab57-4b5b-0aba-c130dd9c6eb7', 1, 1, 1, 'held', NULL, '2200-01-08 00:00:00.872+00', 3, '2200-01-01 00:00:00.872+00', '2200-01-01 00:00:00.872+00'),
	('0699e991-ab83-55f3-b741-b6fc5d843e5a', 1, 2, 2, 'sold', NULL, '2200-01-08 00:00:00.909+00', 5, '2200-01-01 00:00:00.909+00', '2200-01-01 00:00:01.014+00'),
	('0699e991-ac1a-3317-008a-b5eed017846f', 1, 3, 1, 'cancelled', 9, '2200-01-08 00:00:01.061+00', 7, '2200-01-01 00:00:01.061+00', '2200-01-01 00:00:01.205+00'),
	('0699e991-ad03-58a1-7bcd-f10213e82121', 2, 1, 1, 'held', NULL, '2200-01-08 00:00:01.289+00', 10, '2200-01-01 00:00:01.289+00', '2200-01-01 00:00:01.289+00'),
	('0699e991-ad27-44c4-3c2d-300695182dab', 2, 2, 2, 'sold', NULL, '2200-01-08 00:00:01.328+00', 12, '2200-01-01 00:00:01.328+00', '2200-01-01 00:00:01.463+00'),
	('0699e991-add0-738d-baa5-2fbbb33c91c2', 2, 3, 1, 'cancelled', 9, '2200-01-08 00:00:01.496+00', 14, '2200-01-01 00:00:01.496+00', '2200-01-01 00:00:01.613+00'),
	('0699e991-ae7f-45f1-f916-c8aa37d3e544', 3, 1, 1, 'held', NULL, '2200-01-08 00:00:01.675+00', 17, '2200-01-01 00:00:01.675+00', '2200-01-01 00:00:01.675+00'),
	('0699e991-aea9-471b-210f-ff3597e5da9c', 3, 2, 2, 'sold', NULL, '2200-01-08 00:00:01.719+00', 19, '2200-01-01 00:00:01.719+00', '2200-01-01 00:00:01.87+00'),
	('0699e991-af8d-54d8-83bf-a1c086f57aea', 3, 3, 1, 'cancelled', 9, '2200-01-08 00:00:01.938+00', 21, '2200-01-01 00:00:01.938+00', '2200-01-01 00:00:02.093+00'),
	('0699e991-c028-620f-2bc7-06c29713f0fb', 1, 667, 1, 'sold', NULL, '2200-01-08 00:00:06.193+00', 24, '2200-01-01 00:00:06.193+00', '2200-01-01 00:00:06.443+00');
INSERT INTO public.sluice_undone VALUES
	('orders', 22, '0699e991-bed8-18bb-1f97-2415331fb077', '23514: new row for relation "sluice_orders" violates check constraint "refuse"', '2026-12-26 21:42:04.001686+00');
ALTER TABLE ONLY public.sluice_cursors
    ADD CONSTRAINT sluice_cursors_pkey PRIMARY KEY (group_name, lane);
ALTER TABLE ONLY public.sluice_gaps
    ADD CONSTRAINT sluice_gaps_pkey PRIMARY KEY (group_name, from_sequence, to_sequence);
ALTER TABLE ONLY public.sluice_groups
    ADD CONSTRAINT sluice_groups_pkey PRIMARY KEY (group_name);
ALTER TABLE ONLY public.sluice_orders
    ADD CONSTRAINT sluice_orders_pkey PRIMARY KEY (reservation);
ALTER TABLE ONLY public.sluice_undone
    ADD CONSTRAINT sluice_undone_pkey PRIMARY KEY (group_name, sequence);
