//! The recorder passes all kinds of requests to the checkers, and lets none pass unchecked.
//!
//! The checker `finality` fails if a command in the log has no recorded call. So a request that is
//! recorded wrongly, or not at all, fails these tests.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::mem::offset_of;
use std::time::Duration;

use sluice_checker::recorded_run::ClientEvent;
use sluice_checker::recorded_run::frames::calls_in;
use sluice_client::{
    BanTerms, Cart, Client, Count, Error, GroupSettings, KeySecret, LineChange, Lookup, ProductId,
    ProductPut, ProductTerms, Return, SaleChange, Start, UserId,
};
use sluice_model::log_command::CommandKind;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::CartItem;
use sluice_protocol::consumer_request::{FetchItem, MemberItem};
use sluice_protocol::drops::{NO_QUOTA, OfferTerms};
use sluice_protocol::operation::{Effect, Operation, RequestItems};
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::text::{TextFields, TextList};
use sluice_testkit::TestServer;
use sluice_testkit::buying::{TestDrop, hold, new_cart, pay};
use sluice_testkit::harness::{run, seed};

use crate::evidence::{check_and_report, start_checked, stop_for_evidence};
use crate::recorder::TrafficRecorder;

/// No snapshots, because the checkers need the whole log.
const FLAGS: [&str; 2] = ["--snapshot-every-bytes", "1GiB"];

const HOUR: Duration = Duration::from_secs(3600);

const IN_DROP: ProductId = ProductId(7);

#[test]
fn the_checkers_judge_the_requests_of_a_whole_shop() {
    run(async {
        let mut harness = start_checked(seed(), &FLAGS).await;
        let client = harness.client().await;
        keep_stock(&client).await.unwrap();
        check_out(&client).await.unwrap();
        run_a_drop(&client).await.unwrap();
        change_a_group(&client).await.unwrap();
        harness.wait_until_caught_up().await;
        let mut evidence = stop_for_evidence(&mut harness).await;
        // The newest image has the raised limits. The replay must not start with them.
        evidence.images.sort_by_key(|image| Reverse(image.index));
        check_and_report(&evidence, || harness.log_output());

        let recorded = evidence.events.iter().filter_map(|event| match event {
            ClientEvent::Sent(call) => call.request.command_kind(),
            ClientEvent::Answered(..) => None,
        });
        let recorded: BTreeSet<CommandKind> = recorded.collect();
        for kind in [
            CommandKind::Cart,
            CommandKind::Return,
            CommandKind::Extend,
            CommandKind::SetDraws,
            CommandKind::SetReturnTerms,
            CommandKind::Count,
            CommandKind::ReuseName,
            CommandKind::RaiseLimits,
            CommandKind::Access,
            CommandKind::Line,
            CommandKind::Group,
        ] {
            assert!(recorded.contains(&kind), "{kind:?} was not recorded");
        }
    });
}

#[test]
fn each_request_that_changes_the_ledger_is_recorded_as_itself() {
    let without_ledger = [Operation::Ping, Operation::ReportHealth];
    let mut unrecorded = Vec::new();
    for &operation in Operation::ALL.iter().filter(|it| !without_ledger.contains(it)) {
        let mut item = vec![0; operation.declaration().item_len];
        let mut texts = TextList::new();
        match operation {
            Operation::HoldPurchase | Operation::HoldPurchaseWithTicket => {
                item[offset_of!(CartItem, lines)] = 1;
                texts.set(0, TextFields { id: b"cart-1#1", ..TextFields::NONE });
            }
            Operation::Return | Operation::ReturnPurchase => {
                item[offset_of!(ReturnItem, lines)] = 1;
            }
            Operation::ReplaceOrder => {
                item[offset_of!(ReplaceItem, line) + offset_of!(ReturnItem, lines)] = 1;
            }
            _ => {}
        }
        let items = RequestItems::parse(operation, &item).unwrap();
        let Some(calls) = calls_in(items, &texts) else {
            let is_write = matches!(operation.declaration().effect, Effect::Write(_));
            unrecorded.extend(is_write.then_some(operation));
            continue;
        };
        let recorded: Vec<Operation> = calls.iter().map(|call| call.request.encode().0).collect();
        assert_eq!(recorded, [operation]);
    }
    assert_eq!(unrecorded, []);
}

#[test]
fn a_node_that_fetches_its_missing_events_is_no_client() {
    let fetch = FetchItem::new(MemberItem::new(0, FetchItem::LOCAL_ONLY), 0);
    assert!(calls_in(RequestItems::Fetch(&fetch), &TextList::new()).unwrap().is_empty());
}

