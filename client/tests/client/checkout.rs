//! Carts, their edits and returns on a real server: competing buyers, frames, and lost replies.

use std::collections::{HashSet, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sluice_client::{
    Cart, CartOutcome, CartResult, Client, Error, ProductTerms, ReservationState, Return,
    ReturnOutcome, SetStockOutcome, Status, StockTarget, WholeOrder, new_reservation_id,
};
use sluice_protocol::drops::OfferTerms;
use sluice_protocol::header::{Header, complete_frame};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::{Answer, FrameType, HEADER_LEN};
use sluice_testkit::TestServer;
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks, frame_len};
use tokio::task::JoinSet;
use zerocopy::IntoBytes;

use crate::buying::{change_drop, open_drop};
use crate::deadlines::long_deadlines;

/// What the proxy does with a request, instead of passing it on and returning its reply.
pub(crate) enum ProxyStep {
    /// The server executes it, and the client hears that its outcome is unknown.
    HideReply,
    /// The server does not get it.
    Answer(Answer),
}

pub(crate) struct ProxyScript {
    steps: VecDeque<ProxyStep>,
    /// The kind of each request, its items, and the attempt of its first hold.
    pub(crate) seen: Vec<(Operation, u16, u8)>,
}

struct ScriptHooks {
    script: Arc<Mutex<ProxyScript>>,
    /// The correlation ids of the replies to hide.
    hidden: HashSet<u64>,
}

impl ProxyHooks for ScriptHooks {
    fn message_len(&self, bytes: &[u8]) -> Option<usize> {
        frame_len(bytes)
    }

    fn on_request(&mut self, request: &[u8]) -> ProxyAction {
        let header = Header::parse(request).unwrap().unwrap();
        let kind = match header.kind {
            FrameType::Request(kind) if kind != Operation::Ping => kind,
            _ => return ProxyAction::Pass,
        };
        let (body, _) = header.split_body(&request[HEADER_LEN..]).unwrap();
        let attempt = match RequestItems::parse(kind, body).unwrap() {
            RequestItems::HoldPurchase(items) => items[0].reserve.attempt,
            _ => 0,
        };
        let mut script = self.script.lock().unwrap();
        script.seen.push((kind, header.count, attempt));
        match script.steps.pop_front() {
            Some(ProxyStep::Answer(answer)) => ProxyAction::Answer(reply_of(&header, kind, answer)),
            Some(ProxyStep::HideReply) => {
                self.hidden.insert(header.correlation);
                ProxyAction::Pass
            }
            None => ProxyAction::Pass,
        }
    }

    fn on_reply(&mut self, reply: &[u8]) -> ProxyAction {
        let header = Header::parse(reply).unwrap().unwrap();
        match header.kind {
            FrameType::Reply(kind) if self.hidden.remove(&header.correlation) => {
                ProxyAction::Replace(reply_of(&header, kind, Answer::outcome_unknown()))
            }
            _ => ProxyAction::Pass,
        }
    }
}

/// A reply that has this answer for each item of the frame with this header.
fn reply_of(header: &Header, kind: Operation, answer: Answer) -> Vec<u8> {
    let Header { version, count, correlation, .. } = *header;
    let mut reply = [vec![0; HEADER_LEN], answer.as_bytes().repeat(count.into())].concat();
    complete_frame(&mut reply, FrameType::Reply(kind), version, count, 0, correlation);
    reply
}

/// Returns a client whose requests meet these steps, as long as the proxy is not dropped.
pub(crate) async fn through_proxy(
    server: &TestServer,
    steps: impl Into<VecDeque<ProxyStep>>,
) -> (Proxy, Client, Arc<Mutex<ProxyScript>>) {
    let script = Arc::new(Mutex::new(ProxyScript { steps: steps.into(), seen: Vec::new() }));
    let shared = Arc::clone(&script);
    let new_hooks = move || ScriptHooks { script: Arc::clone(&shared), hidden: HashSet::new() };
    let server: SocketAddr = server.url().trim_start_matches("sluice://").parse().unwrap();
    let proxy = Proxy::with_hooks(server, new_hooks);
    let client = long_deadlines().connect(&proxy.address().to_string()).await.unwrap();
    (proxy, client, script)
}

