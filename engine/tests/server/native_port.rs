//! What only the Rust client on the native port has: hashes of texts, batches, ledger times and the
//! tail of the events.

use std::collections::BTreeSet;
use std::time::Duration;

use sluice_client::{
    BanTerms, Cart, CartOutcome, Client, ConfirmOutcome, Count, Error, EventKind, ExtendOutcome,
    Lookup, ProductPut, ProductTerms, ReplaceOutcome, Replacement, ReservationKey,
    ReservationState, Start, StockChange, StockChangeOutcome, TicketIssuer, new_key_secret,
    new_reservation_id,
};
use sluice_protocol::drops::OfferTerms;
use sluice_testkit::buying::{TestDrop, buy, hold, hold_all, new_cart};
use sluice_testkit::harness::run;
use sluice_testkit::{TIMEOUT, TestServer};

use crate::scenarios::shop::HOUR_MS;

const SKU: &str = "SNK-AIR-42-BLK";

fn with_product(stock: u64, test: impl AsyncFnOnce(Client)) {
    let server = TestServer::start();
    run(async {
        let client =
            Client::connect(&server.url()).await.unwrap().with_deadline(Duration::from_secs(60));
        assert!(client.put_product(SKU, stock, ProductTerms::default()).await.unwrap().is_done());
        test(client).await;
    });
}

async fn try_hold(client: &Client, cart: Cart) -> Result<CartOutcome, Error> {
    Ok(client.hold_cart(&cart).await?.outcome)
}

/// Stock, free, held, sold and shortfall.
async fn counters(client: &Client) -> [u64; 5] {
    let product = client.product(SKU).await.unwrap().unwrap();
    [product.stock, product.free, product.held, product.sold, product.shortfall]
}

/// Returns a ledger time after all earlier changes, and waits until ledger time has passed it.
async fn next_moment(client: &Client) -> u64 {
    let now_ms = async || {
        client
            .cancel_order("clock", 0)
            .await
            .map(|it| sluice_protocol::outcome::Outcome::report(&it).at.unwrap().time_ms)
            .unwrap()
    };
    let moment_ms = now_ms().await + 1;
    while now_ms().await <= moment_ms {}
    moment_ms
}

#[test]
fn each_event_of_an_order_has_its_texts_and_its_note() {
    with_product(5, async |client| {
        buy(&client, &Cart::new("2026-000123", "ada").item(SKU, 1).with_note(*b"\xff\0")).await;
        let mut tail = client.tail(Start::Beginning).await.unwrap();
        let read = tail.next(Duration::ZERO).await.unwrap();
        let texts: Vec<_> = read
            .with_texts()
            .map(|(event, it)| (event.kind, it.product(), it.user(), it.id(), it.note()))
            .collect();
        let of_order =
            |kind| (kind, Some(SKU), Some("ada"), Some("2026-000123#1"), Some(&b"\xff\0"[..]));
        let of_product = |kind| (kind, Some(SKU), None, None, None);
        use EventKind::{Confirmed, Reserved, Restocked, TermsChanged};
        assert_eq!(
            texts,
            [
                of_product(TermsChanged),
                of_product(Restocked),
                of_order(Reserved),
                of_order(Confirmed)
            ]
        );
    });
}

#[test]
fn a_text_shares_no_outcome_with_its_hash() {
    with_product(5, async |client| {
        let by_staff = || Replacement::staff_order(7, [(SKU, 1)], "gift");
        let by_hash = by_staff().with_id(ReservationKey::from("A-1").id());
        assert!(client.replace_order(&by_hash).await.unwrap().is_done());
        let by_text = client.replace_order(&by_staff().with_id("A-1")).await.unwrap().outcome;
        assert!(matches!(by_text, ReplaceOutcome::IdConflict { .. }), "{by_text:?}");
        assert!(matches!(client.confirm_order("A-1").await, Ok(ConfirmOutcome::IdConflict { .. })));
        assert_eq!(client.order("A-1").await.unwrap(), None);

        // A consumer that knows only the hash can still end the hold.
        hold(&client, &Cart::new("A-2", "ada").item(SKU, 1)).await;
        assert!(client.cancel(ReservationKey::from("A-2#1").id(), 1).await.unwrap().is_released());
        assert_eq!(counters(&client).await, [5, 4, 0, 1, 0]);
    });
}

#[test]
fn a_search_for_products_takes_names_exactly() {
    with_product(5, async |client| {
        for (name, stock) in [("1234", 7), ("snk-air-42-blk", 1)] {
            assert!(
                client.put_product(name, stock, ProductTerms::default()).await.unwrap().is_done()
            );
        }
        assert!(matches!(
            try_hold(&client, new_cart("01234", 1, 1)).await,
            Ok(CartOutcome::UnknownProduct { .. })
        ));
        assert!(client.put_product("01234", 2, ProductTerms::default()).await.unwrap().is_done());
        let keys = ["01234", "1234", "nothing", SKU, "snk-air-42-blk"].map(Into::into);
        let found = client.find_products(&keys).await.unwrap();
        let stocks: Vec<_> = found.iter().map(|product| product.map(|it| it.stock)).collect();
        assert_eq!(stocks, [Some(2), Some(7), None, Some(5), Some(1)]);
        let too_long = try_hold(&client, new_cart(SKU, "x".repeat(129), 1)).await;
        assert!(matches!(too_long, Err(Error::InvalidSetting { setting: "user", .. })));
    });
}

