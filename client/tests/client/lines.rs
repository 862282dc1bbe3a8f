//! Tests the calls for lines against a real server.
//!
//! Tickets last an hour, and users who compete claim in one frame. So no outcome depends on the
//! speed of the machine. Deliberately not here: the rules of waves, which the tests of the ledger
//! cover.

use std::time::Duration;

use sluice_client::{
    BanTerms, Beacon, BeaconSource, Bytes32, Cart, CartOutcome, ClaimOutcome, Client, EventKind,
    JoinLineOutcome, Line, LineAnnouncement, LineChange, LineOutcome, LinePhase, NOT_SCHEDULED,
    Place, PlaceClaims, ProductId, ProductTerms, RateLimit, RefusedField, SaleChange, SaleOutcome,
    Start, Status, Ticket, TicketFault, TicketIssuer, UserId, WaitStage, new_key_secret,
};
use sluice_protocol::drops::{OfferTerms, RoomTerms};
use sluice_protocol::header::complete_frame;
use sluice_protocol::limits::BUDGET_MS_MAX;
use sluice_protocol::line::{ClaimItem, LINE_KEY_ID, SignedReply, order};
use sluice_protocol::operation::Operation;
use sluice_protocol::response::parse_items;
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::TicketKey;
use sluice_protocol::{Answer, FrameType, PROTOCOL_VERSION_MAX};
use sluice_testkit::raw_client::{RawClient, TIMEOUT, frame};
use sluice_testkit::{TestServer, until};
use zerocopy::{FromZeros, IntoBytes};

use crate::buying::{change_drop, open_drop};
use crate::deadlines::long_deadlines;

pub(crate) const SALE: &str = "drop";
const PRODUCT: ProductId = ProductId(7);
const HOUR_MS: u32 = 3_600_000;
const SHORT_WAVES: LineChange = LineChange {
    rate_per_minute: None,
    wave_ms: Some(500),
    ticket_ms: Some(HOUR_MS),
    announcement: None,
};

/// A server with a drop or a stored sale that has a line and is not scheduled.
pub(crate) struct ServerWithLine {
    pub(crate) client: Client,
    server: TestServer,
    is_drop: bool,
}

impl ServerWithLine {
    pub(crate) async fn start(stock: u64) -> Self {
        let shop = Self::with_product(stock).await;
        change_drop(&shop.client, SALE, |change| {
            let room = RoomTerms { wave_ms: 500, ticket_ms: HOUR_MS, ..RoomTerms::default() };
            change.terms.room = Some(room);
            change.offers.push((PRODUCT.into(), Some(OfferTerms::new(stock))));
        })
        .await;
        Self { is_drop: true, ..shop }
    }

    /// Only the line of a stored sale gets its announcement and its keys from requests.
    async fn with_stored_sale(stock: u64) -> Self {
        let mut shop = Self::with_product(stock).await;
        shop.server.older(|log| {
            log.open_sale(SALE, &["7"]);
            log.put_sale(SALE, SaleChange { opens_ms: Some(NOT_SCHEDULED), ..Default::default() });
        });
        assert!(shop.client.put_line(SALE, SHORT_WAVES).await.unwrap().is_done());
        shop
    }

    async fn with_product(stock: u64) -> Self {
        let server = TestServer::start();
        let client = long_deadlines().connect(&server.url()).await.unwrap();
        let terms = ProductTerms { hold_ms: HOUR_MS, ..ProductTerms::default() };
        assert!(client.put_product(PRODUCT, stock, terms).await.unwrap().is_done());
        Self { client, server, is_drop: false }
    }

    pub(crate) async fn line(&self) -> Line {
        self.client.line(SALE).await.unwrap().unwrap()
    }

    pub(crate) async fn join(&self, user: u64) -> Place {
        let outcome = self.client.join_line(SALE, user, 0).await.unwrap();
        outcome.place().unwrap_or_else(|| panic!("{outcome:?}"))
    }

    pub(crate) async fn claim(&self, user: u64, place: &Place) -> ClaimOutcome {
        self.client.claim_ticket(SALE, user, place, 1).await.unwrap()
    }