/// Starts a server with this stock of each product, and two clients.
pub(crate) async fn start(products: &[&str], stock: u64) -> (TestServer, Client, Client) {
    let server = TestServer::start();
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    for product in products {
        assert!(
            client.put_product(*product, stock, ProductTerms::default()).await.unwrap().is_done()
        );
    }
    let rival = long_deadlines().connect(&server.url()).await.unwrap();
    (server, client, rival)
}

fn cart(revision: u64, items: &[(&str, u32)]) -> Cart {
    Cart::new("A", "ada").revision(revision).items(items.iter().copied())
}

async fn hold(client: &Client, cart: Cart) -> CartResult {
    client.hold_cart(&cart).await.unwrap()
}

/// Sends all holds at once, so that they share frames. The results are in their order.
async fn hold_all(
    client: &Client,
    carts: impl IntoIterator<Item = Cart>,
) -> Vec<Result<CartResult, Error>> {
    let mut calls = JoinSet::new();
    for (nth, cart) in carts.into_iter().enumerate() {
        let client = client.clone();
        calls.spawn(async move { (nth, client.hold_cart(&cart).await) });
    }
    let mut results = calls.join_all().await;
    results.sort_by_key(|(nth, _)| *nth);
    results.into_iter().map(|(_, result)| result).collect()
}

fn describe(order: Result<Option<WholeOrder>, Error>) -> String {
    let order = order.unwrap().unwrap();
    assert!(order.items.iter().all(|item| (item.state, item.at) == (order.state, order.at)));
    let items =
        order.items.iter().map(|it| format!(" {}={}", it.product_key(), it.quantity - it.returned));
    format!("{} {}{}", order.state.name(), order.version, items.collect::<String>())
}

#[tokio::test]
async fn of_two_crossing_carts_exactly_one_gets_both_units() {
    let (_server, client, rival) = start(&["X", "Y"], 1).await;
    for round in 0..30 {
        let ours = Cart::new(format!("A-{round}"), "ada").item("X", 1).item("Y", 1);
        let theirs = Cart::new(format!("B-{round}"), "bob").item("Y", 1).item("X", 1);
        let mut results: [_; 2] = tokio::join!(hold(&client, ours), hold(&rival, theirs)).into();
        results.sort_by_key(|result| result.is_reserved());
        assert!(results[1].is_reserved(), "{round}: {results:?}");
        let failed: Vec<_> = results[0].failed_items.iter().map(|it| (it.item, it.free)).collect();
        assert_eq!(failed, [(1, Some(0)), (2, Some(0))], "{round}: {results:?}");
        let order = results[1].order.as_ref().unwrap();
        assert!(client.cancel_order(order, 0).await.unwrap().is_released());
    }
}

#[tokio::test]
async fn an_edit_of_the_last_two_units_loses_none_to_a_rival() {
    let (_server, client, rival) = start(&["X"], 2).await;
    for round in 0..50 {
        let cart = |units| Cart::new(format!("A-{round}"), "ada").item("X", units);
        assert!(hold(&client, cart(2)).await.is_reserved());
        let wishes = (1..=8).map(|user| Cart::new(format!("B-{user}"), user).item("X", 2));
        let (ours, theirs) = tokio::join!(hold(&client, cart(1)), hold_all(&rival, wishes));
        assert!(ours.is_reserved(), "{round}: {ours:?}");
        assert!(theirs.into_iter().all(|result| !result.unwrap().is_reserved()), "{round}");
        assert!(matches!(*hold(&client, cart(0)).await, CartOutcome::Emptied { .. }));
    }
}

