//! Tickets, bans, rate limits and tiers, from the frame to the answer. Rejections must cost no log
//! entry, and must never hide the state of a cart.

mod rate_limits;
mod single_use;

use sluice_core::session::RequestItems;
use sluice_protocol::ban::{AddBanItem, BanTerms, UserIdItem};
use sluice_protocol::drops::{DropChange, NEVER, OfferTier};
use sluice_protocol::request::ProductTerms;
use sluice_protocol::sale::{SaleKeyItem, SaleName};
use sluice_protocol::ticket::{KeySecret, Ticket, TicketClaims, TicketFault, TicketKey};
use sluice_protocol::{Answer, ReservationId, ReservationState, Status, UserId};

use crate::support::carts::{CartLine, cart, crowd, reference};
use crate::support::cluster::TestCluster;
use crate::support::drops::{first_offer, open_drop};
use crate::support::{START_MS, TERMS, TestNode, status};

/// The latest use of the tickets that [`claims`] describes.
const LATEST_MS: u64 = START_MS + 10_500;

const DROP: &str = "phones";

fn sale() -> SaleName {
    SaleName::new(DROP).unwrap()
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
fn first(number: u64, user: u64, ticket: Ticket) -> CartLine {
    cart(number, 1, user, 1).with_ticket(ticket)
}

fn honest(number: u64, user: u64) -> CartLine {
    first(number, user, sign(1, &claims(user)))
}

fn key(key_id: u32) -> SaleKeyItem {
    SaleKeyItem::new(sale(), key_id, secret(key_id))
}

/// An open drop of product 1, which needs tickets.
fn phones() -> DropChange {
    let mut change = open_drop(&[1]);
    change.terms.needs_ticket = true;
    change
}

impl TestNode {
    /// A node with a drop that knows key 1. Product 1 has this stock, and sells only in drops.
    fn with_drop(stock: u64, change: &DropChange) -> Self {
        let mut node = Self::new();
        node.put(1, stock, ProductTerms { opens_ms: NEVER, ..TERMS });
        node.put_drop(DROP, change);
        assert_eq!(status(node.request(RequestItems::AddSaleKey(&key(1)))[0]), Status::Done);
        node
    }

    fn buy(&mut self, line: CartLine) -> Answer {
        self.hold_all(&[line])[0]
    }

    /// Sends a request, and checks that the frontend answers it without the replica.
    #[track_caller]
    fn buy_without_replica(&mut self, line: CartLine) -> Answer {
        let correlation = self.send_holds(&[line]);
        assert_eq!(self.frontend.in_flight(), 0, "{line:?} was sent to the replica");
        self.answers(correlation)[0]
    }

    fn ban(&mut self, user: u64, terms: BanTerms) -> Answer {
        self.request(RequestItems::AddBan(&[AddBanItem::new(UserId(user), terms)]))[0]
    }
}

#[test]
fn each_fault_of_a_ticket_is_refused_with_its_reason() {
    let mut node = TestNode::with_drop(10, &phones());
    let valid = claims(7);
    let other_sale = SaleName::new("other").unwrap();
    for (ticket, fault) in [
        // A hold can carry the tickets of several drops, and each product ignores the others.
        (Ticket::from_bytes([0; 112]), TicketFault::Missing),
        (sign(1, &TicketClaims { sale: other_sale, ..valid }), TicketFault::Missing),
        (
            sign(1, &TicketClaims { reservation: Some(ReservationId(1)), ..valid }),
            TicketFault::Malformed,
        ),
        (sign(1, &claims(8)), TicketFault::WrongUser),
        (sign(1, &TicketClaims { earliest_ms: START_MS + 1, ..valid }), TicketFault::TooEarly),
        (sign(1, &TicketClaims { latest_ms: START_MS - 1, ..valid }), TicketFault::Expired),
        (sign(2, &valid), TicketFault::UnknownKey),
        (forge(&valid), TicketFault::BadSignature),
    ] {
        let answer = node.buy_without_replica(first(1, 7, ticket));
        assert_eq!((status(answer), answer.ticket_fault()), (Status::BadTicket, Some(fault)));
    }
    let last_index = node.last_index();
    assert_eq!(node.hold(1, 1, 7, 1).ticket_fault(), Some(TicketFault::Missing));
    assert_eq!((node.last_index(), node.tokens(1)), (last_index, 10));
    assert_eq!(status(node.buy(honest(1, 7))), Status::Reserved);
}

#[test]
fn a_ticket_is_valid_up_to_its_latest_use_by_the_clock() {
    let mut node = TestNode::with_drop(10, &phones());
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
fn a_ticket_is_valid_by_the_clocks_of_the_voters_while_ledger_time_is_wrong() {
    for clock_ms in [START_MS - 3_600_000, START_MS + 3_600_000] {
        let mut node = TestNode::with_drop(5, &phones());
        node.now.system_ms = clock_ms;
        node.run_for_ms(1_000);
        let mut buy = |id, earliest_ms, latest_ms| {
            node.buy(first(id, 7, sign(1, &TicketClaims { earliest_ms, latest_ms, ..claims(7) })))
        };
        assert_eq!(status(buy(1, clock_ms, clock_ms + 5_000)), Status::Reserved);
        assert_eq!(status(buy(2, START_MS, START_MS + 5_000)), Status::Reserved);
        let fault = buy(3, clock_ms - 5_000, clock_ms).ticket_fault();
        assert!(matches!(fault, Some(TicketFault::Expired | TicketFault::TooEarly)), "{fault:?}");
    }
}

#[test]
fn keys_rotate_without_rejecting_issued_tickets_and_survive_a_crash() {
    let mut node = TestNode::with_drop(10, &phones());
    node.request(RequestItems::AddSaleKey(&key(2)));
    let mut node = node.crash();
    assert_eq!(status(node.buy(honest(1, 7))), Status::Reserved);
    assert_eq!(status(node.buy(first(2, 7, sign(2, &claims(7))))), Status::Reserved);
    node.request(RequestItems::RemoveSaleKey(&SaleKeyItem::without_secret(sale(), 1)));
    assert_eq!(node.buy(honest(3, 7)).ticket_fault(), Some(TicketFault::UnknownKey));
    assert_eq!(status(node.buy(first(3, 7, sign(2, &claims(7))))), Status::Reserved);
}

#[test]
fn neither_a_ban_hides_a_sale_nor_an_expired_ticket_a_hold() {
    let mut node = TestNode::with_drop(10, &phones());
    let [paid, _] = [7, 8].map(|user| reference(user, node.buy(honest(user, user))));
    node.settle(paid, "payment");
    node.ban(7, BanTerms::default());
    let assert_state = |node: &mut TestNode, line: CartLine, expected| {
        for line in [line, line.retried()] {
            let answer = node.buy(line);
            assert_eq!((status(answer), answer.state()), expected);
        }
    };
    assert_state(&mut node, honest(7, 7), (Status::AlreadyConfirmed, ReservationState::Confirmed));
    node.run_for_ms(20_000);
    for line in [honest(8, 8), cart(8, 1, 8, 1)] {
        assert_state(&mut node, line, (Status::Already, ReservationState::Held));
    }
}

#[test]
fn neither_a_retry_nor_a_known_cart_passes_with_a_bad_ticket() {
    let mut node = TestNode::with_drop(10, &phones());
    let forged = first(1, 7, forge(&claims(7)));
    assert_eq!(node.buy(forged.retried()).ticket_fault(), Some(TicketFault::BadSignature));
    assert_eq!(node.tokens(1), 10);
    assert_eq!(status(node.buy(honest(1, 7))), Status::Reserved);
    let more = CartLine { units: 2, ..forged };
    for line in [more, more.retried()] {
        assert_eq!(node.buy(line).ticket_fault(), Some(TicketFault::BadSignature));
    }
    assert_eq!((node.free(1), node.tokens(1)), (9, 9));
}

#[test]
fn a_ban_refuses_without_the_replica_until_it_ends_or_is_removed() {
    let mut node = TestNode::with_drop(10, &phones());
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
    let mut node = TestNode::with_drop(10, &phones());
    node.buy(honest(1, 7));
    let terms = BanTerms { cancels_holds: true, ..BanTerms::default() };
    node.send(RequestItems::AddBan(&[AddBanItem::new(UserId(7), terms)]));
    let correlation = node.send_holds(&[honest(2, 7)]);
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
    cluster.put_drop(DROP, &phones());
    cluster.request(old_leader, RequestItems::AddSaleKey(&key(1)));
    cluster.isolated.insert(old_leader);
    // The old leader is paused, so it still believes that it leads.
    let mut paused = cluster.nodes.remove(&old_leader).unwrap();
    let new_leader = cluster.leader();
    cluster.request(new_leader, RequestItems::AddSaleKey(&key(2)));

    let items = [first(1, 7, sign(2, &claims(7)))];
    let correlation = paused.send_holds(&items);
    paused.run_until_idle();
    assert!(paused.reply(correlation).is_none(), "the refusal needs a ReadIndex");
    cluster.nodes.insert(old_leader, paused);
    cluster.isolated.clear();
    cluster.pass_ticks(3);
    assert_eq!(status(cluster.node(old_leader).answers(correlation)[0]), Status::NotLeader);
    let answer = cluster.hold_all(new_leader, &items)[0];
    assert_eq!(status(answer), Status::Reserved);
}

#[test]
fn a_crowd_takes_no_set_aside_units_and_its_refusals_are_not_logged() {
    let mut change = open_drop(&[1]);
    let tier = OfferTier { set_aside: 90, set_aside_ms: Some(1500), ..OfferTier::default() };
    first_offer(&mut change).tiers.insert(2, tier);
    let mut node = TestNode::with_drop(100, &change);
    node.proposed_sizes.clear();
    let held = |answers: Vec<Answer>| {
        answers.into_iter().filter(|answer| status(*answer) == Status::Reserved).count()
    };
    assert_eq!(held(node.hold_all(&crowd(1..200, 1))), 10);
    assert_eq!(node.take_proposed_commands(), 10);
    let member = sign(1, &TicketClaims { tier: 2, ..claims(7) });
    assert_eq!(status(node.buy(first(200, 7, member))), Status::Reserved);
    // The units go to everybody with the first entry after their time.
    node.run_for_ms(2000);
    assert_eq!(held(node.hold_all(&crowd(300..500, 1))), 89);
    assert_eq!((node.free(1), node.tokens(1)), (0, 0));
}

#[test]
fn a_tier_buys_before_the_drop_opens_for_all() {
    let mut change = phones();
    change.terms.calendar.opens_ms = START_MS + 5000;
    first_offer(&mut change).tiers.insert(2, OfferTier { early_ms: 4500, ..OfferTier::default() });
    let mut node = TestNode::with_drop(10, &change);
    let member = first(1, 7, sign(1, &TicketClaims { tier: 2, ..claims(7) }));
    assert_eq!(node.buy_without_replica(member).opens_ms(), START_MS + 500);
    node.pass_ms(500);
    assert_eq!(status(node.buy(member)), Status::Reserved);
    assert_eq!(node.buy_without_replica(honest(2, 8)).opens_ms(), START_MS + 5000);
}