    async fn wait_for(&self, phase: LinePhase) -> Line {
        until(&format!("{phase:?}"), async || self.line().await.state.phase == phase).await;
        self.line().await
    }

    /// Opens the sale, and waits for the draw.
    pub(crate) async fn open(&self) -> Line {
        match self.is_drop {
            true => open_drop(&self.client, SALE).await,
            false => assert!(self.client.open_sale(SALE).await.unwrap().is_done()),
        }
        self.wait_for(LinePhase::Admitting).await
    }

    /// Claims one unit until the owner of the place has a ticket.
    async fn ticket(&self, place: &Place) -> Ticket {
        let user = place.claims().user.0;
        let has_waited =
            async || !matches!(self.claim(user, place).await, ClaimOutcome::Queueing { .. });
        until("the ticket", has_waited).await;
        let outcome = self.claim(user, place).await;
        outcome.ticket().unwrap_or_else(|| panic!("{outcome:?}"))
    }

    /// Sends a hold that must be refused because of its ticket.
    async fn ticket_fault(&self, cart: Cart) -> TicketFault {
        match self.client.hold_cart(&cart).await.unwrap().outcome {
            CartOutcome::BadTicket { fault, .. } => fault,
            other => panic!("{other:?}"),
        }
    }

    /// Sends a claim that must be refused because of its place.
    pub(crate) async fn place_fault(&self, user: u64, place: &Place) -> TicketFault {
        match self.claim(user, place).await {
            ClaimOutcome::BadPlace { fault, .. } => fault,
            other => panic!("{other:?}"),
        }
    }

    /// Sends all claims in one frame.
    pub(crate) fn claim_in_one_frame(&self, items: &[ClaimItem]) -> Vec<SignedReply> {
        let mut raw = RawClient::with_handshake(self.server.address());
        let mut bytes =
            frame(FrameType::Request(Operation::ClaimTicket), items.len(), 1, items.as_bytes());
        // The default budget is too short for a machine that stalls.
        complete_frame(
            &mut bytes,
            FrameType::Request(Operation::ClaimTicket),
            PROTOCOL_VERSION_MAX,
            items.len() as u16,
            BUDGET_MS_MAX,
            1,
        );
        raw.send(&bytes);
        let replies = parse_items::<SignedReply>(&raw.receive().1).unwrap().to_vec();
        assert_eq!(replies.len(), items.len());
        replies
    }

    /// Announces a beacon, and that the early list closes soon.
    async fn announce_beacon(&self) -> LineChange {
        let source = BeaconSource::new("drand-quicknet").unwrap();
        // If the machine stalls, the time has passed before the request arrives.
        for delay_ms in [300, 3000, 30_000] {
            let early_until_ms = self.line().await.at.time_ms + 1000 + delay_ms;
            let beacon = Some(Beacon { source, round: 9, time_ms: early_until_ms + 1000 });
            let announcement = Some(LineAnnouncement { early_until_ms, beacon });
            let change = LineChange { announcement, ..LineChange::default() };
            match self.client.put_line(SALE, change).await.unwrap() {
                LineOutcome::Done { changed: true, .. } => return change,
                LineOutcome::Invalid(invalid) if invalid.at.time_ms >= early_until_ms => {}
                other => panic!("{other:?}"),
            }
        }
        panic!("the server has stalled for more than 30 seconds")
    }
}

/// A new cart of the ticket's user.
pub(crate) fn cart_with(ticket: Ticket, quantity: u32) -> Cart {
    let name = sluice_client::new_reservation_id().to_string();
    Cart::new(name, ticket.claims().user).item(PRODUCT, quantity).with_ticket(ticket)
}

pub(crate) fn claim_item(place: Place) -> ClaimItem {
    ClaimItem::new(place.claims().sale, place.claims().user, 1, place)
}

/// Signs a place with a key that no line has.
fn forge(claims: PlaceClaims) -> Place {
    Place::sign(&claims, &TicketKey::new(LINE_KEY_ID, &new_key_secret()))
}