#[tokio::test]
async fn a_user_who_asks_for_five_sizes_at_once_gets_one() {
    let sizes = ["40", "41", "42", "43", "44"];
    let (_server, client, _) = start(&sizes, 9).await;
    change_drop(&client, "drop", |change| {
        change.terms.limit = 1;
        change.offers.extend(sizes.map(|size| (size.into(), Some(OfferTerms::new(9)))));
    })
    .await;
    open_drop(&client, "drop").await;
    let results = hold_all(&client, sizes.map(|size| Cart::new(size, "ada").item(size, 1))).await;
    let mut statuses: Vec<_> =
        results.into_iter().map(|it| it.unwrap().report().status.name()).collect();
    statuses.retain(|status| *status != "limit_reached");
    assert_eq!(statuses, ["reserved"]);
}

#[tokio::test]
async fn carts_share_frames_and_an_invalid_one_spoils_no_other() {
    let (server, ..) = start(&["X"], 100_000).await;
    let (_proxy, client, script) = through_proxy(&server, []).await;
    let cart = |nth: usize, items| Cart::new(format!("C-{nth}"), 7).items(vec![("X", 1); items]);
    let mut carts = vec![cart(0, 1).revision(0), cart(1, 101), cart(2, 1).hold_for(Duration::ZERO)];
    carts.extend((3..28).map(|nth| cart(nth, 100)));
    carts[9] = cart(9, 99).item("none", 1);
    for (nth, result) in hold_all(&client, carts).await.into_iter().enumerate() {
        match nth {
            ..3 => assert!(matches!(result, Err(Error::InvalidSetting { .. })), "{result:?}"),
            9 => assert_eq!(result.unwrap().failed_items[0].item, 100),
            _ => assert!(result.unwrap().is_reserved()),
        }
    }
    let sizes: Vec<_> = script.lock().unwrap().seen.iter().map(|(_, items, _)| *items).collect();
    assert_eq!(sizes[..4], [800, 800, 800, 100]);
    assert_eq!(client.product("X").await.unwrap().unwrap().held, 2400);
}

#[tokio::test]
async fn a_hold_and_a_return_take_effect_once_although_their_replies_are_lost() {
    let (server, direct, _) = start(&["X", "Y"], 5).await;
    let steps = [ProxyStep::Answer(Answer::busy(1)), ProxyStep::HideReply];
    let (_proxy, client, script) = through_proxy(&server, steps).await;
    let held = hold(&client, cart(1, &[("X", 2), ("Y", 2)])).await;
    assert!(matches!(*held, CartOutcome::Reserved { repeated: true, .. }), "{held:?}");
    let expected = [0, 1, 2].map(|attempt| (Operation::HoldPurchase, 2, attempt));
    assert_eq!(script.lock().unwrap().seen, expected);
    let settled = direct.settle_payment(held.reference.unwrap(), "p", &[], false).await.unwrap();
    assert_eq!(settled.order, Some("A#1".into()));

    script.lock().unwrap().steps.push_back(ProxyStep::HideReply);
    let request = Return::new("A#1").item("X", 1).item("Y", 1).with_id("R-1");
    let outcome = client.return_units(&request).await.unwrap().outcome;
    assert!(matches!(outcome, ReturnOutcome::Repeated { .. }), "{outcome:?}");
    assert_eq!(describe(direct.whole_order("A#1").await), "confirmed 1 X=1 Y=1");
    assert_eq!(direct.whole_order("R-1").await, Ok(None));
}

#[tokio::test]
async fn after_a_lost_attempt_only_a_stored_refusal_of_a_return_is_final() {
    let (server, direct, _) = start(&["X"], 5).await;
    let reference = hold(&direct, cart(1, &[("X", 1)])).await.reference.unwrap();
    let lost = || ProxyStep::Answer(Answer::outcome_unknown());
    let (_proxy, client, script) = through_proxy(&server, [lost()]).await;
    let unsold = client.return_units(&Return::new("A#1")).await.unwrap().outcome;
    assert!(
        matches!(unsold, ReturnOutcome::RefusedEarlier { status: Status::WrongPhase, .. }),
        "{unsold:?}"
    );

    // The same request succeeds after the payment, and so could its lost attempt.
    script.lock().unwrap().steps.push_back(lost());
    let request = Return::of_purchase(reference);
    let unknown = Err(Error::Unresolved { id: request.key().id() });
    assert_eq!(client.return_units(&request).await, unknown);
    assert!(direct.settle_payment(reference, "p", &[], false).await.unwrap().order.is_some());
    assert!(client.return_units(&request).await.unwrap().is_done());
}

