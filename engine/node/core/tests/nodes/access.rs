//! Tickets, bans, rate limits and tiers, from the frame to the answer. Rejections must cost no log
//! entry, and must never hide the outcome of an id.

mod rate_limits;
mod reserve_or_basket;
mod unmarked;

use sluice_core::session::RequestItems;
use sluice_protocol::ban::{AddBanItem, BanTerms, UserIdItem};
use sluice_protocol::request::ReserveItem;
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleKeyItem, SaleName, SaleProductItem};
use sluice_protocol::ticket::{
    KeySecret, Ticket, TicketClaims, TicketFault, TicketKey, TicketReserveItem,
};
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, Status, UserId};

use crate::support::cluster::TestCluster;
use crate::support::{START_MS, TERMS, TestNode, reserve_item, status};

/// The latest use of the tickets that [`claims`] describes.
const LATEST_MS: u64 = START_MS + 10_500;

fn sale() -> SaleName {
    SaleName::new("phones").unwrap()
}

fn secret(key_id: u32) -> KeySecret {
    KeySecret([key_id as u8; 32])
}

fn claims(user: u64) -> TicketClaims {
    let (earliest_ms, latest_ms) = (START_MS, LATEST_MS);
    TicketClaims {
        sale: sale(),
        user: UserId(user),
        tier: 0,
        earliest_ms,
        latest_ms,
        reservation: None,
    }
}

fn sign(key_id: u32, claims: &TicketClaims) -> Ticket {
    TicketKey::new(key_id, &secret(key_id)).sign(claims)
}

fn forge(claims: &TicketClaims) -> Ticket {
    TicketKey::new(1, &secret(99)).sign(claims)
}

/// A first attempt for one unit of product 1.
fn first(id: u128, user: u64, ticket: Ticket) -> TicketReserveItem {
    TicketReserveItem { reserve: reserve_item(id, 1, user, 1), ticket }
}

fn as_retry(mut item: TicketReserveItem) -> TicketReserveItem {
    item.reserve.attempt = 1;
    item
}

fn honest(id: u128, user: u64) -> TicketReserveItem {
    first(id, user, sign(1, &claims(user)))
}