#[tokio::test]
async fn the_published_inputs_of_the_draw_match_the_joins_and_the_commitment() {
    let shop = ServerWithLine::with_stored_sale(10).await;
    let (client, value) = (&shop.client, Bytes32([7; 32]));
    let users = [5, 3, 5, 9];
    for (user, number) in users.into_iter().zip(1..) {
        let claims = shop.join(user).await.claims();
        assert_eq!((claims.user.0, claims.number, claims.is_late), (user, number, false));
    }
    let before = shop.line().await.state;
    assert_eq!((before.early_joins, before.crowd), (4, 3));
    assert_eq!((before.root, before.ordering_key), (None, None));
    let unannounced = client.put_beacon_value(SALE, value).await.unwrap();
    assert!(matches!(unannounced, LineOutcome::Invalid(invalid)
        if invalid.field == RefusedField::BeaconSource));

    let announced = shop.announce_beacon().await;
    let listed = shop.wait_for(LinePhase::AwaitingDraw).await.state;
    assert_eq!(
        (Some(listed.settings.announcement), listed.ordering_key),
        (announced.announcement, None)
    );
    let withdrawn = LineChange { announcement: Some(LineAnnouncement::default()), ..announced };
    let outcome = client.put_line(SALE, withdrawn).await.unwrap();
    assert!(matches!(outcome, LineOutcome::WrongPhase { phase: LinePhase::AwaitingDraw, .. }));
    let late = shop.join(11).await.claims();
    assert_eq!((late.is_late, late.number), (true, 1));
    assert!(client.put_beacon_value(SALE, value).await.unwrap().is_done());

    let drawn = shop.open().await.state;
    assert_eq!(order::commitment(&drawn.ordering_key.unwrap().0), before.commitment);
    assert_eq!((drawn.root, drawn.beacon_value), (listed.root, Some(value)));
    let outcome = client.put_beacon_value(SALE, Bytes32([8; 32])).await.unwrap();
    assert!(matches!(outcome, LineOutcome::WrongPhase { phase: LinePhase::Admitting, .. }));

    let (mut tail, mut events) = (client.tail(Start::Beginning).await.unwrap(), Vec::new());
    until("the joins", async || {
        let batch = tail.next(TIMEOUT).await.unwrap().events;
        events.extend(batch.into_iter().filter(|event| event.kind == EventKind::Joined));
        tail.last_sequence() >= drawn.last_sequence
    })
    .await;
    assert!(events.iter().map(|event| event.user.0).eq(users));
    assert_eq!(events[0].sequence, drawn.first_sequence);
    let mut peaks = Vec::new();
    for (event, len) in events.iter().zip(0..) {
        assert_eq!((event.detail, event.product, event.quantity), (drawn.id, PRODUCT, 0));
        order::push_leaf(&mut peaks, len, event.user);
    }
    assert_eq!(drawn.root, Some(order::root_of(&peaks)));
}

#[tokio::test]
async fn a_ticket_allows_one_hold_of_the_claimed_units() {
    let shop = ServerWithLine::start(10).await;
    let place = shop.join(1).await;
    let waiting = shop.claim(1, &place).await;
    assert!(matches!(
        waiting,
        ClaimOutcome::Queueing { stage: WaitStage::BeforeDraw, ahead: None, .. }
    ));
    assert!(shop.open().await.estimate(&place).unwrap().should_claim);
    let ticket = shop.ticket(&place).await;
    let again = shop.client.claim_ticket(SALE, 1, &place, 5).await;
    assert!(matches!(again, Ok(ClaimOutcome::Admitted { units: 1, .. })), "{again:?}");
    assert_eq!(shop.ticket_fault(cart_with(ticket, 2)).await, TicketFault::TooManyUnits);

    let cart = cart_with(ticket, 1);
    assert!(shop.client.hold_cart(&cart).await.unwrap().is_reserved());
    let retry = shop.client.hold_cart(&cart).await.map(|it| it.outcome);
    assert!(matches!(retry, Ok(CartOutcome::Reserved { repeated: true, .. })), "{retry:?}");
    assert_eq!(shop.ticket_fault(cart_with(ticket, 1)).await, TicketFault::NotAdmitted);
    assert!(matches!(shop.claim(1, &place).await, ClaimOutcome::PlacePassed { .. }));
    let state = shop.line().await.state;
    assert_eq!((state.issued, state.used, state.tickets), (1, 1, 0));
}