#[test]
#[should_panic(expected = "the checkers cannot judge {QueryStream}")]
fn a_request_that_no_checker_can_judge_fails_its_test() {
    let server = TestServer::start();
    let mut recorder = TrafficRecorder::new(1);
    recorder.start_proxies(&[server.url().trim_start_matches("sluice://").parse().unwrap()]);
    run(async {
        let client = Client::connect(&recorder.url()).await.unwrap();
        client.stream_bounds().await.unwrap();
    });
    recorder.events();
}

async fn keep_stock(client: &Client) -> Result<(), Error> {
    let terms = ProductTerms { hold_ms: 600_000, ..ProductTerms::default() };
    for product in ["SHOE", "LACES", "SET", "OLD"] {
        assert!(client.put_product(product, 10, terms).await?.is_done());
    }
    assert!(client.put_product(IN_DROP, 10, terms).await?.is_done());
    assert!(
        client.put_product_with(ProductPut::existing("SHOE").hold_age_max(HOUR)).await?.is_done()
    );
    assert!(client.restock("SHOE", 2).await?.is_done());
    assert!(client.write_off("SHOE", 1).await?.is_done());
    assert!(client.set_count(Count::new("LACES", 9)).await?.is_done());
    assert!(client.set_draws("SET", &[("LACES".into(), 2)]).await?.is_done());
    assert!(client.draws("SET").await?.is_some());
    assert!(client.set_return_terms("SHOE", Some(HOUR), None).await?.is_done());
    let _ = client.seal("OLD").await?;
    let _ = client.retire("OLD").await?;
    assert!(client.put_product_with(ProductPut::new("OLD", 3).reusing_name()).await?.is_done());
    let _ = client.raise_limits(0, 48 * HOUR).await?;
    assert!(!client.list_products(0, 10).await?.is_empty());
    Ok(())
}

async fn check_out(client: &Client) -> Result<(), Error> {
    let of_bob = hold(client, &new_cart("SHOE", "bob", 1).hold_for(HOUR)).await;
    assert!(client.cancel_order(&of_bob.order, 1).await?.is_released());
    let _ = client.cancel_order("B-2", 0).await?;
    let of_staff = hold(client, &new_cart("SHOE", "cem", 1)).await;
    assert!(client.confirm_order(&of_staff.order).await?.is_confirmed());

    let of_ann = || Cart::new("cart-1", "ann").item("SHOE", 1);
    let carts = [of_ann().with_note("gift"), new_cart("SHOE", "eve", 1).item("SET", 99)];
    let (first, second) = tokio::join!(client.hold_cart(&carts[0]), client.hold_cart(&carts[1]));
    assert!(first?.is_reserved() && !second?.is_reserved());
    let held = hold(client, &of_ann().item("SET", 1)).await;
    let order = client.whole_order(&held.order).await?.unwrap();
    let _ = client.extend_order(&held.order, order.deadline_ms + 1).await?;
    let _ = client.announce_payment(held.reference, false).await?;
    pay(client, &held).await;
    assert!(client.return_units(&Return::new(&held.order).item("SHOE", 1)).await?.is_done());
    assert!(client.return_units(&Return::of_purchase(held.reference)).await?.is_done());
    assert!(client.look_up(&Lookup::of_user("ann")).await?.is_some());
    Ok(())
}

async fn run_a_drop(client: &Client) -> Result<(), Error> {
    let drop = TestDrop::new("drop").offer(IN_DROP, OfferTerms::new(NO_QUOTA));
    drop.terms(|terms| terms.limit = 2).apply(client).await;
    assert!(client.add_sale_key("drop", 1, &KeySecret([7; 32])).await?.is_done());
    assert!(client.tiers(IN_DROP).await?.is_some());
    assert_eq!(client.sales().await?.len(), 1);
    assert!(client.sale_products("drop").await?.is_some());
    let _ = client.join_line("drop", "ann", 0).await?;
    let _ = client.line("drop").await?;
    let _ = client.pause_sale("drop", "").await?;
    let _ = client.remove_sale_key("drop", 1).await?;

    // These requests are for stored sales. The checkers also judge what a drop answers to them.
    let _ = client.put_sale("drop", SaleChange::default()).await?;
    let _ = client.put_line("drop", LineChange::default()).await?;
    let _ = client.open_sale("drop").await?;
    let _ = client.close_sale("drop").await?;
    let _ = client.remove_line("drop").await?;
    client.remove_sale_products("drop", &[IN_DROP]).await;
    let _ = client.remove_sale("drop").await?;

    client.add_bans(&[(UserId(5), BanTerms::default())]).await;
    assert_eq!(client.list_bans(0, 10).await?.len(), 1);
    client.remove_bans(&[UserId(5)]).await;
    Ok(())
}

async fn change_a_group(client: &Client) -> Result<(), Error> {
    assert!(client.put_group("orders", Start::End, &GroupSettings::default()).await?.is_done());
    assert!(client.seek_group("orders", 1).await?.is_done());
    assert!(client.remove_group("orders").await?.is_done());
    Ok(())
}
