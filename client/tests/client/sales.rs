//! Tests the calls for drops, stored sales, tickets, tiers and bans against a real server.
//!
//! Periods and rates are so long that no outcome depends on the speed of the machine.

use std::ops::RangeInclusive;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sluice_client::{
    BanOutcome, BanTerms, Cart, CartOutcome, Client, Error, NOT_SCHEDULED, ProductId, ProductPut,
    ProductTerms, RateLimit, RateScope, RefusedField, SaleChange, SaleOutcome, SaleProductOutcome,
    TicketFault, TicketIssuer, TierTerms, UserId, new_key_secret,
};
use sluice_protocol::drops::{NEVER, OfferTerms};
use sluice_testkit::TestServer;
use sluice_testkit::buying::TestDrop;

use crate::buying::{cart, change_drop, open_drop};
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

async fn hold(client: &Client, cart: &Cart) -> CartOutcome {
    client.hold_cart(cart).await.unwrap().outcome
}

async fn add_key(client: &Client) -> TicketIssuer {
    let secret = new_key_secret();
    assert!(client.add_sale_key("drop", 1, &secret).await.unwrap().is_done());
    TicketIssuer::new("drop", 1, &secret).unwrap()
}

/// Creates the drop `drop`, which has no date, requires tickets, and has 10 units of
/// a product that only drops sell.
async fn prepare(client: &Client) -> TicketIssuer {
    let drop = TestDrop::new("drop").product(PRODUCT, 10).terms(|terms| {
        terms.calendar.opens_ms = NEVER;
        terms.needs_ticket = true;
    });
    drop.apply(client).await;
    add_key(client).await
}

#[tokio::test]
async fn a_single_use_ticket_survives_an_early_click() {
    let server = TestServer::start();
    let client = connect(&server).await;
    let issuer = prepare(&client).await;
    let cart = cart(1).with_ticket(issuer.issue_single_use(1, 0, valid_period()));
    let early = hold(&client, &cart).await;
    assert!(matches!(early, CartOutcome::NotOpen { opens_ms: NOT_SCHEDULED, .. }), "{early:?}");
    open_drop(&client, "drop").await;
    assert!(matches!(hold(&client, &cart).await, CartOutcome::Reserved { repeated: false, .. }));
}

#[tokio::test]
async fn a_refused_cart_is_held_after_the_reason_has_ended() {
    let server = TestServer::start();
    let client = connect(&server).await;
    let issuer = prepare(&client).await;
    open_drop(&client, "drop").await;
    let ban = BanTerms { until_ms: now_ms() + HOUR_MS, reason: 3, ..BanTerms::default() };
    assert!(client.add_bans(&[(UserId(1), ban)]).await.remove(0).unwrap().is_done());
    let with_ticket = |user| cart(user).with_ticket(issuer.issue(user, 0, valid_period()));
    let banned = hold(&client, &with_ticket(1)).await;
    let CartOutcome::Banned { until_ms, reason: 3, .. } = banned else { panic!("{banned:?}") };
    assert_eq!(until_ms, ban.until_ms);
    let missing = hold(&client, &cart(2)).await;
    assert!(matches!(missing, CartOutcome::BadTicket { fault: TicketFault::Missing, .. }));
    assert!(client.remove_bans(&[UserId(1)]).await.remove(0).unwrap().is_done());
    for user in [1, 2] {
        assert!(hold(&client, &with_ticket(user)).await.is_reserved());
    }
}