#[test]
fn an_old_count_sells_no_unit_twice() {
    with_product(10, async |client| {
        let sell = async |name, units| buy(&client, &Cart::new(name, "ada").item(SKU, units)).await;
        sell("before", 1).await;
        let moment_ms = next_moment(&client).await;
        sell("after", 2).await;
        let delivery = StockChange::new(SKU, 10).with_key("delivery/7");
        assert!(client.restock_with(delivery).await.unwrap().is_done());
        let count = |units, time_ms| client.set_count(Count::new(SKU, units).taken_at(time_ms));
        assert!(count(5, moment_ms).await.unwrap().is_done());
        assert_eq!(counters(&client).await, [16, 13, 0, 3, 0]);
        for wrong_ms in [moment_ms - 1, moment_ms / 1000, moment_ms + 86_400_000] {
            assert!(matches!(count(9, wrong_ms).await, Ok(StockChangeOutcome::BadMoment { .. })));
        }
        assert!(client.seal(SKU).await.unwrap().is_sealed());
        assert!(matches!(count(6, moment_ms).await, Ok(StockChangeOutcome::Sealed { .. })));
        assert!(count(4, moment_ms).await.unwrap().is_done());
    });
}

/// The longest texts need many frames, entries and pages. Numbers share the frames.
#[test]
fn a_batch_of_long_texts_is_held_and_listed() {
    with_product(1 << 20, async |client| {
        let product = client.product_id(SKU).await.unwrap().unwrap();
        let cart_of = |n: u64| match n % 3 {
            0 => new_cart(product, n, 1),
            _ => Cart::new(format!("{n:_>122}"), format!("{:é>63}", n % 2))
                .item(SKU, 1)
                .with_note([b'n'; 256]),
        };
        let too_long = try_hold(&client, new_cart(SKU, "ada", 1).with_note([0; 257])).await;
        assert!(matches!(too_long, Err(Error::InvalidSetting { setting: "note", .. })));
        let held = hold_all(&client, &Vec::from_iter((1..=1500).map(cart_of))).await;

        let (mut ids, mut cursor) = (BTreeSet::new(), Some(0));
        while let Some(next) = cursor {
            let lookup = Lookup::of_product(SKU).state(ReservationState::Held).limit(700);
            let page = client.look_up(&lookup.cursor(next)).await.unwrap().unwrap();
            assert!(page.reservations.iter().all(|it| ids.insert(it.id_key().to_string())));
            cursor = page.next;
        }
        assert_eq!(ids, held.iter().map(|it| it.order.to_string()).collect());
        let of_user = Lookup::of_user(format!("{:é>63}", 1)).limit(1023);
        assert_eq!(client.look_up(&of_user).await.unwrap().unwrap().reservations.len(), 500);
        assert_eq!(client.look_up(&Lookup::of_product("nothing")).await.unwrap(), None);
    });
}

#[test]
fn bans_keep_their_names_when_others_are_removed() {
    with_product(5, async |client| {
        let bans = ["eve", "7", "mallory"].map(|user| (user.into(), BanTerms::default()));
        assert!(client.add_named_bans(&bans).await.iter().all(Result::is_ok));
        assert!(client.remove_bans(&[bans[0].0.id()]).await[0].is_ok());
        let listed = client.list_bans(0, 10).await.unwrap();
        assert_eq!(
            listed.iter().map(|ban| ban.user_key().to_string()).collect::<Vec<_>>(),
            ["7", "mallory"]
        );
        assert!(matches!(
            try_hold(&client, new_cart(SKU, "mallory", 1)).await,
            Ok(CartOutcome::Banned { .. })
        ));
        hold(&client, &new_cart(SKU, "eve", 1)).await;
    });
}

#[tokio::test]
async fn a_buyer_with_a_ticket_names_a_hold_time_and_consumers_learn_the_new_deadline() {
    let server = TestServer::start();
    let client = Client::builder().deadline(TIMEOUT / 4).connect(&server.url()).await.unwrap();
    let hour = Duration::from_millis(HOUR_MS);
    let put = ProductPut::new(7, 5).hold_age_max(2 * hour);
    assert!(client.put_product_with(put).await.unwrap().is_done());
    let secret = new_key_secret();
    let offered = TestDrop::new("drop").offer("7", OfferTerms::new(5));
    offered.terms(|terms| terms.needs_ticket = true).apply(&client).await;
    let _ = client.add_sale_key("drop", 1, &secret).await.unwrap();
    let now_ms = new_reservation_id().created_ms().unwrap();
    let issuer = TicketIssuer::new("drop", 1, &secret).unwrap();
    let ticket = issuer.issue_single_use(5, 0, now_ms - 60_000..=now_ms + HOUR_MS);

    let request = new_cart(7, 5, 1).hold_for(hour);
    let id = request.first_id();
    let refusal = try_hold(&client, request.clone()).await.unwrap();
    assert!(matches!(refusal, CartOutcome::BadTicket { .. }), "{refusal:?}");
    let outcome = try_hold(&client, request.with_ticket(ticket)).await.unwrap();
    let CartOutcome::Reserved { sequence, deadline_ms, at, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert_eq!(deadline_ms, at.time_ms + HOUR_MS);
    let later_ms = deadline_ms + HOUR_MS;
    let outcome = client.extend(id, later_ms).await.unwrap();
    assert!(matches!(outcome, ExtendOutcome::Held { deadline_ms, .. } if deadline_ms == later_ms));

    let tail = async || client.tail(Start::After(sequence)).await.unwrap();
    let event = tail().await.next(TIMEOUT).await.unwrap().events[0];
    assert_eq!(
        (event.kind, event.id, event.deadline_ms()),
        (EventKind::Extended, id, Some(later_ms))
    );
}
