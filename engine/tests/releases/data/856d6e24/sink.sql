SELECT pg_catalog.set_config('search_path', '', false);
CREATE TABLE public.sluice_counts (
    sequence bigint NOT NULL,
    id uuid NOT NULL,
    id_text text,
    product numeric(20,0) NOT NULL,
    product_text text,
    units numeric(20,0) NOT NULL,
    shortfall numeric(20,0) NOT NULL,
    taken_at timestamp with time zone NOT NULL,
    applied_at timestamp with time zone NOT NULL
);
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
    product_text text,
    user_text text,
    reservation_text text,
    note_bytes bytea,
    basket_uuid uuid,
    basket_text text,
    basket_version smallint,
    basket_item smallint,
    basket_item_count smallint,
    basket_drawn boolean,
    traceparent text,
    CONSTRAINT sluice_orders_state_check CHECK ((state = ANY (ARRAY['held'::text, 'sold'::text, 'cancelled'::text, 'expired'::text])))
)
WITH (fillfactor='75');
CREATE TABLE public.sluice_returns (
    sequence bigint NOT NULL,
    id uuid NOT NULL,
    id_text text,
    order_id uuid NOT NULL,
    order_text text,
    version smallint NOT NULL,
    item smallint NOT NULL,
    item_count smallint NOT NULL,
    drawn boolean NOT NULL,
    product numeric(20,0) NOT NULL,
    product_text text,
    user_id numeric(20,0) NOT NULL,
    user_text text,
    quantity numeric(20,0) NOT NULL,
    written_off boolean NOT NULL,
    keeps_limit boolean NOT NULL,
    returned_at timestamp with time zone NOT NULL
);
CREATE VIEW public.sluice_items AS
 SELECT i.order_id,
    i.order_text,
    i.version,
    i.item,
    i.item_count,
    i.drawn,
    i.reservation,
    i.product,
    i.product_text,
    i.user_id,
    i.user_text,
    i.quantity,
    i.state,
    i.reason,
    i.deadline,
    i.note_bytes,
    i.sequence,
    i.updated_at,
    ((count(*) OVER w = i.item_count) AND (min((i.sequence - i.item)) OVER w = max((i.sequence - i.item)) OVER w) AND (i.reason IS DISTINCT FROM '4000000002'::bigint)) AS complete,
    ( SELECT COALESCE(sum(r.quantity), (0)::numeric) AS "coalesce"
           FROM public.sluice_returns r
          WHERE ((r.order_id = i.order_id) AND (r.product = i.product) AND (r.drawn = i.drawn) AND (r.sequence > i.sequence))) AS returned
   FROM ( SELECT o.order_id,
            o.order_text,
            o.version,
            o.item,
            o.item_count,
            o.drawn,
            o.reservation,
            o.product,
            o.product_text,
            o.user_id,
            o.user_text,
            o.quantity,
            o.state,
            o.reason,
            o.deadline,
            o.note_bytes,
            o.sequence,
            o.updated_at,
            ((o.version = first_value(o.version) OVER w) AND (o.item_count = first_value(o.item_count) OVER w)) AS is_current
           FROM ( SELECT sluice_orders.basket_uuid AS order_id,
                    sluice_orders.basket_text AS order_text,
                    sluice_orders.basket_version AS version,
                    sluice_orders.basket_item AS item,
                    sluice_orders.basket_item_count AS item_count,
                    sluice_orders.basket_drawn AS drawn,
                    sluice_orders.reservation,
                    sluice_orders.product,
                    sluice_orders.product_text,
                    sluice_orders.user_id,
                    sluice_orders.user_text,
                    sluice_orders.quantity,
                    sluice_orders.state,
                    sluice_orders.reason,
                    sluice_orders.deadline,
                    sluice_orders.note_bytes,
                    sluice_orders.sequence,
                    sluice_orders.updated_at
                   FROM public.sluice_orders
                  WHERE (sluice_orders.basket_uuid IS NOT NULL)
                UNION ALL
                 SELECT sluice_orders.reservation,
                    sluice_orders.reservation_text,
                    (1)::smallint AS int2,
                    (1)::smallint AS int2,
                    (1)::smallint AS int2,
                    false,
                    sluice_orders.reservation,
                    sluice_orders.product,
                    sluice_orders.product_text,
                    sluice_orders.user_id,
                    sluice_orders.user_text,
                    sluice_orders.quantity,
                    sluice_orders.state,
                    sluice_orders.reason,
                    sluice_orders.deadline,
                    sluice_orders.note_bytes,
                    sluice_orders.sequence,
                    sluice_orders.updated_at
                   FROM public.sluice_orders
                  WHERE (sluice_orders.basket_uuid IS NULL)) o
          WINDOW w AS (PARTITION BY o.order_id, o.order_text ORDER BY o.sequence DESC)) i
  WHERE i.is_current
  WINDOW w AS (PARTITION BY i.order_id, i.order_text);