#[tokio::test]
async fn giving_up_on_an_edit_leaves_the_hold_and_reports_no_outcome() {
    let (server, direct, _) = start(&["X", "Y"], 5).await;
    assert!(hold(&direct, cart(1, &[("X", 2)])).await.is_reserved());
    // `Queueing` after an unknown outcome ends the attempts.
    let steps = [Answer::outcome_unknown(), Answer::queueing()].map(ProxyStep::Answer);
    let (_proxy, client, script) = through_proxy(&server, steps).await;
    let edit = cart(2, &[("Y", 1)]);
    assert_eq!(client.hold_cart(&edit).await, Err(Error::Unanswered));
    assert_eq!(describe(direct.whole_order("A#1").await), "held 1 X=2");

    script.lock().unwrap().steps.push_back(ProxyStep::HideReply);
    let outcome = hold(&client, edit.passed_on()).await.outcome;
    assert!(matches!(outcome, CartOutcome::Reserved { repeated: true, .. }), "{outcome:?}");
    let expected = [0, 1, 255, 255].map(|attempt| (Operation::HoldPurchase, 1, attempt));
    assert_eq!(script.lock().unwrap().seen, expected);
    assert_eq!(describe(direct.whole_order("A#1").await), "held 2 Y=1");
}

#[tokio::test]
async fn a_read_and_a_watch_of_an_order_follow_an_edit_between_their_steps() {
    let (_server, client, _) = start(&["X", "Y", "Z"], 5).await;
    assert!(hold(&client, cart(1, &[("X", 1), ("Y", 1)])).await.is_reserved());
    let first = client.order("A#1").await.unwrap().unwrap();
    let mut watch = client.watch(first.id);
    assert_eq!(watch.next().await.unwrap().unwrap().quantity, 1);
    assert!(hold(&client, cart(4, &[("Z", 3), ("X", 2), ("Y", 2)])).await.is_reserved());
    assert_eq!(describe(client.order_of(first).await), "held 2 Z=3 X=2 Y=2");
    let changed = watch.next().await.unwrap().unwrap();
    assert_eq!((changed.state, changed.quantity), (ReservationState::Held, 3));
}

#[tokio::test]
async fn many_ids_are_read_like_single_ones() {
    let (_server, client, _) = start(&["7"], 10).await;
    let mut ids: Vec<_> = (0..2_049).map(|_| new_reservation_id()).collect();
    let known = [1, 1_023, 1_024, 2_048];
    for nth in known {
        let cart = crate::buying::cart(nth as u64);
        ids[nth] = cart.first_id();
        assert!(hold(&client, cart).await.is_reserved());
    }
    let found = client.reservations_by_id(&ids).await.unwrap();
    assert_eq!(found.len(), ids.len());
    for (nth, reservation) in found.iter().enumerate() {
        assert_eq!(reservation.map(|it| it.user.0), known.contains(&nth).then_some(nth as u64));
    }
    assert!(client.reservations_by_id(&[]).await.unwrap().is_empty());
}

#[tokio::test]
async fn a_lost_reply_does_not_hide_that_a_stock_was_not_reached() {
    let (server, buyer, _) = start(&["7"], 5).await;
    assert!(hold(&buyer, cart(1, &[("7", 3)])).await.is_reserved());
    let (_proxy, client, _) = through_proxy(&server, [ProxyStep::HideReply]).await;
    let outcome = client.set_stock(StockTarget::new(7, 1)).await.unwrap();
    assert!(matches!(outcome, SetStockOutcome::Insufficient { stock: 3, .. }), "{outcome:?}");
}
