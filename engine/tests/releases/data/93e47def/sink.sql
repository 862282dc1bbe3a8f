SELECT pg_catalog.set_config('search_path', '', false);
CREATE TABLE public.sluice_changes (
    sequence bigint NOT NULL,
    kind text NOT NULL,
    product numeric(20,0) NOT NULL,
    product_text text,
    id uuid NOT NULL,
    id_text text,
    quantity numeric(20,0) NOT NULL,
    definition bytea NOT NULL,
    changed_at timestamp with time zone NOT NULL
);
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
    round_drop text,
    round_slot timestamp with time zone,
    round_trial boolean,
    buyer_keys text,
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
    returned_at timestamp with time zone NOT NULL,
    round_drop text,
    round_slot timestamp with time zone,
    round_trial boolean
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
INSERT INTO public.sluice_changes VALUES
	(174, 'terms_changed', 8000000000000002, 'LIMITED', '00000000-0000-0000-0000-000000000000', NULL, 0, '\x117c2a7fe4d8026ee9', '2200-01-03 00:00:18.588+00'),
	(175, 'terms_changed', 8000000000000003, 'PLAIN', '00000000-0000-0000-0000-000000000000', NULL, 0, '\x117c2a7fe4d8026ee9', '2200-01-03 00:00:18.588+00'),
	(176, 'terms_changed', 8000000000000005, 'CARDED', '00000000-0000-0000-0000-000000000000', NULL, 0, '\x117c2a7fe4d8026ee9', '2200-01-03 00:00:18.588+00'),
	(221, 'terms_changed', 8000000000000002, 'LIMITED', '00000000-0000-0000-0000-000000000000', NULL, 0, '\x11d675906f1936a031', '2200-01-03 00:00:21.045+00'),
	(222, 'terms_changed', 8000000000000003, 'PLAIN', '00000000-0000-0000-0000-000000000000', NULL, 0, '\x11d675906f1936a031', '2200-01-03 00:00:21.045+00'),
	(223, 'terms_changed', 8000000000000006, 'HAT', '00000000-0000-0000-0000-000000000000', NULL, 0, '\x11d675906f1936a031', '2200-01-03 00:00:21.045+00'),
	(0, 'span', 249, '249', '00000000-0000-0000-0000-000000000000', '247', 248, '\x', '2200-01-03 00:00:34.776+00');
INSERT INTO public.sluice_counts VALUES
	(162, '1cbd8dba-8a61-897d-b33d-2dc2747fc00a', 'COUNT-1', 8000000000000026, 'SHORT', 2, 1, '2200-01-03 00:00:15.823+00', '2200-01-03 00:00:15.823+00');
INSERT INTO public.sluice_cursors VALUES
	('postgres-sink', 0, 0, 249),
	('postgres-sink', 1, 0, 249),
	('postgres-sink', 2, 0, 249),
	('postgres-sink', 3, 0, 249),
	('postgres-sink', 4, 0, 249),
	('postgres-sink', 5, 0, 249),
	('postgres-sink', 6, 0, 249),
	('postgres-sink', 7, 0, 249),
	('postgres-sink', 8, 0, 249),
	('postgres-sink', 9, 0, 249),
	('postgres-sink', 10, 0, 249),
	('postgres-sink', 11, 0, 249),
	('postgres-sink', 12, 0, 249),
	('postgres-sink', 13, 0, 249),
	('postgres-sink', 14, 0, 249),
	('postgres-sink', 15, 0, 249),
	('postgres-sink', 16, 0, 249),
	('postgres-sink', 17, 0, 249),
	('postgres-sink', 18, 0, 249),
	('postgres-sink', 19, 0, 249),
	('postgres-sink', 20, 0, 249),
	('postgres-sink', 21, 0, 249),
	('postgres-sink', 22, 0, 249),
	('postgres-sink', 23, 0, 249),
	('postgres-sink', 24, 0, 249),
	('postgres-sink', 25, 0, 249),
	('postgres-sink', 39, 0, 249),
	('postgres-sink', 26, 0, 249),
	('postgres-sink', 27, 0, 249),
	('postgres-sink', 28, 0, 249),
	('postgres-sink', 29, 0, 249),
	('postgres-sink', 30, 0, 249),
	('postgres-sink', 31, 0, 249),
	('postgres-sink', 32, 0, 249),
	('postgres-sink', 33, 0, 249),
	('postgres-sink', 34, 0, 249),
	('postgres-sink', 35, 0, 249),
	('postgres-sink', 36, 0, 249),
	('postgres-sink', 37, 0, 249),
	('postgres-sink', 38, 0, 249),
	('postgres-sink', 40, 0, 249),
	('postgres-sink', 41, 0, 249),
	('postgres-sink', 42, 0, 249),
	('postgres-sink', 43, 0, 249),
	('postgres-sink', 44, 0, 249),
	('postgres-sink', 45, 0, 249),
	('postgres-sink', 46, 0, 249),
	('postgres-sink', 47, 0, 249),
	('postgres-sink', 48, 0, 249),
	('postgres-sink', 49, 0, 249),
	('postgres-sink', 50, 0, 249),
	('postgres-sink', 51, 0, 249),
	('postgres-sink', 52, 0, 249),
	('postgres-sink', 53, 0, 249),
	('postgres-sink', 54, 0, 249),
	('postgres-sink', 55, 0, 249),
	('postgres-sink', 56, 0, 249),
	('postgres-sink', 57, 0, 249),
	('postgres-sink', 58, 0, 249),
	('postgres-sink', 59, 0, 249),
	('postgres-sink', 60, 0, 249),
	('postgres-sink', 61, 0, 249),
	('postgres-sink', 62, 0, 249),
	('postgres-sink', 63, 0, 249);
