//! Tests the calls for sales, tickets, tiers and bans against a real server.
//!
//! Periods and rates are so long that no outcome depends on the speed of the machine.

use std::ops::RangeInclusive;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sluice_client::{
    BanOutcome, BanTerms, Client, Error, NOT_SCHEDULED, ProductId, ProductTerms, RateLimit,
    RateScope, RefusedField, Reserve, ReserveOutcome, SaleChange, SaleOutcome, SaleProductOutcome,
    Status, TicketFault, TicketIssuer, TierOutcome, TierTerms, UserId, new_key_secret,
};
use sluice_testkit::TestServer;
use tokio::task::JoinSet;

use crate::deadlines::long_deadlines;

const HOUR_MS: u64 = 3_600_000;
const PRODUCT: ProductId = ProductId(7);

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64
}

fn valid_period() -> RangeInclusive<u64> {
    now_ms() - HOUR_MS..=now_ms() + HOUR_MS
}

async fn connect(server: &TestServer) -> Client {
    long_deadlines().connect(&server.url()).await.unwrap()
}

/// Creates the sale `drop`, which is not scheduled, requires tickets, and has 10 units.
async fn prepare(client: &Client) -> TicketIssuer {
    let change = SaleChange { requires_ticket: Some(true), ..SaleChange::default() };
    assert!(client.put_sale("drop", change).await.unwrap().is_done());
    assert!(client.put_product(PRODUCT, 10, ProductTerms::default()).await.unwrap().is_done());
    assert!(client.add_sale_products("drop", &[PRODUCT]).await.remove(0).unwrap().is_done());
    let secret = new_key_secret();
    assert!(client.add_sale_key("drop", 1, &secret).await.unwrap().is_done());
    TicketIssuer::new("drop", 1, &secret).unwrap()
}

#[tokio::test]
async fn a_single_use_ticket_survives_an_early_click_even_as_a_retry() {
    let server = TestServer::start();
    let client = connect(&server).await;
    let issuer = prepare(&client).await;
    let order = |user| {
        Reserve::new(PRODUCT, user, 1).with_ticket(issuer.issue_single_use(user, 0, valid_period()))
    };
    let (first_attempt, retry) = (order(1), order(2));
    for order in [first_attempt, retry.with_id(retry.reservation_id())] {
        let outcome = client.reserve_with(order).await.unwrap();
        assert!(matches!(outcome, ReserveOutcome::NotOpen { opens_ms: NOT_SCHEDULED, .. }));
    }
    assert!(client.open_sale("drop").await.unwrap().is_done());
    let results = client.reserve_many(&[first_attempt, retry]).await;
    for result in results {
        assert!(matches!(result, Ok(ReserveOutcome::Reserved { repeated: false, .. })));
    }
}

#[tokio::test]
async fn the_refusal_of_a_retry_stays_after_its_reason_has_ended() {
    let server = TestServer::start();
    let client = connect(&server).await;
    let issuer = prepare(&client).await;
    assert!(client.open_sale("drop").await.unwrap().is_done());
    let ban = BanTerms { until_ms: now_ms() + HOUR_MS, reason: 3, cancels_holds: false };
    assert!(client.add_bans(&[(UserId(1), ban)]).await.remove(0).unwrap().is_done());
    let retry = |user| Reserve::new(PRODUCT, user, 1).with_id(sluice_client::new_reservation_id());
    let ticket = |user| issuer.issue(user, 0, valid_period());
    let (banned, missing) = (retry(1).with_ticket(ticket(1)), retry(2));
    let results = client.reserve_many(&[banned, missing]).await;
    let Ok(ReserveOutcome::Banned { until_ms, reason: 3, .. }) = results[0] else {
        panic!("{results:?}")
    };
    assert_eq!(until_ms, ban.until_ms);
    assert!(matches!(
        results[1],
        Ok(ReserveOutcome::BadTicket { fault: TicketFault::Missing, .. })
    ));
    assert!(client.remove_bans(&[UserId(1)]).await.remove(0).unwrap().is_done());
    for (order, expected) in
        [(banned, Status::Banned), (missing.with_ticket(ticket(2)), Status::BadTicket)]
    {
        let outcome = client.reserve_with(order).await.unwrap();
        assert_eq!(outcome, ReserveOutcome::RefusedEarlier { status: expected, at: outcome.at() });
    }
}