#[tokio::test]
async fn the_lowest_position_gets_the_only_unit_and_the_next_gets_it_after_a_cancel() {
    let shop = ServerWithLine::start(1).await;
    let mut places = Vec::new();
    for user in 1..=5 {
        places.push(shop.join(user).await);
    }
    let draw = shop.open().await.state.draw().unwrap();
    places.sort_by_key(|place| place.claims().position(&draw));
    // The winner comes last.
    shop.claim_in_one_frame(&places.iter().copied().rev().map(claim_item).collect::<Vec<_>>());
    let cart = cart_with(shop.ticket(&places[0]).await, 1);
    assert!(shop.client.hold_cart(&cart).await.unwrap().is_reserved());
    shop.wait_for(LinePhase::AllTaken).await;
    let next = shop.claim(places[1].claims().user.0, &places[1]).await;
    assert!(matches!(
        next,
        ClaimOutcome::Queueing { stage: WaitStage::NotCalled, ahead: Some(0..5), .. }
    ));
    assert!(shop.client.cancel(cart.first_id(), 0).await.unwrap().is_released());
    let cart = cart_with(shop.ticket(&places[1]).await, 1);
    assert!(shop.client.hold_cart(&cart).await.unwrap().is_reserved());
}

#[tokio::test]
async fn forged_copied_and_outdated_places_are_refused() {
    let shop = ServerWithLine::with_stored_sale(10).await;
    let place = shop.join(1).await;
    let other_sale = PlaceClaims { sale: SaleName::new("other").unwrap(), ..place.claims() };
    assert_eq!(shop.place_fault(2, &place).await, TicketFault::WrongUser);
    assert_eq!(shop.place_fault(1, &forge(place.claims())).await, TicketFault::BadSignature);
    assert_eq!(shop.place_fault(1, &forge(other_sale)).await, TicketFault::WrongSale);
    assert_eq!(shop.place_fault(1, &Place::new_zeroed()).await, TicketFault::Malformed);
    shop.open().await;
    // One key signs places and tickets, so the server must tell them apart.
    let as_ticket = Ticket::from_bytes(place.as_bytes().try_into().unwrap());
    let cart = crate::buying::cart(1).with_ticket(as_ticket);
    assert_eq!(shop.ticket_fault(cart).await, TicketFault::Missing, "a hold ignores a place");
    let ticket = shop.ticket(&place).await;
    let mut marked_as_place = ticket.to_bytes();
    marked_as_place[0] = place.as_bytes()[0];
    let cart = cart_with(Ticket::from_bytes(marked_as_place), 1);
    assert_eq!(shop.ticket_fault(cart).await, TicketFault::Malformed);

    assert!(shop.client.remove_line(SALE).await.unwrap().is_done());
    assert!(matches!(shop.claim(1, &place).await, ClaimOutcome::UnknownLine { .. }));
    assert_eq!(shop.ticket_fault(cart_with(ticket, 1)).await, TicketFault::UnknownKey);
    assert!(shop.client.put_line(SALE, SHORT_WAVES).await.unwrap().is_done());
    assert_eq!(shop.place_fault(1, &place).await, TicketFault::UnknownKey);
    assert_eq!(shop.ticket_fault(cart_with(ticket, 1)).await, TicketFault::BadSignature);
    assert_eq!(shop.line().await.estimate(&place), None);
}

/// Any user can write such a place. The shop must get a refusal, and must not retry until its
/// deadline.
#[tokio::test]
async fn a_forged_place_of_a_future_line_is_refused() {
    let shop = ServerWithLine::start(10).await;
    let future = forge(PlaceClaims { line_id: u64::MAX, ..shop.join(1).await.claims() });
    let replies = shop.claim_in_one_frame(&[claim_item(future)]);
    assert_eq!(replies[0].answer.ticket_fault(), Some(TicketFault::UnknownKey), "{replies:?}");
}