CREATE TABLE public.sluice_skipped (
    group_name text NOT NULL,
    sequence bigint NOT NULL,
    reservation uuid NOT NULL,
    cause text NOT NULL,
    noted_at timestamp with time zone DEFAULT now() NOT NULL
);
INSERT INTO public.sluice_counts VALUES
	(135, '1cbd8dba-8a61-897d-b33d-2dc2747fc00a', 'COUNT-1', 8000000000000021, 'SHORT', 2, 1, '2200-01-03 00:00:24.546+00', '2200-01-03 00:00:24.546+00');
INSERT INTO public.sluice_cursors VALUES
	('postgres-sink', 0, 0, 144),
	('postgres-sink', 1, 0, 144),
	('postgres-sink', 2, 0, 144),
	('postgres-sink', 3, 0, 144),
	('postgres-sink', 4, 0, 144),
	('postgres-sink', 5, 0, 144),
	('postgres-sink', 6, 0, 144),
	('postgres-sink', 7, 0, 144),
	('postgres-sink', 8, 0, 144),
	('postgres-sink', 9, 0, 144),
	('postgres-sink', 10, 0, 144),
	('postgres-sink', 11, 0, 144),
	('postgres-sink', 12, 0, 144),
	('postgres-sink', 13, 0, 144),
	('postgres-sink', 14, 0, 144),
	('postgres-sink', 15, 0, 144),
	('postgres-sink', 16, 0, 144),
	('postgres-sink', 17, 0, 144),
	('postgres-sink', 18, 0, 144),
	('postgres-sink', 19, 0, 144),
	('postgres-sink', 20, 0, 144),
	('postgres-sink', 21, 0, 144),
	('postgres-sink', 22, 0, 144),
	('postgres-sink', 23, 0, 144),
	('postgres-sink', 24, 0, 144),
	('postgres-sink', 25, 0, 144),
	('postgres-sink', 39, 0, 144),
	('postgres-sink', 26, 0, 144),
	('postgres-sink', 27, 0, 144),
	('postgres-sink', 28, 0, 144),
	('postgres-sink', 29, 0, 144),
	('postgres-sink', 30, 0, 144),
	('postgres-sink', 31, 0, 144),
	('postgres-sink', 32, 0, 144),
	('postgres-sink', 33, 0, 144),
	('postgres-sink', 34, 0, 144),
	('postgres-sink', 35, 0, 144),
	('postgres-sink', 36, 0, 144),
	('postgres-sink', 37, 0, 144),
	('postgres-sink', 38, 0, 144),
	('postgres-sink', 40, 0, 144),
	('postgres-sink', 41, 0, 144),
	('postgres-sink', 42, 0, 144),
	('postgres-sink', 43, 0, 144),
	('postgres-sink', 44, 0, 144),
	('postgres-sink', 45, 0, 144),
	('postgres-sink', 46, 0, 144),
	('postgres-sink', 47, 0, 144),
	('postgres-sink', 48, 0, 144),
	('postgres-sink', 49, 0, 144),
	('postgres-sink', 50, 0, 144),
	('postgres-sink', 51, 0, 144),
	('postgres-sink', 52, 0, 144),
	('postgres-sink', 53, 0, 144),
	('postgres-sink', 54, 0, 144),
	('postgres-sink', 55, 0, 144),
	('postgres-sink', 56, 0, 144),
	('postgres-sink', 57, 0, 144),
	('postgres-sink', 58, 0, 144),
	('postgres-sink', 59, 0, 144),
	('postgres-sink', 60, 0, 144),
	('postgres-sink', 61, 0, 144),
	('postgres-sink', 62, 0, 144),
	('postgres-sink', 63, 0, 144);