INSERT INTO public.sluice_groups VALUES
	('postgres-sink', 'b5233c21-d607-1fd5-2715-1487d7a1e2d1', '2027-01-02 00:16:43.022067+00');
INSERT INTO public.sluice_orders VALUES
	('0699e991-add6-75c2-b800-ebd6b423002a', 2, 1, 2, 'sold', NULL, '2200-01-08 00:00:01.501+00', 6, '2200-01-01 00:00:01.501+00', '2200-01-01 00:00:01.59+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699e991-ae7e-70ad-8f1e-60caa2693732', 1, 1, 1, 'cancelled', 0, '2200-01-08 00:00:01.67+00', 8, '2200-01-01 00:00:01.67+00', '2200-01-01 00:00:01.773+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('2aac6c64-18e7-8d99-92e4-44f7d8b8a3b9', 8000000000000002, 5301121648421453870, 2, 'sold', NULL, '2200-01-08 00:00:02.13+00', 16, '2200-01-01 00:00:02.13+00', '2200-01-01 00:00:02.13+00', 'LIMITED', 'ann', 'OLD-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('e9b6d6d4-eb34-80f5-a723-490832928f0a', 8000000000000003, 9346719481748178650, 2, 'sold', NULL, '2200-01-08 00:00:02.256+00', 18, '2200-01-01 00:00:02.256+00', '2200-01-01 00:00:02.256+00', 'PLAIN', 'bob', 'OLD-2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('c881d18c-a6f3-8423-abd1-4193fa185b36', 8000000000000002, 4409294055613040010, 1, 'sold', NULL, '2200-01-08 00:00:02.346+00', 21, '2200-01-01 00:00:02.346+00', '2200-01-01 00:00:02.346+00', 'LIMITED', 'cy', 'OLD-3', NULL, 'c881d18c-a6f3-8423-abd1-4193fa185b36', 'OLD-3', 1, 1, 2, false, NULL, NULL, NULL, NULL, NULL),
	('cdde9f7e-9d7c-83ba-a00f-1f119330eec3', 8000000000000003, 4409294055613040010, 1, 'sold', NULL, '2200-01-08 00:00:02.346+00', 22, '2200-01-01 00:00:02.346+00', '2200-01-01 00:00:02.346+00', 'PLAIN', 'cy', NULL, NULL, 'c881d18c-a6f3-8423-abd1-4193fa185b36', 'OLD-3', 1, 2, 2, false, NULL, NULL, NULL, NULL, NULL),
	('242602d3-ec4d-8b0d-b2f4-e40b29d8f7ae', 8000000000000003, 17027878998284435605, 3, 'sold', NULL, '2200-01-08 00:00:02.443+00', 24, '2200-01-01 00:00:02.443+00', '2200-01-01 00:00:02.443+00', 'PLAIN', 'dan', 'OLD-4', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('c1c2d34e-84ab-8b84-a5d9-c98a491f0b06', 8000000000000003, 9594403195376995259, 1, 'cancelled', 0, '2200-01-08 00:00:02.604+00', 28, '2200-01-01 00:00:02.604+00', '2200-01-01 00:00:02.714+00', 'PLAIN', 'eve', 'OLD-5', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('e79fb34a-b67d-8a8b-9e9e-6e5b1db01cdd', 8000000000000004, 10574076137856366603, 1, 'sold', NULL, '2200-01-01 00:15:02.807+00', 30, '2200-01-01 00:00:02.807+00', '2200-01-01 00:00:02.807+00', 'SEASON', 'fay', 'OLD-6', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('33b7c61e-3b51-8046-abc1-965ca8993d7a', 8000000000000005, 14764597324199272776, 1, 'sold', NULL, '2200-01-08 00:00:03.446+00', 36, '2200-01-01 00:00:03.446+00', '2200-01-01 00:00:03.446+00', 'CARDED', 'pia', 'OLD-7', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'card:0000000a-0000000000000001'),
	('ef14f6d1-370c-8d2d-8cc4-1393df56c8dd', 8000000000000008, 18297636060252690398, 2, 'sold', NULL, '2200-01-08 00:00:03.661+00', 48, '2200-01-01 00:00:03.661+00', '2200-01-01 00:00:03.716+00', 'TEE', 'ada', 'folded#1', NULL, 'ef14f6d1-370c-8d2d-8cc4-1393df56c8dd', 'folded#1', 1, 1, 3, false, NULL, 'daily', '2200-01-01 00:00:00+00', false, NULL),
	('c6e10c44-625b-8557-b6f8-0d47ec817b41', 8000000000000007, 18297636060252690398, 1, 'sold', NULL, '2200-01-08 00:00:03.661+00', 49, '2200-01-01 00:00:03.661+00', '2200-01-01 00:00:03.716+00', 'SEAT', 'ada', NULL, NULL, 'ef14f6d1-370c-8d2d-8cc4-1393df56c8dd', 'folded#1', 1, 2, 3, false, NULL, 'daily', '2200-01-01 00:00:00+00', false, NULL),
	('97219429-e2dc-8175-ba6d-be7def9cfdd6', 8000000000000009, 18297636060252690398, 1, 'sold', NULL, '2200-01-08 00:00:03.661+00', 50, '2200-01-01 00:00:03.661+00', '2200-01-01 00:00:03.716+00', 'HALL', 'ada', NULL, NULL, 'ef14f6d1-370c-8d2d-8cc4-1393df56c8dd', 'folded#1', 1, 3, 3, true, NULL, 'daily', '2200-01-01 00:00:00+00', false, NULL),
	('abbc9098-98cd-8ba9-bd0a-d4292e4e1c49', 8000000000000008, 7422080192894945294, 1, 'sold', NULL, '2200-01-08 00:00:03.819+00', 52, '2200-01-01 00:00:03.819+00', '2200-01-01 00:00:03.95+00', 'TEE', 'ben', 'swapped#1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'daily', '2200-01-01 00:00:00+00', false, NULL),
	('2a5e6a72-0942-8423-b3f6-dc1aac27013d', 8000000000000006, 7422080192894945294, 1, 'sold', 4000000004, '2200-01-08 00:00:04.051+00', 56, '2200-01-01 00:00:04.051+00', '2200-01-01 00:00:04.051+00', 'HAT', 'ben', 'SWAP-4', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'daily', '2200-01-01 00:00:00+00', false, NULL),
	('09d2d064-5830-8070-ac53-f65ecd81e169', 8000000000000008, 12768583754280363321, 1, 'held', NULL, '2200-01-08 00:00:04.141+00', 57, '2200-01-01 00:00:04.141+00', '2200-01-01 00:00:04.141+00', 'TEE', 'cem', 'slow#1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'daily', '2200-01-01 00:00:00+00', false, NULL),
	('0699f3de-642e-741e-9e47-62181428f4a1', 4, 2, 1, 'sold', NULL, '2200-01-03 00:15:01.073+00', 62, '2200-01-03 00:00:01.073+00', '2200-01-03 00:00:01.192+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-65a9-73d9-8ab1-834ce16e7fb9', 5, 2, 1, 'sold', NULL, '2200-01-03 00:15:01.457+00', 67, '2200-01-03 00:00:01.457+00', '2200-01-03 00:00:01.556+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-6856-73f4-bec4-0de8a30db5a7', 1, 3, 3, 'held', NULL, '2200-01-10 00:00:02.144+00', 76, '2200-01-03 00:00:02.144+00', '2200-01-03 00:00:02.144+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('00000000-0000-0000-0000-000000000003', 3, 3, 1000, 'held', NULL, '2200-01-10 00:00:02.266+00', 77, '2200-01-03 00:00:02.266+00', '2200-01-03 00:00:02.266+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-693d-77db-993e-7ec81f71665a', 2, 4, 2, 'sold', NULL, '2200-01-10 00:00:02.378+00', 79, '2200-01-03 00:00:02.378+00', '2200-01-03 00:00:02.515+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-6a24-718d-a57c-15d11d9e847f', 1, 5, 1, 'cancelled', 9, '2200-01-10 00:00:02.602+00', 81, '2200-01-03 00:00:02.602+00', '2200-01-03 00:00:02.722+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-6aec-7664-9cd3-319fa1082fe0', 6, 6, 1, 'expired', NULL, '2200-01-03 00:00:02.902+00', 83, '2200-01-03 00:00:02.802+00', '2200-01-03 00:00:02.902+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-6b98-73d3-be20-37e6d0dd66fd', 6, 7, 1, 'sold', NULL, '2200-01-03 00:00:03.071+00', 86, '2200-01-03 00:00:02.971+00', '2200-01-03 00:00:03.177+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-741d-7562-82b0-32d7d2954ea6', 10, 10, 2, 'held', NULL, '2200-01-10 00:00:05.153+00', 95, '2200-01-03 00:00:05.153+00', '2200-01-03 00:00:05.153+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-4b9c-7b41-a63c-89b83fec83a9', 10, 12, 1, 'held', NULL, '2200-01-10 00:00:05.294+00', 96, '2200-01-03 00:00:05.294+00', '2200-01-03 00:00:05.294+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-79b5-72d6-9303-bff3bd441295', 1, 20, 1, 'cancelled', 3, '2200-01-10 00:00:06.585+00', 104, '2200-01-03 00:00:06.585+00', '2200-01-03 00:00:06.663+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('0699f3de-9542-746d-bcc1-ab963a83a698', 20, 30, 1, 'held', NULL, '2200-01-10 00:00:13.64+00', 115, '2200-01-03 00:00:13.64+00', '2200-01-03 00:00:13.64+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('b581343c-54ff-89a1-b0dd-a45e5b2b8356', 8000000000000022, 8138964138635415773, 1, 'cancelled', 4000000002, '2200-01-10 00:00:14.816+00', 138, '2200-01-03 00:00:14.816+00', '2200-01-03 00:00:14.865+00', 'SIZE-S', 'gus', 'CART-1', '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 1, 1, 3, false, NULL, NULL, NULL, NULL, NULL),
	('79fb7547-6fc5-80a3-bc7e-5cb497fe9975', 8000000000000024, 8138964138635415773, 1, 'cancelled', 4000000002, '2200-01-10 00:00:14.816+00', 139, '2200-01-03 00:00:14.816+00', '2200-01-03 00:00:14.865+00', 'KIT', 'gus', NULL, '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 1, 2, 3, false, NULL, NULL, NULL, NULL, NULL),
	('30c8dfd2-1f86-8232-9782-269a167ea914', 8000000000000025, 8138964138635415773, 2, 'cancelled', 4000000002, '2200-01-10 00:00:14.816+00', 140, '2200-01-03 00:00:14.816+00', '2200-01-03 00:00:14.865+00', 'PAD', 'gus', NULL, '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 1, 3, 3, true, NULL, NULL, NULL, NULL, NULL),
	('c9361243-c832-8a81-86ff-c3ebfb8c1786', 8000000000000023, 8138964138635415773, 2, 'sold', NULL, '2200-01-10 00:00:14.816+00', 144, '2200-01-03 00:00:14.865+00', '2200-01-03 00:00:14.929+00', 'SIZE-M', 'gus', NULL, '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 1, 3, false, NULL, NULL, NULL, NULL, NULL),
	('c0b18872-f5c7-8047-83e5-b04774a6f474', 8000000000000024, 8138964138635415773, 2, 'sold', NULL, '2200-01-10 00:00:14.816+00', 145, '2200-01-03 00:00:14.865+00', '2200-01-03 00:00:14.929+00', 'KIT', 'gus', NULL, '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 2, 3, false, NULL, NULL, NULL, NULL, NULL),
	('02092e5b-d11e-873a-aaae-27462d160316', 8000000000000025, 8138964138635415773, 4, 'sold', NULL, '2200-01-10 00:00:14.816+00', 146, '2200-01-03 00:00:14.865+00', '2200-01-03 00:00:14.929+00', 'PAD', 'gus', NULL, '\x67696674', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 3, 3, true, NULL, NULL, NULL, NULL, NULL),
	('bc7f5421-bc96-8326-8fac-bbe9fe25b32f', 8000000000000022, 2532523595482124599, 1, 'held', NULL, '2200-01-10 00:00:15.143+00', 152, '2200-01-03 00:00:15.143+00', '2200-01-03 00:00:15.143+00', 'SIZE-S', 'hal', 'CART-2', NULL, 'bc7f5421-bc96-8326-8fac-bbe9fe25b32f', 'CART-2', 1, 1, 2, false, NULL, NULL, NULL, NULL, NULL),
	('3572e016-2290-88d8-b1ab-9ef4a1411044', 8000000000000025, 2532523595482124599, 1, 'held', NULL, '2200-01-10 00:00:15.143+00', 153, '2200-01-03 00:00:15.143+00', '2200-01-03 00:00:15.143+00', 'PAD', 'hal', NULL, NULL, 'bc7f5421-bc96-8326-8fac-bbe9fe25b32f', 'CART-2', 1, 2, 2, false, NULL, NULL, NULL, NULL, NULL),
	('fc033481-669d-8f48-9d87-d991ca70b16a', 8000000000000022, 13504928310686749298, 1, 'cancelled', 6, '2200-01-10 00:00:15.298+00', 156, '2200-01-03 00:00:15.298+00', '2200-01-03 00:00:15.345+00', 'SIZE-S', 'ida', 'CART-3', NULL, 'fc033481-669d-8f48-9d87-d991ca70b16a', 'CART-3', 1, 1, 2, false, NULL, NULL, NULL, NULL, NULL),
	('3ad7deb3-56ad-8bfd-a537-e4dd4f20ed34', 8000000000000025, 13504928310686749298, 1, 'cancelled', 6, '2200-01-10 00:00:15.298+00', 157, '2200-01-03 00:00:15.298+00', '2200-01-03 00:00:15.345+00', 'PAD', 'ida', NULL, NULL, 'fc033481-669d-8f48-9d87-d991ca70b16a', 'CART-3', 1, 2, 2, false, NULL, NULL, NULL, NULL, NULL),
	('7c07728c-9c97-8389-bc16-72b4e4f5cc86', 8000000000000026, 14013210113628916396, 2, 'held', NULL, '2200-01-10 00:00:15.629+00', 160, '2200-01-03 00:00:15.629+00', '2200-01-03 00:00:15.629+00', 'SHORT', 'jo', 'SHORT-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('c2ba6ede-5242-8d4f-b6fb-9f697978640e', 8000000000000021, 7106483370208201996, 1, 'held', NULL, '2200-01-06 00:00:14.107+00', 122, '2200-01-03 00:00:14.035+00', '2200-01-03 00:00:14.035+00', 'Größe/42', '007', '2200-1', '\x66c3bc722d64696368', NULL, NULL, NULL, NULL, NULL, NULL, '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01', NULL, NULL, NULL, NULL),
	('22aa6147-dd20-8b6a-8dcc-7217dadc54e8', 8000000000000026, 2787297491921033056, 1, 'held', NULL, '2200-01-10 00:00:15.722+00', 161, '2200-01-03 00:00:15.722+00', '2200-01-03 00:00:15.722+00', 'SHORT', 'kim', 'SHORT-2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('46dfa818-ddf6-8ecd-9143-515c0ab186d1', 8000000000000005, 2649589286272297614, 1, 'sold', NULL, '2200-01-10 00:00:18.122+00', 170, '2200-01-03 00:00:18.122+00', '2200-01-03 00:00:18.122+00', 'CARDED', 'quin', 'KEY-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'card:0000000a-0000000000000002 user:7258258800000'),
	('df213a04-fe3a-8c30-a97c-9015e145266b', 8000000000000005, 17691749955486724224, 1, 'held', NULL, '2200-01-10 00:00:18.182+00', 171, '2200-01-03 00:00:18.182+00', '2200-01-03 00:00:18.182+00', 'CARDED', 'rae', 'KEY-2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'user:7258258800000'),
	('22caf9f8-ed49-8756-9f34-59a765133728', 8000000000000029, 15245055035086260078, 1, 'cancelled', 4000000002, '2200-01-10 00:00:18.856+00', 182, '2200-01-03 00:00:18.856+00', '2200-01-03 00:00:18.904+00', 'RED', 'guest-1', 'MOVE-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('54d5257e-8dde-8ebb-8124-1b23053532f5', 8000000000000029, 16351038324658915056, 1, 'held', NULL, '2200-01-10 00:00:18.856+00', 183, '2200-01-03 00:00:18.904+00', '2200-01-03 00:00:18.904+00', 'RED', 'tia', NULL, NULL, '22caf9f8-ed49-8756-9f34-59a765133728', 'MOVE-1', 2, 1, 1, false, NULL, NULL, NULL, NULL, NULL),
	('7b3226df-6388-8655-85d6-e0ced6651f7d', 8000000000000029, 16722405792839670702, 1, 'sold', NULL, '2200-01-10 00:00:18.968+00', 185, '2200-01-03 00:00:18.968+00', '2200-01-03 00:00:18.968+00', 'RED', 'uma', 'SWAP-1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('39c80392-4019-89b7-87dc-afbb821400cf', 8000000000000030, 16722405792839670702, 1, 'sold', 4000000004, '2200-01-10 00:00:19.032+00', 189, '2200-01-03 00:00:19.032+00', '2200-01-03 00:00:19.032+00', 'BLUE', 'uma', 'SWAP-2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('9a76671e-6781-8393-9ba0-4cd58dc46793', 8000000000000030, 9686417533949188666, 1, 'sold', 4000000005, '2200-01-10 00:00:19.099+00', 193, '2200-01-03 00:00:19.099+00', '2200-01-03 00:00:19.099+00', 'BLUE', 'vic', 'SWAP-3', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('d42b0dca-0c03-8610-a039-8af13291b2cb', 8000000000000024, 4413787270587728918, 1, 'sold', NULL, '2200-01-10 00:00:19.191+00', 196, '2200-01-03 00:00:19.191+00', '2200-01-03 00:00:19.191+00', 'KIT', 'wes', 'PART-1', NULL, 'd42b0dca-0c03-8610-a039-8af13291b2cb', 'PART-1', 1, 1, 2, false, NULL, NULL, NULL, NULL, NULL),
	('93a0458c-57a4-82b6-892d-e4c89784c4c4', 8000000000000025, 4413787270587728918, 2, 'sold', NULL, '2200-01-10 00:00:19.191+00', 197, '2200-01-03 00:00:19.191+00', '2200-01-03 00:00:19.191+00', 'PAD', 'wes', NULL, NULL, 'd42b0dca-0c03-8610-a039-8af13291b2cb', 'PART-1', 1, 2, 2, true, NULL, NULL, NULL, NULL, NULL),
	('fe5ca264-a405-8903-9316-306e5908240c', 8000000000000008, 18297636060252690398, 2, 'sold', NULL, '2200-01-10 00:00:19.897+00', 204, '2200-01-03 00:00:19.897+00', '2200-01-03 00:00:19.949+00', 'TEE', 'ada', 'paid#1', NULL, 'fe5ca264-a405-8903-9316-306e5908240c', 'paid#1', 1, 1, 3, false, NULL, 'daily', '2200-01-03 00:00:00+00', false, NULL),
	('0631ef49-f8ff-8f8a-bf2f-ee01b79a8e9b', 8000000000000007, 18297636060252690398, 1, 'sold', NULL, '2200-01-10 00:00:19.897+00', 205, '2200-01-03 00:00:19.897+00', '2200-01-03 00:00:19.949+00', 'SEAT', 'ada', NULL, NULL, 'fe5ca264-a405-8903-9316-306e5908240c', 'paid#1', 1, 2, 3, false, NULL, 'daily', '2200-01-03 00:00:00+00', false, NULL),
	('730b51f6-340e-8fb3-9d9b-97e50834b26b', 8000000000000009, 18297636060252690398, 1, 'sold', NULL, '2200-01-10 00:00:19.897+00', 206, '2200-01-03 00:00:19.897+00', '2200-01-03 00:00:19.949+00', 'HALL', 'ada', NULL, NULL, 'fe5ca264-a405-8903-9316-306e5908240c', 'paid#1', 1, 3, 3, true, NULL, 'daily', '2200-01-03 00:00:00+00', false, NULL),
	('ee1ba7a0-9869-8d5c-be8a-ef9a9223b729', 8000000000000006, 18297636060252690398, 1, 'sold', 4000000004, '2200-01-10 00:00:20.118+00', 210, '2200-01-03 00:00:20.118+00', '2200-01-03 00:00:20.118+00', 'HAT', 'ada', 'SWAP-5', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'daily', '2200-01-03 00:00:00+00', false, NULL),
	('99a3a8cb-d334-81c7-858e-17f7d9d15c0b', 8000000000000008, 1679517044483748766, 1, 'cancelled', 4000000002, '2200-01-10 00:00:20.317+00', 214, '2200-01-03 00:00:20.317+00', '2200-01-03 00:00:20.437+00', 'TEE', 'guest-4', 'edited#1', '\x67696674', NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'daily', '2200-01-03 00:00:00+00', false, NULL),
	('710cfc20-218e-85cc-8686-22d2b94abe54', 8000000000000008, 16398409817418734071, 2, 'held', NULL, '2200-01-10 00:00:20.317+00', 215, '2200-01-03 00:00:20.437+00', '2200-01-03 00:00:20.437+00', 'TEE', 'dot', NULL, '\x67696674', '99a3a8cb-d334-81c7-858e-17f7d9d15c0b', 'edited#1', 2, 1, 2, false, NULL, 'daily', '2200-01-03 00:00:00+00', false, NULL),
	('d6e4908d-012d-8731-b08c-eab072975037', 8000000000000006, 16398409817418734071, 1, 'held', NULL, '2200-01-10 00:00:20.317+00', 216, '2200-01-03 00:00:20.437+00', '2200-01-03 00:00:20.437+00', 'HAT', 'dot', NULL, '\x67696674', '99a3a8cb-d334-81c7-858e-17f7d9d15c0b', 'edited#1', 2, 2, 2, false, NULL, 'daily', '2200-01-03 00:00:00+00', false, NULL),
	('d3907464-031e-8324-8e3a-7fc66a34872d', 8000000000000006, 2811231110488417006, 1, 'cancelled', 0, '2200-01-10 00:00:20.572+00', 218, '2200-01-03 00:00:20.572+00', '2200-01-03 00:00:20.673+00', 'HAT', 'eli', 'emptied#1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'daily', '2200-01-03 00:00:00+00', false, NULL),
	('2d0d3fe6-8a87-86ea-b633-54aba8de67cb', 8000000000000031, 5509567298233197658, 1, 'held', NULL, '2200-01-10 00:00:22.723+00', 228, '2200-01-03 00:00:22.723+00', '2200-01-03 00:00:22.723+00', 'PRIZE', 'gil', 'won#1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'raffle', NULL, false, NULL),
	('e0a30444-5f2f-8670-a068-a042f2532b44', 8000000000000033, 7641131913182982749, 1, 'held', NULL, '2200-01-10 00:00:23.537+00', 235, '2200-01-03 00:00:23.537+00', '2200-01-03 00:00:23.537+00', 'PAUSED', 'jan', 'paused#1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'paused', NULL, false, NULL),
	('4ed4c094-1071-8dea-a3b2-d5678f2efa4f', 8000000000000034, 7641131913182982749, 1, 'held', NULL, '2200-01-10 00:00:23.872+00', 238, '2200-01-03 00:00:23.872+00', '2200-01-03 00:00:23.872+00', 'ENDED', 'jan', 'ended#1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'ended', NULL, false, NULL),
	('b278721d-43cf-83d9-be76-51158673498f', 8000000000000035, 7641131913182982749, 1, 'cancelled', 4000000006, '2200-01-10 00:00:24.28+00', 242, '2200-01-03 00:00:24.28+00', '2200-01-03 00:00:24.544+00', 'CALLED-OFF', 'jan', 'called-off#1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'called-off', NULL, false, NULL),
	('3d6272a6-6e7a-8d9c-a85d-a63744080cbb', 8000000000000005, 16820384788845111932, 1, 'sold', NULL, '2200-01-10 00:00:18.471+00', 173, '2200-01-03 00:00:18.471+00', '2200-01-03 00:00:18.471+00', 'CARDED', NULL, 'KEY-3', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
	('fa08fc2c-ebc4-8c3b-9c3d-280789e08650', 8000000000000006, 3575917587005994454, 2, 'sold', NULL, '2200-01-10 00:00:20.8+00', 220, '2200-01-03 00:00:20.8+00', '2200-01-03 00:00:20.915+00', 'HAT', NULL, 'erased#1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 'daily', '2200-01-03 00:00:00+00', false, NULL),
	('0699f3de-e766-706a-bb12-700485d3d955', 1, 667, 1, 'sold', NULL, '2200-01-10 00:00:34.672+00', 249, '2200-01-03 00:00:34.672+00', '2200-01-03 00:00:34.776+00', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.sluice_returns VALUES
	(25, '8f29904c-ea54-812d-8556-21b21772546f', 'OLD-RETURN', '242602d3-ec4d-8b0d-b2f4-e40b29d8f7ae', 'OLD-4', 1, 1, 1, false, 8000000000000003, 'PLAIN', 17027878998284435605, 'dan', 1, false, false, '2200-01-01 00:00:02.529+00', NULL, NULL, NULL),
	(53, '07964125-98ad-8ae4-9bbf-e51e7e7a68fe', 'exchange:SWAP-4', 'abbc9098-98cd-8ba9-bd0a-d4292e4e1c49', 'swapped#1', 1, 1, 1, false, 8000000000000008, 'TEE', 7422080192894945294, 'ben', 1, false, false, '2200-01-01 00:00:04.051+00', 'daily', '2200-01-01 00:00:00+00', false),
	(147, 'b07b0205-633e-878c-be79-779dcfc0d5df', 'RETURN-1', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 1, 2, false, 8000000000000024, 'KIT', 8138964138635415773, 'gus', 1, false, false, '2200-01-03 00:00:15+00', NULL, NULL, NULL),
	(148, 'ef23c79f-f3ae-8a4f-9a3e-b4b994670d21', NULL, 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 2, 2, true, 8000000000000025, 'PAD', 8138964138635415773, 'gus', 2, false, false, '2200-01-03 00:00:15+00', NULL, NULL, NULL),
	(151, 'e68dedfd-3e4b-8582-a3bd-af14fbf01128', 'RETURN-2', 'b581343c-54ff-89a1-b0dd-a45e5b2b8356', 'CART-1', 2, 1, 1, false, 8000000000000023, 'SIZE-M', 8138964138635415773, 'gus', 1, true, true, '2200-01-03 00:00:15.076+00', NULL, NULL, NULL),
	(186, 'b8eb5fad-cc2c-875a-bf23-4e0134facc2d', 'exchange:SWAP-2', '7b3226df-6388-8655-85d6-e0ced6651f7d', 'SWAP-1', 1, 1, 1, false, 8000000000000029, 'RED', 16722405792839670702, 'uma', 1, false, false, '2200-01-03 00:00:19.032+00', NULL, NULL, NULL),
	(190, '3da57ce4-3dd2-860c-9d32-d8a1fe80583d', 'transfer:SWAP-3', '39c80392-4019-89b7-87dc-afbb821400cf', 'SWAP-2', 1, 1, 1, false, 8000000000000030, 'BLUE', 16722405792839670702, 'uma', 1, false, true, '2200-01-03 00:00:19.099+00', NULL, NULL, NULL),
	(198, 'e2da6242-9b6a-894f-aa7e-efe3ece53abb', 'PART-RETURN', 'd42b0dca-0c03-8610-a039-8af13291b2cb', 'PART-1', 1, 1, 1, true, 8000000000000025, 'PAD', 4413787270587728918, 'wes', 1, false, false, '2200-01-03 00:00:19.286+00', NULL, NULL, NULL),
	(207, '703f86d2-2730-88f7-88c0-e3f4b465e80c', 'exchange:SWAP-5', 'fe5ca264-a405-8903-9316-306e5908240c', 'paid#1', 1, 1, 1, false, 8000000000000008, 'TEE', 18297636060252690398, 'ada', 1, false, false, '2200-01-03 00:00:20.118+00', 'daily', '2200-01-03 00:00:00+00', false),
	(211, '22f029dd-a245-8185-9b56-13e3b22d0223', 'RETURN-4', 'ef14f6d1-370c-8d2d-8cc4-1393df56c8dd', 'folded#1', 1, 1, 1, false, 8000000000000008, 'TEE', 18297636060252690398, 'ada', 1, false, false, '2200-01-03 00:00:20.206+00', 'daily', '2200-01-01 00:00:00+00', false);
INSERT INTO public.sluice_skipped VALUES
	('postgres-sink', 247, '0699f3de-e6df-75ad-9b67-a2f8a4424fb0', 'SQLSTATE 23514: new row for relation "sluice_orders" violates check constraint "refuse"', '2027-01-02 00:16:43.736409+00');
ALTER TABLE ONLY public.sluice_changes
    ADD CONSTRAINT sluice_changes_pkey PRIMARY KEY (sequence);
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