#[tokio::test]
async fn two_connections_share_a_limit_and_a_limited_cart_can_be_sent_again() {
    let server = TestServer::start();
    let (first, second) = (connect(&server).await, connect(&server).await);
    let issuer = prepare(&first).await;
    open_drop(&first, "drop").await;
    let set_rate = async |rate| {
        let change = SaleChange { user_rate: Some(rate), ..Default::default() };
        assert!(first.put_sale("drop", change).await.unwrap().is_done());
    };
    set_rate(RateLimit { requests: 1, period_ms: HOUR_MS as u32, burst: 1 }).await;
    let ticket = issuer.issue(1, 0, valid_period());
    let cart = |name| Cart::new(name, 1).item(PRODUCT, 1).with_ticket(ticket);
    assert!(hold(&first, &cart("A")).await.is_reserved());
    let outcome = hold(&second, &cart("B")).await;
    let CartOutcome::Limited { scope: RateScope::User, retry_after } = outcome else {
        panic!("{outcome:?}")
    };
    assert!(retry_after > Duration::ZERO);
    set_rate(RateLimit::NONE).await;
    let again = hold(&second, &cart("B")).await;
    assert!(matches!(again, CartOutcome::Reserved { repeated: false, .. }), "{again:?}");
}

#[tokio::test]
async fn each_change_of_a_stored_sale_has_a_typed_outcome() {
    let mut server = TestServer::start();
    let client = connect(&server).await;
    assert!(client.put_product(PRODUCT, 10, ProductTerms::default()).await.unwrap().is_done());
    server.older(|log| log.open_sale("drop", &["7"]));
    let issuer = add_key(&client).await;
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

    let removed = client.remove_sale_products("drop", &[PRODUCT, ProductId(8)]).await;
    assert!(removed[0].as_ref().unwrap().is_done());
    assert!(matches!(removed[1], Ok(SaleProductOutcome::UnknownProduct { .. })), "{removed:?}");
    assert_eq!(client.sale_products("drop").await, Ok(Some(Vec::new())));
    assert!(client.remove_sale("drop").await.unwrap().is_done());
    assert_eq!(client.sale_products("drop").await, Ok(None));
}

#[tokio::test]
async fn a_tier_of_a_stored_sale_shows_its_taken_and_free_units() {
    let mut server = TestServer::start();
    let client = connect(&server).await;
    assert!(client.put_product(PRODUCT, 10, ProductTerms::default()).await.unwrap().is_done());
    assert_eq!((client.tiers(PRODUCT).await, client.tiers(8).await), (Ok(Some(vec![])), Ok(None)));
    let terms =
        TierTerms { set_aside: 8, set_aside_until_ms: now_ms() + HOUR_MS, ..Default::default() };
    server.older(|log| {
        log.open_sale("drop", &["7"]);
        log.put_tier("7", 3, terms);
    });
    let ticket = add_key(&client).await.issue(1, 3, valid_period());
    assert!(
        hold(&client, &Cart::new("A", 1).item(PRODUCT, 3).with_ticket(ticket)).await.is_reserved()
    );
    let [tier] = client.tiers(PRODUCT).await.unwrap().unwrap()[..] else { panic!("not one tier") };
    assert_eq!((tier.number, tier.terms, tier.taken, tier.free), (3, terms, 3, 5));
}

#[tokio::test]
async fn lists_of_drops_and_of_their_products_continue_after_a_full_page() {
    let server = TestServer::start();
    let client = connect(&server).await;
    let names: Vec<String> = (0..600).map(|number| format!("drop-{number:03}")).collect();
    let products: Vec<ProductId> = (1..=1_100).map(ProductId).collect();
    for name in &names {
        change_drop(&client, name, |_| {}).await;
    }
    let puts: Vec<_> = products.iter().map(|id| ProductPut::new(*id, 1)).collect();
    assert!(client.put_products(&puts).await.into_iter().all(|it| it.unwrap().is_done()));
    let offers = products.iter().map(|id| ((*id).into(), Some(OfferTerms::new(1))));
    change_drop(&client, "drop-007", |change| change.offers.extend(offers)).await;
    assert!(client.sales().await.unwrap().iter().map(|sale| sale.name.as_str()).eq(&names));
    let listed = client.sale_products("drop-007").await.unwrap().unwrap();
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