#[tokio::test]
async fn two_connections_share_a_limit_and_a_limited_id_can_be_sent_again() {
    let server = TestServer::start();
    let (first, second) = (connect(&server).await, connect(&server).await);
    let issuer = prepare(&first).await;
    let set_rate = async |rate| {
        let change = SaleChange { opens_ms: Some(0), user_rate: Some(rate), ..Default::default() };
        assert!(first.put_sale("drop", change).await.unwrap().is_done());
    };
    set_rate(RateLimit { requests: 1, period_ms: HOUR_MS as u32, burst: 1 }).await;
    let order = || Reserve::new(PRODUCT, 1, 1).with_ticket(issuer.issue(1, 0, valid_period()));
    let (reserved, limited, limited_retry) = (order(), order(), order());
    let limited_retry = limited_retry.with_id(limited_retry.reservation_id());
    assert!(first.reserve_with(reserved).await.unwrap().is_reserved());
    for order in [limited, limited_retry] {
        let outcome = second.reserve_with(order).await.unwrap();
        let ReserveOutcome::Limited { id, scope: RateScope::User, retry_after } = outcome else {
            panic!("{outcome:?}")
        };
        assert!(id == order.reservation_id() && retry_after > Duration::ZERO);
    }
    // The limit does not hide the outcome of the first order.
    let again = second.reserve_with(reserved.with_id(reserved.reservation_id())).await;
    assert!(matches!(again, Ok(ReserveOutcome::Reserved { repeated: true, .. })), "{again:?}");
    set_rate(RateLimit::NONE).await;
    for result in second.reserve_many(&[limited, limited_retry]).await {
        assert!(
            matches!(result, Ok(ReserveOutcome::Reserved { repeated: false, .. })),
            "{result:?}"
        );
    }
}

#[tokio::test]
async fn each_change_of_a_sale_has_a_typed_outcome() {
    let server = TestServer::start();
    let client = connect(&server).await;
    let issuer = prepare(&client).await;
    let sale = client.sale("drop").await.unwrap().unwrap();
    assert_eq!((sale.products, sale.keys[0].fingerprint), (1, issuer.fingerprint()));
    assert_eq!(client.sale("dro").await, Ok(None));
    assert!(matches!(client.sale("Drop").await, Err(Error::InvalidSetting { .. })));
    let unchanged = client.put_sale("drop", SaleChange::default()).await;
    assert!(matches!(unchanged, Ok(SaleOutcome::Done { changed: false, .. })));
    assert!(matches!(client.close_sale("other").await, Ok(SaleOutcome::UnknownSale { .. })));
    let conflict = client.add_sale_key("drop", 1, &new_key_secret()).await;
    assert!(matches!(conflict, Ok(SaleOutcome::KeyConflict { .. })));
    assert!(matches!(client.remove_sale("drop").await, Ok(SaleOutcome::InUse { products: 1, .. })));

    assert!(client.put_sale("other", SaleChange::default()).await.unwrap().is_done());
    let added = client.add_sale_products("other", &[PRODUCT, ProductId(8)]).await;
    assert!(matches!(added[0], Ok(SaleProductOutcome::InOtherSale { .. })));
    assert!(matches!(added[1], Ok(SaleProductOutcome::UnknownProduct { .. })));
    assert!(client.remove_sale_products("drop", &[PRODUCT]).await.remove(0).unwrap().is_done());
    assert_eq!(client.sale_products("drop").await, Ok(Some(Vec::new())));
    assert!(client.remove_sale("drop").await.unwrap().is_done());
    assert_eq!(client.sale_products("drop").await, Ok(None));
}