#[tokio::test]
async fn a_stored_sale_accepts_its_own_keys_only_without_a_line() {
    let shop = ServerWithLine::with_stored_sale(10).await;
    let (client, secret) = (&shop.client, new_key_secret());
    assert!(client.add_sale_key(SALE, 1, &secret).await.unwrap().is_done());
    let own = TicketIssuer::new(SALE, 1, &secret).unwrap().issue(1, 0, 0..=u64::MAX);
    shop.open().await;
    assert_eq!(shop.ticket_fault(cart_with(own, 1)).await, TicketFault::UnknownKey);
    let change = SaleChange { requires_ticket: Some(false), ..SaleChange::default() };
    assert!(matches!(client.put_sale(SALE, change).await, Ok(SaleOutcome::Invalid(invalid))
        if invalid.field == RefusedField::RequiresTicket));

    for expected in [true, false] {
        let outcome = client.remove_line(SALE).await.unwrap();
        assert!(matches!(outcome, LineOutcome::Done { changed, .. } if changed == expected));
    }
    assert_eq!(client.line(SALE).await, Ok(None));
    assert!(matches!(client.join_line(SALE, 1, 0).await, Ok(JoinLineOutcome::UnknownLine { .. })));
    assert_eq!(shop.ticket_fault(crate::buying::cart(1)).await, TicketFault::Missing);
    assert!(client.hold_cart(&cart_with(own, 1)).await.unwrap().is_reserved());
}

#[tokio::test]
async fn each_change_of_a_line_has_a_typed_outcome() {
    let shop = ServerWithLine::start(10).await;
    let (client, before) = (&shop.client, shop.line().await.state);
    let repeated = client.put_line(SALE, SHORT_WAVES).await;
    assert!(matches!(repeated, Ok(LineOutcome::Done { changed: false, .. })));
    let rate = LineChange { rate_per_minute: Some(60), ..LineChange::default() };
    assert!(client.put_line(SALE, rate).await.unwrap().is_done());
    let after = shop.line().await.state;
    assert_eq!((after.id, after.commitment), (before.id, before.commitment));
    assert_eq!(after.settings, rate.settings(&before.settings));
    for (change, field) in [
        (LineChange { rate_per_minute: Some(0), ..rate }, RefusedField::LineRate),
        (LineChange { wave_ms: Some(499), ..rate }, RefusedField::WaveMs),
        (LineChange { ticket_ms: Some(u32::MAX), ..rate }, RefusedField::TicketMs),
    ] {
        let outcome = client.put_line(SALE, change).await.unwrap();
        assert!(matches!(outcome, LineOutcome::Invalid(invalid) if invalid.field == field));
    }
    assert!(matches!(client.put_line("other", rate).await, Ok(LineOutcome::UnknownSale { .. })));
    change_drop(client, "other", |_| {}).await;
    let value = client.put_beacon_value("other", Bytes32([1; 32])).await;
    assert!(matches!(value, Ok(LineOutcome::UnknownLine { .. })));
    assert!(client.close_sale(SALE).await.unwrap().is_done());
    assert!(matches!(client.join_line(SALE, 1, 0).await, Ok(JoinLineOutcome::Closed { .. })));
}

#[tokio::test]
async fn the_rate_limit_of_a_user_counts_joins_and_no_claims() {
    let shop = ServerWithLine::start(10).await;
    let user_rate = Some(RateLimit { requests: 1, period_ms: HOUR_MS, burst: 2 });
    let change = SaleChange { user_rate, ..SaleChange::default() };
    assert!(shop.client.put_sale(SALE, change).await.unwrap().is_done());
    let place = shop.join(1).await;
    shop.open().await;
    for _ in 0..3 {
        assert_eq!(shop.place_fault(1, &forge(place.claims())).await, TicketFault::BadSignature);
    }
    shop.join(1).await;
    let join = shop.client.join_line(SALE, 1, 0).await.unwrap();
    assert!(
        matches!(join, JoinLineOutcome::Limited { retry_after } if retry_after > Duration::ZERO)
    );
    assert!(matches!(shop.claim(1, &place).await, ClaimOutcome::Queueing { .. }));
    shop.join(2).await;

    // Claims have a limit of their own. One frame has one arrival time, so no token returns.
    let item = ClaimItem::new(place.claims().sale, place.claims().user, 1, place);
    let replies = shop.claim_in_one_frame(&[item; 11]);
    assert_eq!(replies[10].answer.status(), Some(Status::Limited));
}

