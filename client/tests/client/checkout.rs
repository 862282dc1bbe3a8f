//! Baskets, changes and returns on a real server: competing buyers, frames, and lost replies.

use std::collections::{HashSet, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sluice_client::{
    Basket, Cart, CartOutcome, Client, Error, ProductTerms, ReservationState, ReserveOutcome,
    Return, ReturnOutcome, SaleChange, SetStockOutcome, StockTarget, WholeOrder,
    new_reservation_id,
};
use sluice_protocol::header::{Header, complete_frame};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::{Answer, FrameType, HEADER_LEN, PROTOCOL_VERSION_MAX};
use sluice_testkit::TestServer;
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks, frame_len};
use zerocopy::IntoBytes;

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
    /// The kind of each request, its items, and the attempt of its first basket.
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
        let header = Header::parse(request, PROTOCOL_VERSION_MAX).unwrap().unwrap();
        let kind = match header.kind {
            FrameType::Request(kind) if kind != Operation::Ping => kind,
            _ => return ProxyAction::Pass,
        };
        let (body, _) = header.split_body(&request[HEADER_LEN..]).unwrap();
        let attempt = match RequestItems::parse(kind, body).unwrap() {
            RequestItems::ReserveBasket(items) => items[0].reserve.attempt,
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
        let header = Header::parse(reply, PROTOCOL_VERSION_MAX).unwrap().unwrap();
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

fn cart(version: u16, items: &[(&str, u32)]) -> Basket {
    Basket::new("ada").with_new_id("A-1").version(version).items(items.iter().copied())
}

async fn reserve(client: &Client, basket: Basket) -> ReserveOutcome {
    client.reserve_basket(&basket).await.unwrap().outcome
}

fn describe(order: Result<Option<WholeOrder>, Error>) -> String {
    let order = order.unwrap().unwrap();
    assert!(order.items.iter().all(|item| (item.state, item.at) == (order.state, order.at)));
    let items =
        order.items.iter().map(|it| format!(" {}={}", it.product_key(), it.quantity - it.returned));
    format!("{} {}{}", order.state.name(), order.version, items.collect::<String>())
}

#[tokio::test]
async fn of_two_crossing_baskets_exactly_one_gets_both_units() {
    let (_server, client, rival) = start(&["X", "Y"], 1).await;
    for round in 0..30 {
        let ours = Basket::new("ada").item("X", 1).item("Y", 1);
        let theirs = Basket::new("bob").item("Y", 1).item("X", 1);
        let results = tokio::join!(client.reserve_basket(&ours), rival.reserve_basket(&theirs));
        let mut results = [results.0.unwrap(), results.1.unwrap()];
        results.sort_by_key(|result| result.is_reserved());
        let ReserveOutcome::Reserved { id, .. } = *results[1] else {
            panic!("{round}: {results:?}")
        };
        let failed: Vec<_> = results[0].failed_items.iter().map(|it| (it.item, it.free)).collect();
        assert_eq!(failed, [(1, Some(0)), (2, Some(0))], "{round}: {results:?}");
        assert!(client.cancel(id, 0).await.unwrap().is_released());
    }
}

#[tokio::test]
async fn a_change_of_the_last_two_units_loses_none_to_a_rival() {
    let (_server, client, rival) = start(&["X"], 2).await;
    for round in 0..50 {
        let basket = |units| Basket::new("ada").with_new_id(format!("A-{round}")).item("X", units);
        assert!(reserve(&client, basket(2)).await.is_reserved());
        let wishes: Vec<_> = (1..=8).map(|user| Basket::new(user).item("X", 2)).collect();
        let (ours, theirs) =
            tokio::join!(reserve(&client, basket(1).version(2)), rival.reserve_baskets(&wishes));
        assert!(ours.is_reserved(), "{round}: {ours:?}");
        assert!(theirs.into_iter().all(|result| !result.unwrap().is_reserved()), "{round}");
        assert!(client.cancel_order(basket(1).key(), 0).await.unwrap().is_released());
    }
}

#[tokio::test]
async fn a_user_who_asks_for_five_sizes_at_once_gets_one() {
    let sizes = ["40", "41", "42", "43", "44"];
    let (_server, client, _) = start(&sizes, 9).await;
    assert!(client.put_sale("drop", SaleChange::default()).await.unwrap().is_done());
    assert!(client.set_sale_limit("drop", 1).await.unwrap().is_done());
    client.add_sale_products("drop", &sizes.map(|size| size.parse().unwrap())).await;
    assert!(client.open_sale("drop").await.unwrap().is_done());
    let results = client.reserve_baskets(&sizes.map(|size| Basket::new("ada").item(size, 1))).await;
    let mut statuses: Vec<_> =
        results.into_iter().map(|it| it.unwrap().report().status.name()).collect();
    statuses.retain(|status| *status != "limit_reached");
    assert_eq!(statuses, ["reserved"]);
}

#[tokio::test]
async fn baskets_share_frames_and_an_invalid_one_spoils_no_other() {
    let (server, ..) = start(&["X"], 100_000).await;
    let (_proxy, client, script) = through_proxy(&server, []).await;
    let basket = |items| Basket::new(7).items(vec![("X", 1); items]);
    let mut baskets = vec![basket(0), basket(101), basket(100).hold_for(Duration::ZERO)];
    baskets.extend((0..25).map(|_| basket(100)));
    baskets[9] = basket(99).item("none", 1);
    for (nth, result) in client.reserve_baskets(&baskets).await.into_iter().enumerate() {
        match nth {
            ..3 => assert!(matches!(result, Err(Error::InvalidSetting { .. })), "{result:?}"),
            9 => assert_eq!(result.unwrap().failed_items[0].item, 100),
            _ => assert!(result.unwrap().is_reserved()),
        }
    }
    let sizes: Vec<_> = script.lock().unwrap().seen.iter().map(|(_, items, _)| *items).collect();
    assert_eq!(sizes[..3], [1000, 1000, 500]);
    assert_eq!(client.product("X").await.unwrap().unwrap().held, 2400);
}

#[tokio::test]
async fn a_basket_and_a_return_take_effect_once_although_their_replies_are_lost() {
    let (server, direct, _) = start(&["X", "Y"], 5).await;
    let steps = [ProxyStep::Answer(Answer::busy(1)), ProxyStep::HideReply];
    let (_proxy, client, script) = through_proxy(&server, steps).await;
    let basket = cart(1, &[("X", 2), ("Y", 2)]).confirm_at_once(true);
    assert!(reserve(&client, basket).await.is_confirmed());
    let kind = Operation::ReserveBasket;
    assert_eq!(
        script.lock().unwrap().seen,
        [(kind, 2, 0), (kind, 2, 1), (Operation::Resolve, 1, 0)]
    );

    script.lock().unwrap().steps.push_back(ProxyStep::HideReply);
    let request = Return::new("A-1").item("X", 1).item("Y", 1).with_id("R-1");
    let outcome = client.return_units(&request).await.unwrap().outcome;
    assert!(matches!(outcome, ReturnOutcome::Repeated { .. }), "{outcome:?}");
    assert_eq!(describe(direct.whole_order("A-1").await), "confirmed 1 X=1 Y=1");
    assert_eq!(direct.whole_order("R-1").await, Ok(None));
}

#[tokio::test]
async fn giving_up_on_a_change_leaves_the_hold_and_reports_no_outcome() {
    let (server, direct, _) = start(&["X", "Y"], 5).await;
    assert!(reserve(&direct, cart(1, &[("X", 2)])).await.is_reserved());
    // `Queueing` after an unknown outcome ends the attempts. A resolve would find the old hold.
    let steps = [Answer::outcome_unknown(), Answer::queueing()].map(ProxyStep::Answer);
    let (_proxy, client, script) = through_proxy(&server, steps).await;
    let change = cart(2, &[("Y", 1)]);
    let unresolved = Err(Error::Unresolved { id: change.reservation_id() });
    assert_eq!(client.reserve_basket(&change).await, unresolved);
    assert_eq!(describe(direct.whole_order("A-1").await), "held 1 X=2");

    script.lock().unwrap().steps.push_back(ProxyStep::HideReply);
    let outcome = reserve(&client, change.passed_on()).await;
    assert!(matches!(outcome, ReserveOutcome::Reserved { repeated: true, .. }), "{outcome:?}");
    let expected = [0, 1, 255, 255].map(|attempt| (Operation::ReserveBasket, 1, attempt));
    assert_eq!(script.lock().unwrap().seen, expected);
    assert_eq!(describe(direct.whole_order("A-1").await), "held 2 Y=1");
}

#[tokio::test]
async fn a_read_and_a_watch_of_an_order_follow_a_change_between_their_steps() {
    let (_server, client, _) = start(&["X", "Y", "Z"], 5).await;
    assert!(reserve(&client, cart(1, &[("X", 1), ("Y", 1)])).await.is_reserved());
    let first = client.order("A-1").await.unwrap().unwrap();
    let mut watch = client.watch(first.id);
    assert_eq!(watch.next().await.unwrap().unwrap().quantity, 1);
    assert!(reserve(&client, cart(4, &[("Z", 3), ("X", 2), ("Y", 2)])).await.is_reserved());
    assert_eq!(describe(client.order_of(first).await), "held 4 Z=3 X=2 Y=2");
    let changed = watch.next().await.unwrap().unwrap();
    assert_eq!((changed.state, changed.quantity), (ReservationState::Held, 3));
}

#[tokio::test]
async fn many_ids_are_read_like_single_ones() {
    let server = TestServer::start();
    let client = long_deadlines().connect(&server.url()).await.unwrap();
    assert!(client.put_product(7, 10, ProductTerms::default()).await.unwrap().is_done());
    let mut ids: Vec<_> = (0..2_049).map(|_| new_reservation_id()).collect();
    let known = [1, 1_023, 1_024, 2_048];
    for nth in known {
        let Ok(ReserveOutcome::Reserved { id, .. }) = client.reserve(7, nth as u64, 1).await else {
            panic!("user {nth} has got no unit");
        };
        ids[nth] = id;
    }
    let found = client.reservations_by_id(&ids).await.unwrap();
    assert_eq!(found.len(), ids.len());
    for (nth, reservation) in found.iter().enumerate() {
        assert_eq!(reservation.map(|it| it.user.0), known.contains(&nth).then_some(nth as u64));
    }
    assert!(client.reservations_by_id(&[]).await.unwrap().is_empty());
}

#[tokio::test]
async fn a_cart_is_sent_again_after_a_lost_reply_and_never_resolved() {
    let (server, _, _) = start(&["A"], 5).await;
    let (_proxy, client, script) = through_proxy(&server, [ProxyStep::HideReply]).await;
    let held = client.hold_cart(&Cart::new("C", "ada").item("A", 1)).await.unwrap();
    assert!(matches!(held.outcome, CartOutcome::Reserved { repeated: true, .. }), "{held:?}");
    assert_eq!(script.lock().unwrap().seen, [(Operation::HoldCart, 1, 0); 2]);
}

#[tokio::test]
async fn only_the_time_of_a_fast_clock_is_overtaken() {
    let (server, client, _) = start(&["A"], 5).await;
    let cart = |units| Cart::new("C", "ada").item("A", units);
    assert!(client.hold_cart(&cart(1).sent_us(1 << 60)).await.unwrap().is_reserved());
    assert_eq!(client.hold_cart(&cart(2)).await.unwrap().version, 2);
    assert!(!client.hold_cart(&cart(3).sent_us(1 << 60)).await.unwrap().is_reserved());

    // A time that this clock has passed is that of a real edit.
    let outdated = Answer::cart_outdated(Default::default(), 1).of_cart(1, 1, 1);
    let (_proxy, late, script) = through_proxy(&server, [ProxyStep::Answer(outdated)]).await;
    assert!(!late.hold_cart(&cart(3)).await.unwrap().is_reserved());
    assert_eq!(script.lock().unwrap().seen.len(), 1);
}

#[tokio::test]
async fn a_request_that_is_passed_on_does_not_wait_for_an_upgrade() {
    let (server, _, _) = start(&["7"], 5).await;
    let steps = [(); 3].map(|()| ProxyStep::Answer(Answer::busy_until_upgrade()));
    let (_proxy, client, _) = through_proxy(&server, steps).await;
    let cart = Cart::new("C", "ada").item(7, 1);
    assert_eq!(client.hold_cart(&cart.clone().passed_on()).await, Err(Error::NeedsUpgrade));
    assert_eq!(
        client.set_stock(StockTarget::new(7, 1).passed_on()).await,
        Err(Error::NeedsUpgrade)
    );
    assert!(client.hold_cart(&cart).await.unwrap().is_reserved());
}

#[tokio::test]
async fn a_lost_reply_does_not_hide_that_a_stock_was_not_reached() {
    let (server, buyer, _) = start(&["7"], 5).await;
    assert!(buyer.reserve(7, "ada", 3).await.unwrap().is_reserved());
    let (_proxy, client, _) = through_proxy(&server, [ProxyStep::HideReply]).await;
    let outcome = client.set_stock(StockTarget::new(7, 1)).await.unwrap();
    assert!(matches!(outcome, SetStockOutcome::Insufficient { stock: 3, .. }), "{outcome:?}");
}