INSERT INTO public.sluice_groups VALUES
	('postgres-sink', '9c88ae8c-824b-41cb-5c3e-93aba4109e5e', '2026-12-29 01:20:21.637669+00');
INSERT INTO public.sluice_orders VALUES
	('0699e991-b00a-707c-a614-e73af766b1b3', 2, 1, 2, 'sold', NULL, '2200-01-08 00:00:02.071+00', 6, '2200-01-01 00:00:02.071+00', '2200-01-01 00:00:02.445+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699e991-b1f2-74f7-a5a3-1403038620e3', 1, 1, 1, 'cancelled', 0, '2200-01-08 00:00:02.557+00', 8, '2200-01-01 00:00:02.557+00', '2200-01-01 00:00:02.845+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('2aac6c64-18e7-8d99-92e4-44f7d8b8a3b9', 8000000000000002, 5301121648421453870, 2, 'sold', NULL, '2200-01-08 00:00:03.381+00', 16, '2200-01-01 00:00:03.381+00', '2200-01-01 00:00:03.381+00', 'LIMITED', 'ann', 'OLD-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('e9b6d6d4-eb34-80f5-a723-490832928f0a', 8000000000000003, 9346719481748178650, 2, 'sold', NULL, '2200-01-08 00:00:03.636+00', 18, '2200-01-01 00:00:03.636+00', '2200-01-01 00:00:03.636+00', 'PLAIN', 'bob', 'OLD-2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('c881d18c-a6f3-8423-abd1-4193fa185b36', 8000000000000002, 4409294055613040010, 1, 'sold', NULL, '2200-01-08 00:00:03.826+00', 21, '2200-01-01 00:00:03.826+00', '2200-01-01 00:00:03.826+00', 'LIMITED', 'cy', 'OLD-3', NULL, 'c881d18c-a6f3-8423-abd1-4193fa185b36', 'OLD-3', 1, 1, 2, false, NULL),
	('cdde9f7e-9d7c-83ba-a00f-1f119330eec3', 8000000000000003, 4409294055613040010, 1, 'sold', NULL, '2200-01-08 00:00:03.826+00', 22, '2200-01-01 00:00:03.826+00', '2200-01-01 00:00:03.826+00', 'PLAIN', 'cy', NULL, NULL, 'c881d18c-a6f3-8423-abd1-4193fa185b36', 'OLD-3', 1, 2, 2, false, NULL),
	('242602d3-ec4d-8b0d-b2f4-e40b29d8f7ae', 8000000000000003, 17027878998284435605, 3, 'sold', NULL, '2200-01-08 00:00:04.063+00', 24, '2200-01-01 00:00:04.063+00', '2200-01-01 00:00:04.063+00', 'PLAIN', 'dan', 'OLD-4', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('c1c2d34e-84ab-8b84-a5d9-c98a491f0b06', 8000000000000003, 9594403195376995259, 1, 'cancelled', 0, '2200-01-08 00:00:04.455+00', 28, '2200-01-01 00:00:04.455+00', '2200-01-01 00:00:04.677+00', 'PLAIN', 'eve', 'OLD-5', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('e79fb34a-b67d-8a8b-9e9e-6e5b1db01cdd', 8000000000000004, 10574076137856366603, 1, 'sold', NULL, '2200-01-01 00:15:04.737+00', 30, '2200-01-01 00:00:04.737+00', '2200-01-01 00:00:04.737+00', 'SEASON', 'fay', 'OLD-6', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-645a-73c7-b88b-19b8de82571e', 4, 2, 1, 'sold', NULL, '2200-01-03 00:15:01.134+00', 35, '2200-01-03 00:00:01.134+00', '2200-01-03 00:00:01.445+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-66ab-71d0-9892-5a06b4a3e62b', 5, 2, 1, 'sold', NULL, '2200-01-03 00:15:01.718+00', 40, '2200-01-03 00:00:01.718+00', '2200-01-03 00:00:02.106+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-6b19-72d1-9ade-815d63ab38cc', 1, 3, 3, 'held', NULL, '2200-01-10 00:00:02.852+00', 49, '2200-01-03 00:00:02.852+00', '2200-01-03 00:00:02.852+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('00000000-0000-0000-0000-000000000003', 3, 3, 1000, 'held', NULL, '2200-01-10 00:00:03.266+00', 50, '2200-01-03 00:00:03.266+00', '2200-01-03 00:00:03.266+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-6dc5-7027-8606-12b26074e6e9', 2, 4, 2, 'sold', NULL, '2200-01-10 00:00:03.536+00', 52, '2200-01-03 00:00:03.536+00', '2200-01-03 00:00:03.993+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-6fd1-706b-afe3-9b5e2be2b4df', 1, 5, 1, 'cancelled', 9, '2200-01-10 00:00:04.074+00', 54, '2200-01-03 00:00:04.074+00', '2200-01-03 00:00:04.307+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-7120-74bb-9e6c-07b82dd2add1', 6, 6, 1, 'expired', NULL, '2200-01-03 00:00:04.492+00', 56, '2200-01-03 00:00:04.392+00', '2200-01-03 00:00:04.494+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-729a-751d-9ccc-1e22e6c2c39a', 6, 7, 1, 'sold', NULL, '2200-01-03 00:00:04.872+00', 59, '2200-01-03 00:00:04.772+00', '2200-01-03 00:00:05.275+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-7e75-7653-9419-c0781a682a5b', 10, 10, 2, 'held', NULL, '2200-01-10 00:00:07.804+00', 68, '2200-01-03 00:00:07.804+00', '2200-01-03 00:00:07.804+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-5507-7ba9-b5ad-e751a42c5bc2', 10, 12, 1, 'held', NULL, '2200-01-10 00:00:08.052+00', 69, '2200-01-03 00:00:08.052+00', '2200-01-03 00:00:08.052+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-86b7-70aa-b1a4-4c928473ea0e', 1, 20, 1, 'cancelled', 3, '2200-01-10 00:00:09.925+00', 77, '2200-01-03 00:00:09.925+00', '2200-01-03 00:00:10.291+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-acf1-7652-900f-e992a3dae881', 20, 30, 1, 'held', NULL, '2200-01-10 00:00:19.702+00', 88, '2200-01-03 00:00:19.702+00', '2200-01-03 00:00:19.702+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('b581343c-54ff-89a1-b0dd-a45e5b2b8356', 8000000000000017, 8138964138635415773, 1, 'cancelled', 4000000002, '2200-01-10 00:00:22.674+00', 111, '2200-01-03 00:00:22.674+00', '2200-01-03 00:00:22.825+00', 'SIZE-S', 'gus', 'CART-1', '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 1, 1, 3, false, NULL),
	('79fb7547-6fc5-80a3-bc7e-5cb497fe9975', 8000000000000019, 8138964138635415773, 1, 'cancelled', 4000000002, '2200-01-10 00:00:22.674+00', 112, '2200-01-03 00:00:22.674+00', '2200-01-03 00:00:22.825+00', 'KIT', 'gus', NULL, '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 1, 2, 3, false, NULL),
	('30c8dfd2-1f86-8232-9782-269a167ea914', 8000000000000020, 8138964138635415773, 2, 'cancelled', 4000000002, '2200-01-10 00:00:22.674+00', 113, '2200-01-03 00:00:22.674+00', '2200-01-03 00:00:22.825+00', 'PAD', 'gus', NULL, '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 1, 3, 3, true, NULL),
	('c9361243-c832-8a81-86ff-c3ebfb8c1786', 8000000000000018, 8138964138635415773, 2, 'sold', NULL, '2200-01-10 00:00:22.674+00', 117, '2200-01-03 00:00:22.825+00', '2200-01-03 00:00:22.974+00', 'SIZE-M', 'gus', NULL, '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 1, 3, false, NULL),
	('c0b18872-f5c7-8047-83e5-b04774a6f474', 8000000000000019, 8138964138635415773, 2, 'sold', NULL, '2200-01-10 00:00:22.674+00', 118, '2200-01-03 00:00:22.825+00', '2200-01-03 00:00:22.974+00', 'KIT', 'gus', NULL, '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 2, 3, false, NULL),
	('02092e5b-d11e-873a-aaae-27462d160316', 8000000000000020, 8138964138635415773, 4, 'sold', NULL, '2200-01-10 00:00:22.674+00', 119, '2200-01-03 00:00:22.825+00', '2200-01-03 00:00:22.974+00', 'PAD', 'gus', NULL, '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 3, 3, true, NULL),
	('bc7f5421-bc96-8326-8fac-bbe9fe25b32f', 8000000000000017, 2532523595482124599, 1, 'held', NULL, '2200-01-10 00:00:23.372+00', 125, '2200-01-03 00:00:23.372+00', '2200-01-03 00:00:23.372+00', 'SIZE-S', 'hal', 'CART-2', NULL, 'bc7f5421-bc96-8326-8fac-bbe9fe25b32f', 'CART-2', 1, 1, 2, false, NULL),
	('3572e016-2290-88d8-b1ab-9ef4a1411044', 8000000000000020, 2532523595482124599, 1, 'held', NULL, '2200-01-10 00:00:23.372+00', 126, '2200-01-03 00:00:23.372+00', '2200-01-03 00:00:23.372+00', 'PAD', 'hal', NULL, NULL, 'bc7f5421-bc96-8326-8fac-bbe9fe25b32f', 'CART-2', 1, 2, 2, false, NULL),
	('fc033481-669d-8f48-9d87-d991ca70b16a', 8000000000000017, 13504928310686749298, 1, 'cancelled', 6, '2200-01-10 00:00:23.763+00', 129, '2200-01-03 00:00:23.763+00', '2200-01-03 00:00:23.878+00', 'SIZE-S', 'ida', 'CART-3', NULL, 'fc033481-669d-8f48-9d87-d991ca70b16a', 'CART-3', 1, 1, 2, false, NULL),
	('3ad7deb3-56ad-8bfd-a537-e4dd4f20ed34', 8000000000000020, 13504928310686749298, 1, 'cancelled', 6, '2200-01-10 00:00:23.763+00', 130, '2200-01-03 00:00:23.763+00', '2200-01-03 00:00:23.878+00', 'PAD', 'ida', NULL, NULL, 'fc033481-669d-8f48-9d87-d991ca70b16a', 'CART-3', 1, 2, 2, false, NULL),
	('7c07728c-9c97-8389-bc16-72b4e4f5cc86', 8000000000000021, 14013210113628916396, 2, 'held', NULL, '2200-01-10 00:00:24.228+00', 133, '2200-01-03 00:00:24.228+00', '2200-01-03 00:00:24.228+00', 'SHORT', 'jo', 'SHORT-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('22aa6147-dd20-8b6a-8dcc-7217dadc54e8', 8000000000000021, 2787297491921033056, 1, 'held', NULL, '2200-01-10 00:00:24.374+00', 134, '2200-01-03 00:00:24.374+00', '2200-01-03 00:00:24.374+00', 'SHORT', 'kim', 'SHORT-2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('c2ba6ede-5242-8d4f-b6fb-9f697978640e', 8000000000000016, 7106483370208201996, 1, 'held', NULL, '2200-01-06 00:00:21.812+00', 95, '2200-01-03 00:00:21.591+00', '2200-01-03 00:00:21.591+00', 'Größe/42', '007', '2200-1', '\x66c3bc722d64696368', NULL, NULL, NULL, NULL, NULL, NULL, '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'),
	('0699f3df-034a-76d0-89da-13f89620072f', 1, 667, 1, 'sold', NULL, '2200-01-10 00:00:41.949+00', 144, '2200-01-03 00:00:41.949+00', '2200-01-03 00:00:42.271+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.sluice_returns VALUES
	(25, '8f29904c-ea54-812d-8556-21b21772546f', 'OLD-RETURN', '242602d3-ec4d-8b0d-b2f4-e40b29d8f7ae', 'OLD-4', 1, 1, 1, false, 8000000000000003, 'PLAIN', 17027878998284435605, 'dan', 1, false, false, '2200-01-01 00:00:04.336+00'),
	(120, 'b07b0205-633e-878c-be79-779dcfc0d5df', 'RETURN-1', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 1, 2, false, 8000000000000019, 'KIT', 8138964138635415773, 'gus', 1, false, false, '2200-01-03 00:00:23.171+00'),
	(121, 'ef23c79f-f3ae-8a4f-9a3e-b4b994670d21', NULL, 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 2, 2, true, 8000000000000020, 'PAD', 8138964138635415773, 'gus', 2, false, false, '2200-01-03 00:00:23.171+00'),
	(124, 'e68dedfd-3e4b-8582-a3bd-af14fbf01128', 'RETURN-2', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 1, 1, false, 8000000000000018, 'SIZE-M', 8138964138635415773, 'gus', 1, true, true, '2200-01-03 00:00:23.257+00');
INSERT INTO public.sluice_skipped VALUES
	('postgres-sink', 142, '0699f3df-01b5-7352-82ce-e9a4a6a5be34', 'SQLSTATE 23514: new row for relation "sluice_orders" violates check constraint "refuse"', '2026-12-29 01:20:23.049469+00');
ALTER TABLE ONLY public.sluice_counts
    ADD CONSTRAINT sluice_counts_pkey PRIMARY KEY (sequence);
ALTER TABLE ONLY public.sluice_cursors
    ADD CONSTRAINT sluice_cursors_pkey PRIMARY KEY (group_name, partition);
ALTER TABLE ONLY public.sluice_gaps
    ADD CONSTRAINT sluice_gaps_pkey PRIMARY KEY (group_name, from_sequence, to_sequence);
ALTER TABLE ONLY public.sluice_groups
    ADD CONSTRAINT sluice_groups_pkey PRIMARY KEY (group_name);
ALTER TABLE ONLY public.sluice_orders
    ADD CONSTRAINT sluice_orders_pkey PRIMARY KEY (reservation);
ALTER TABLE ONLY public.sluice_returns
    ADD CONSTRAINT sluice_returns_pkey PRIMARY KEY (sequence);
ALTER TABLE ONLY public.sluice_skipped
    ADD CONSTRAINT sluice_skipped_pkey PRIMARY KEY (group_name, sequence);
CREATE INDEX sluice_orders_basket_text_idx ON public.sluice_orders USING btree (basket_text) WHERE (basket_text IS NOT NULL);
CREATE INDEX sluice_orders_basket_uuid_idx ON public.sluice_orders USING btree (basket_uuid) WHERE (basket_uuid IS NOT NULL);
CREATE INDEX sluice_orders_reservation_text_idx ON public.sluice_orders USING btree (reservation_text) WHERE (reservation_text IS NOT NULL);
CREATE INDEX sluice_orders_user_text_idx ON public.sluice_orders USING btree (user_text) WHERE (user_text IS NOT NULL);
CREATE INDEX sluice_returns_order_id_idx ON public.sluice_returns USING btree (order_id) WHERE (order_id IS NOT NULL);
CREATE INDEX sluice_returns_order_text_idx ON public.sluice_returns USING btree (order_text) WHERE (order_text IS NOT NULL);