#[tokio::test]
async fn a_tier_shows_its_taken_and_free_units() {
    let server = TestServer::start();
    let client = connect(&server).await;
    let issuer = prepare(&client).await;
    assert!(client.open_sale("drop").await.unwrap().is_done());
    assert_eq!((client.tiers(PRODUCT).await, client.tiers(8).await), (Ok(Some(vec![])), Ok(None)));
    let terms =
        TierTerms { set_aside: 8, set_aside_until_ms: now_ms() + HOUR_MS, ..Default::default() };
    assert!(client.put_tier(PRODUCT, 3, terms).await.unwrap().is_done());
    let too_many = client.put_tier(PRODUCT, 4, terms).await;
    assert!(matches!(too_many, Ok(TierOutcome::Insufficient { free: 2, held: 8, .. })));
    let order = Reserve::new(PRODUCT, 1, 3).with_ticket(issuer.issue(1, 3, valid_period()));
    assert!(client.reserve_with(order).await.unwrap().is_reserved());
    let [tier] = client.tiers(PRODUCT).await.unwrap().unwrap()[..] else { panic!("not one tier") };
    assert_eq!((tier.number, tier.terms, tier.taken, tier.free), (3, terms, 3, 5));
}

#[tokio::test]
async fn lists_of_sales_and_of_their_products_continue_after_a_full_page() {
    let server = TestServer::start();
    let client = connect(&server).await;
    let names: Vec<String> = (0..600).map(|number| format!("sale-{number:03}")).collect();
    let products: Vec<ProductId> = (1..=1_100).map(ProductId).collect();
    let mut puts = JoinSet::new();
    for (name, client) in names.iter().map(|name| (name.clone(), client.clone())) {
        puts.spawn(async move {
            client.put_sale(&name, SaleChange::default()).await.unwrap().is_done()
        });
    }
    for (id, client) in products.iter().map(|id| (*id, client.clone())) {
        puts.spawn(async move {
            client.put_product(id, 1, ProductTerms::default()).await.unwrap().is_done()
        });
    }
    assert!(puts.join_all().await.into_iter().all(|is_done| is_done));
    let added = client.add_sale_products("sale-007", &products).await;
    assert!(added.into_iter().all(|result| result.unwrap().is_done()));
    assert!(client.sales().await.unwrap().iter().map(|sale| sale.name.as_str()).eq(&names));
    let listed = client.sale_products("sale-007").await.unwrap().unwrap();
    assert!(listed.iter().map(|product| product.id).eq(products));
}

#[tokio::test]
async fn each_ban_of_a_batch_has_its_own_outcome() {
    let server = TestServer::start();
    let client = connect(&server).await;
    let terms = |user: u64| BanTerms { until_ms: u64::from(user == 1_500), ..BanTerms::default() };
    let bans: Vec<_> = (0..3_000).map(|user| (UserId(user), terms(user))).collect();
    for (user, result) in client.add_bans(&bans).await.into_iter().enumerate() {
        match result.unwrap() {
            BanOutcome::Invalid(invalid) => {
                assert_eq!((user, invalid.field), (1_500, RefusedField::BanUntilMs));
            }
            outcome => assert!(matches!(outcome, BanOutcome::Done { changed: true, .. })),
        }
    }
    assert_eq!(client.ban_of(1_500).await, Ok(None));
    let page = client.list_bans(1_499, 2).await.unwrap();
    assert!(page.iter().map(|ban| ban.user.0).eq([1_499, 1_501]));
    let removed = client.remove_bans(&[UserId(1_499), UserId(1_500)]).await;
    assert!(matches!(removed[0], Ok(BanOutcome::Done { changed: true, .. })));
    assert!(matches!(removed[1], Ok(BanOutcome::Done { changed: false, .. })));
}