#[tokio::test]
async fn a_user_cannot_collect_late_places() {
    let shop = ServerWithLine::start(10).await;
    shop.open().await;
    for _ in 0..5 {
        shop.join(1).await;
    }
    let join = shop.client.join_line(SALE, 1, 0).await.unwrap();
    assert!(matches!(join, JoinLineOutcome::Limited { .. }), "{join:?}");
    shop.join(2).await;
}

#[tokio::test]
async fn a_ban_withdraws_the_ticket_and_refuses_joins_and_claims() {
    let shop = ServerWithLine::start(10).await;
    let (client, place) = (&shop.client, shop.join(1).await);
    shop.open().await;
    let ticket = shop.ticket(&place).await;
    let ban = BanTerms { reason: 3, ..BanTerms::default() };
    assert!(client.add_bans(&[(UserId(1), ban)]).await.remove(0).unwrap().is_done());
    let join = client.join_line(SALE, 1, 0).await;
    assert!(matches!(join, Ok(JoinLineOutcome::Banned { reason: 3, .. })));
    assert!(matches!(shop.claim(1, &place).await, ClaimOutcome::Banned { reason: 3, .. }));
    assert!(client.remove_bans(&[UserId(1)]).await.remove(0).unwrap().is_done());
    assert_eq!(shop.ticket_fault(cart_with(ticket, 1)).await, TicketFault::NotAdmitted);
}

#[tokio::test]
async fn each_claim_of_a_frame_gets_its_own_answer() {
    let shop = ServerWithLine::start(2).await;
    let [first, second] = [shop.join(1).await, shop.join(2).await];
    shop.open().await;
    shop.claim_in_one_frame(&[first, second].map(claim_item));
    let _ = (shop.ticket(&first).await, shop.ticket(&second).await);
    let (sale, other) = (first.claims().sale, SaleName::new("other").unwrap());
    // The net thread answers the items 0, 2 and 5. The ledger answers the others.
    let replies = shop.claim_in_one_frame(&[
        claim_item(forge(first.claims())),
        claim_item(second),
        claim_item(shop.join(3).await),
        ClaimItem::new(other, UserId(1), 1, first),
        claim_item(first),
        ClaimItem::new(sale, UserId(3), 1, first),
        ClaimItem::new(sale, UserId(1), 0, first),
    ]);
    let answers: Vec<Answer> = replies.iter().map(|reply| reply.answer).collect();
    let expected = {
        use Status::{BadTicket, Done, Invalid, Queueing, UnknownLine};
        [BadTicket, Done, Queueing, UnknownLine, Done, BadTicket, Invalid]
    };
    assert_eq!(answers.iter().map(Answer::status).collect::<Vec<_>>(), expected.map(Some));
    assert_eq!([1, 4].map(|at| replies[at].ticket().claims().user.0), [2, 1]);
    for reply in replies {
        if reply.answer.status() == Some(Status::Done) {
            let cart = cart_with(reply.ticket(), 1);
            assert!(shop.client.hold_cart(&cart).await.unwrap().is_reserved());
        } else {
            assert_eq!(reply, SignedReply::from(reply.answer), "only zeros follow a refusal");
        }
    }
}

#[tokio::test]
async fn concurrent_joins_get_their_own_places() {
    let shop = ServerWithLine::start(1).await;
    let mut joins = tokio::task::JoinSet::new();
    // More joins than fit into one frame.
    for (user, client) in (1..=700).map(|user: u64| (user, shop.client.clone())) {
        joins.spawn(async move {
            let tier = (user % 3) as u8;
            let claims =
                client.join_line(SALE, user, tier).await.unwrap().place().unwrap().claims();
            assert_eq!((claims.user.0, claims.tier), (user, tier));
            claims.number
        });
    }
    let numbers: std::collections::BTreeSet<u64> = joins.join_all().await.into_iter().collect();
    assert_eq!((numbers.len(), shop.line().await.state.crowd), (700, 700));
}