/// Sends the requests that create an open sale of product 1, which requires tickets of key 1.
fn prepare_sale(mut request: impl FnMut(RequestItems<'_>) -> Answer) {
    let change =
        SaleChange { opens_ms: Some(0), requires_ticket: Some(true), ..SaleChange::default() };
    let (put, key) = (PutSaleItem::new(sale(), change), SaleKeyItem::new(sale(), 1, secret(1)));
    let product = [SaleProductItem::new(sale(), ProductId(1))];
    for items in [
        RequestItems::PutSale(&put),
        RequestItems::AddSaleKey(&key),
        RequestItems::AddSaleProduct(&product),
    ] {
        assert_eq!(status(request(items)), Status::Done);
    }
}

impl TestNode {
    /// A node with the sale of [`prepare_sale`]. Product 1 has this stock.
    fn with_sale(stock: u64) -> Self {
        let mut node = Self::new();
        node.put(1, stock, TERMS);
        prepare_sale(|items| node.request(items)[0]);
        node
    }

    fn buy(&mut self, item: TicketReserveItem) -> Answer {
        self.request(RequestItems::ReserveWithTicket(&[item]))[0]
    }

    /// Sends a request, and checks that the frontend answers it without the replica.
    fn buy_without_replica(&mut self, item: TicketReserveItem) -> Answer {
        let correlation = self.send(RequestItems::ReserveWithTicket(&[item]));
        assert_eq!(self.frontend.in_flight(), 0, "{item:?} was sent to the replica");
        self.answers(correlation)[0]
    }

    fn ban(&mut self, user: u64, terms: BanTerms) -> Answer {
        self.request(RequestItems::AddBan(&[AddBanItem::new(UserId(user), terms)]))[0]
    }

    fn change_sale(&mut self, change: SaleChange) {
        let answers = self.request(RequestItems::PutSale(&PutSaleItem::new(sale(), change)));
        assert_eq!(status(answers[0]), Status::Done);
    }
}

#[test]
fn each_fault_of_a_ticket_is_refused_with_its_reason() {
    let mut node = TestNode::with_sale(10);
    let (valid, other_id) = (claims(7), Some(ReservationId::with_time(START_MS, 1)));
    let other_sale = SaleName::new("other").unwrap();
    for (ticket, fault) in [
        (Ticket::from_bytes([0; 112]), TicketFault::Malformed),
        (
            sign(1, &TicketClaims { reservation: Some(ReservationId(1)), ..valid }),
            TicketFault::Malformed,
        ),
        (sign(1, &TicketClaims { sale: other_sale, ..valid }), TicketFault::WrongSale),
        (sign(1, &claims(8)), TicketFault::WrongUser),
        (sign(1, &TicketClaims { reservation: other_id, ..valid }), TicketFault::WrongReservation),
        (sign(1, &TicketClaims { earliest_ms: START_MS + 1, ..valid }), TicketFault::TooEarly),
        (sign(1, &TicketClaims { latest_ms: START_MS - 1, ..valid }), TicketFault::Expired),
        (sign(2, &valid), TicketFault::UnknownKey),
        (forge(&valid), TicketFault::BadSignature),
    ] {
        let answer = node.buy_without_replica(first(1, 7, ticket));
        assert_eq!((status(answer), answer.ticket_fault()), (Status::BadTicket, Some(fault)));
    }
    let last_index = node.last_index();
    assert_eq!(node.reserve(1, 1, 7, 1).ticket_fault(), Some(TicketFault::Missing));
    assert_eq!((node.last_index(), node.tokens(1)), (last_index, 10));
    assert_eq!(status(node.buy(honest(1, 7))), Status::Reserved);
}

#[test]
fn a_ticket_is_valid_up_to_its_latest_use_by_the_clock() {
    let mut node = TestNode::with_sale(10);
    node.run_for_ms(LATEST_MS - START_MS);
    assert_eq!(status(node.buy(honest(1, 7))), Status::Reserved);
    // Ledger time is still at the latest use. Only a valid ticket may cause a new entry.
    node.pass_ms(1);
    let forged = node.buy_without_replica(first(2, 7, forge(&claims(7))));
    assert_eq!(forged.ticket_fault(), Some(TicketFault::BadSignature));
    let answer = node.buy(honest(2, 7));
    assert_eq!(
        (answer.ticket_fault(), answer.as_of().time_ms),
        (Some(TicketFault::Expired), LATEST_MS + 1)
    );
    assert_eq!(node.buy_without_replica(honest(3, 7)).ticket_fault(), Some(TicketFault::Expired));
}

#[test]
fn keys_rotate_without_rejecting_issued_tickets_and_survive_a_crash() {
    let mut node = TestNode::with_sale(10);
    node.request(RequestItems::AddSaleKey(&SaleKeyItem::new(sale(), 2, secret(2))));
    let mut node = node.crash();
    assert_eq!(status(node.buy(honest(1, 7))), Status::Reserved);
    assert_eq!(status(node.buy(first(2, 7, sign(2, &claims(7))))), Status::Reserved);
    node.request(RequestItems::RemoveSaleKey(&SaleKeyItem::without_secret(sale(), 1)));
    assert_eq!(node.buy(honest(3, 7)).ticket_fault(), Some(TicketFault::UnknownKey));
    assert_eq!(status(node.buy(first(3, 7, sign(2, &claims(7))))), Status::Reserved);
}

#[test]
fn neither_an_expired_ticket_nor_a_ban_hides_a_reservation() {
    let mut node = TestNode::with_sale(10);
    for user in [7, 8] {
        assert_eq!(status(node.buy(honest(user.into(), user))), Status::Reserved);
    }
    node.ban(7, BanTerms::default());
    let assert_state = |node: &mut TestNode, item, state| {
        for item in [item, as_retry(item)] {
            let answer = node.buy(item);
            assert_eq!((status(answer), answer.state()), (Status::Already, state));
        }
    };
    assert_state(&mut node, honest(7, 7), ReservationState::Cancelled);
    node.run_for_ms(20_000);
    assert_state(&mut node, honest(8, 8), ReservationState::Held);
    assert_eq!(node.retry(8, 1, 8, 1).state(), ReservationState::Held, "without any ticket");
}

#[test]
fn a_retry_with_a_bad_ticket_is_refused_for_ever() {
    let mut node = TestNode::with_sale(10);
    let answer = node.buy(as_retry(first(1, 7, forge(&claims(7)))));
    assert_eq!(answer.ticket_fault(), Some(TicketFault::BadSignature));
    assert_eq!(node.buy(honest(1, 7)).refused_with(), Some(Status::BadTicket));
    assert_eq!(node.tokens(1), 10);
}

#[test]
fn a_ban_refuses_without_the_replica_until_it_ends_or_is_removed() {
    let mut node = TestNode::with_sale(10);
    let banned_at =
        node.ban(7, BanTerms { until_ms: START_MS + 500, reason: 3, cancels_holds: false });
    node.ban(8, BanTerms::default());
    let mut node = node.crash();
    let answer = node.buy_without_replica(honest(1, 7));
    assert_eq!((status(answer), answer.ban_reason()), (Status::Banned, 3));
    assert!(answer.as_of().index >= banned_at.as_of().index);
    node.pass_ms(500);
    assert_eq!(status(node.buy(honest(1, 7))), Status::Reserved);
    assert_eq!(status(node.buy_without_replica(honest(2, 8))), Status::Banned);
    node.request(RequestItems::RemoveBan(&[UserIdItem::new(UserId(8))]));
    assert_eq!(status(node.buy(honest(2, 8))), Status::Reserved);
}

#[test]
fn the_ledger_refuses_a_request_that_was_admitted_while_the_ban_was_in_flight() {
    let mut node = TestNode::with_sale(10);
    node.buy(honest(1, 7));
    let terms = BanTerms { cancels_holds: true, ..BanTerms::default() };
    node.send(RequestItems::AddBan(&[AddBanItem::new(UserId(7), terms)]));
    let correlation = node.send(RequestItems::ReserveWithTicket(&[honest(2, 7)]));
    assert_eq!(node.tokens(1), 8);
    node.run_until_idle();
    assert_eq!(status(node.answers(correlation)[0]), Status::Banned);
    assert_eq!((node.tokens(1), node.free(1)), (10, 10));
}

#[test]
fn a_deposed_leader_does_not_refuse_a_key_that_it_does_not_know() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    cluster.put(1, 10);
    let old_leader = cluster.leader();
    prepare_sale(|items| cluster.request(old_leader, items));
    cluster.isolated.insert(old_leader);
    // The old leader is paused, so it still believes that it leads.
    let mut paused = cluster.nodes.remove(&old_leader).unwrap();
    let new_leader = cluster.leader();
    let key = SaleKeyItem::new(sale(), 2, secret(2));
    cluster.request(new_leader, RequestItems::AddSaleKey(&key));

    let items = [first(1, 7, sign(2, &claims(7)))];
    let correlation = paused.send(RequestItems::ReserveWithTicket(&items));
    paused.run_until_idle();
    assert!(paused.reply(correlation).is_none(), "the refusal needs a ReadIndex");
    cluster.nodes.insert(old_leader, paused);
    cluster.isolated.clear();
    cluster.pass_ticks(3);
    assert_eq!(status(cluster.node(old_leader).answers(correlation)[0]), Status::NotLeader);
    let answer = cluster.request(new_leader, RequestItems::ReserveWithTicket(&items));
    assert_eq!(status(answer), Status::Reserved);
}

