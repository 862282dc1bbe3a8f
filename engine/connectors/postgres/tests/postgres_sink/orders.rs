//! End-to-end tests with a real server and a real PostgreSQL: each reservation is one order, in the
//! right state.

use sluice_client::{EventKind, GroupSettings, ProductTerms, Replacement, ReservationId, Start};
use sluice_postgres::PostgresSink;
use sluice_postgres::orders::{OrderState, OrdersTable};
use sluice_testkit::until;

use crate::fixture::{EXPIRING_PRODUCT, GROUP, SinkFixture, sell, start};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn each_reservation_is_one_order_and_each_event_takes_effect_once() {
    let mut shop = SinkFixture::open().await;
    shop.sell(2_000).await;
    let running_sink = start(shop.sink());
    shop.sell(2_000).await;
    shop.assert_orders_match().await;
    shop.assert_each_event_applied_once().await;
    let counts = running_sink.stop().await;
    assert_eq!(counts.events, shop.wait_until_caught_up().await);
    assert_eq!(
        (counts.repeated, counts.connection_losses, counts.gaps, counts.parked),
        (0, 0, 0, 0)
    );
    // The member left the group, so the server does not have to wait for its session timeout.
    assert_eq!(shop.client.group(GROUP).await.unwrap().unwrap().members, 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn events_that_are_delivered_again_have_no_second_effect() {
    let mut shop = SinkFixture::open().await;
    shop.sell(500).await;
    let running_sink = start(shop.sink());
    shop.assert_orders_match().await;
    running_sink.stop().await;
    let last = shop.wait_until_caught_up().await;
    assert!(shop.client.seek_group(GROUP, 0).await.unwrap().is_done());
    let running_sink = start(shop.sink().batch_max(100));
    until("all events to be acknowledged again", async || {
        shop.wait_until_caught_up().await >= last
    })
    .await;
    let counts = running_sink.stop().await;
    assert!(counts.repeated >= last, "{counts:?}");
    shop.assert_each_event_applied_once().await;
    shop.assert_orders_match().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn members_share_the_events_and_none_is_processed_twice() {
    let mut shop = SinkFixture::open().await;
    let members: Vec<_> = (0..3).map(|_| start(shop.sink().batch_max(64))).collect();
    shop.sell(6_000).await;
    shop.assert_orders_match().await;
    shop.assert_each_event_applied_once().await;
    let mut counts = Vec::new();
    for member in members {
        counts.push(member.stop().await.events);
    }
    assert_eq!(counts.iter().sum::<u64>(), shop.wait_until_caught_up().await);
    assert!(counts.iter().all(|events| *events > 0), "a member received no events: {counts:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_late_payment_turns_an_expired_order_into_a_sold_one() {
    let mut shop = SinkFixture::open().await;
    let running_sink = start(shop.sink());
    let id = shop.hold(EXPIRING_PRODUCT, 1, 1).await;
    shop.wait_until_caught_up().await;
    until("the order to expire in the table", async || {
        shop.orders().await.get(&id).is_some_and(|order| order.state == OrderState::Expired)
    })
    .await;
    shop.pay(id).await;
    shop.assert_orders_match().await;
    let order = shop.orders().await[&id];
    assert_eq!(order.state, OrderState::Sold);
    assert!(
        order.deadline_ms.is_some() && order.reserved_ms.is_some(),
        "the fields of the first event are kept"
    );
    running_sink.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_group_that_starts_late_has_the_orders_of_later_events() {
    let mut shop = SinkFixture::open().await;
    let early = shop.hold(1, 7, 2).await;
    let running_sink = start(shop.sink_with(shop.client.consume(GROUP).start(Start::End)));
    until("the group to exist", async || shop.client.group(GROUP).await.unwrap().is_some()).await;
    shop.pay(early).await;
    shop.hold(2, 8, 1).await;
    shop.assert_orders_match().await;
    let order = shop.orders().await[&early];
    assert_eq!((order.state, order.reserved_ms, order.deadline_ms), (OrderState::Sold, None, None));
    running_sink.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_group_with_a_filter_stores_only_events_of_its_kinds() {
    let mut shop = SinkFixture::open().await;
    let terms = GroupSettings { kinds: EventKind::Confirmed.bit(), ..GroupSettings::default() };
    let running_sink = start(shop.sink_with(shop.client.consume(GROUP).settings(terms)));
    shop.sell(200).await;
    shop.wait_until_caught_up().await;
    let orders = shop.orders().await;
    // `sell` pays a quarter of its 200 carts.
    assert_eq!(orders.len(), 50);
    assert!(orders.values().all(|order| order.state == OrderState::Sold));
    running_sink.stop().await;
    // The cursor has passed the events that the group had not selected. They are not reported as a
    // gap.
    let running_sink = start(shop.sink());
    sell(&shop.client, 8).await;
    shop.wait_until_caught_up().await;
    running_sink.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn the_largest_ids_are_stored_and_readable_in_sql() {
    let mut shop = SinkFixture::open().await;
    let terms = ProductTerms {
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 604_800_000,
        unlimited: true,
    };
    let product = u64::MAX - 1;
    let outcome = shop.client.put_product(product, 0, terms).await.unwrap();
    assert!(outcome.is_done(), "{outcome:?}");
    // The order of a cart has a text as its id.
    let id = ReservationId(u128::MAX - 1);
    let order = Replacement::staff_order(u64::MAX - 1, [(product, 1_000)], "gift").with_id(id);
    let outcome = shop.client.replace_order(&order).await.unwrap();
    assert!(outcome.is_done(), "{outcome:?}");
    shop.reserved.push(id);
    let running_sink = start(shop.sink());
    shop.assert_orders_match().await;
    let text = "SELECT replace(reservation::text, '-', ''), product::text, user_id::text FROM sluice_orders";
    let row = shop.connect().await.query_one(text, &[]).await.unwrap();
    assert_eq!(row.get::<_, String>(0), id.to_string());
    assert_eq!(row.get::<_, String>(1), product.to_string());
    assert_eq!(row.get::<_, String>(2), (u64::MAX - 1).to_string());
    running_sink.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
async fn a_single_event_is_written_without_a_full_batch() {
    // One event at a time. A sink that waited for a full batch would never write it.
    let mut shop = SinkFixture::open().await;
    let consumer = shop.client.consume(GROUP);
    let running_sink = start(PostgresSink::new(consumer, shop.target(), OrdersTable::default()));
    shop.wait_until_caught_up().await;
    for user in 0..20 {
        let id = shop.hold(3, user, 1).await;
        until("the order to appear in the table", async || shop.orders().await.contains_key(&id))
            .await;
    }
    running_sink.stop().await;
}