#[test]
fn a_crowd_takes_no_set_aside_units_and_its_refusals_are_not_logged() {
    let mut node = TestNode::with_sale(100);
    node.change_sale(SaleChange { requires_ticket: Some(false), ..SaleChange::default() });
    let terms =
        TierTerms { set_aside: 90, set_aside_until_ms: START_MS + 1500, ..TierTerms::default() };
    node.request(RequestItems::PutTier(&[PutTierItem::new(ProductId(1), 2, terms)]));
    let crowd = |ids: std::ops::Range<u64>| -> Vec<ReserveItem> {
        ids.map(|id| reserve_item(id.into(), 1, id, 1)).collect()
    };
    let reserved = |answers: Vec<Answer>| {
        answers.into_iter().filter(|answer| status(*answer) == Status::Reserved).count()
    };
    assert_eq!(reserved(node.reserve_all(&crowd(1..200))), 10);
    assert_eq!(node.replica.ledger().totals().refusals, 0);
    let member = sign(1, &TicketClaims { tier: 2, ..claims(7) });
    assert_eq!(status(node.buy(first(200, 7, member))), Status::Reserved);
    node.run_for_ms(1500);
    assert_eq!(reserved(node.reserve_all(&crowd(300..500))), 89);
    assert_eq!((node.free(1), node.tokens(1)), (0, 0));
}

#[test]
fn a_tier_buys_before_the_sale_opens_for_all() {
    let mut node = TestNode::with_sale(10);
    node.change_sale(SaleChange { opens_ms: Some(START_MS + 5000), ..SaleChange::default() });
    let terms = TierTerms { early_ms: 4500, ..TierTerms::default() };
    node.request(RequestItems::PutTier(&[PutTierItem::new(ProductId(1), 2, terms)]));
    let member = first(1, 7, sign(1, &TicketClaims { tier: 2, ..claims(7) }));
    assert_eq!(node.buy_without_replica(member).opens_ms(), START_MS + 500);
    node.pass_ms(500);
    assert_eq!(status(node.buy(member)), Status::Reserved);
    assert_eq!(node.buy_without_replica(honest(2, 8)).opens_ms(), START_MS + 5000);
}
