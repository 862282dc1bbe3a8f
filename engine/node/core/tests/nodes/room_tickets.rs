//! The net threads decide a purchase with the ticket of a room. A twin gets each cart as a repeat,
//! which only the log decides.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use sluice_protocol::Status::{
    self, BadTicket, Confirmed, Done, Insufficient, LimitReached, Reserved,
};
use sluice_protocol::drops::{DropCalendar, DropChange, DropTerms, OfferTerms, RoomTerms};
use sluice_protocol::line::{ClaimItem, JoinLineItem, SignedReply, WantedUnits, WishItem};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::payment::Reference;
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::{Ticket, TicketFault};
use sluice_protocol::{Answer, ProductId, UserId};

use crate::support::carts::{self, CartLine, order_id};
use crate::support::cluster::TestCluster;
use crate::support::{START_MS, TestNode, status};

const USERS: u64 = 6;
const TICKET_MS: u32 = 4000;
const TURN_MS: u32 = 3000;

/// Product 1 has one unit, and product 2 has few. Product 3 has enough, and 4 is in no drop.
#[derive(Clone, Copy, Debug)]
struct TestCart {
    name: u64,
    user: u64,
    product: u64,
    units: u32,
    /// The user who has got the ticket.
    holder: u64,
    is_forged: bool,
}

#[derive(Clone, Debug)]
enum RoomStep {
    Claim { user: u64, units: u32, product: Option<u64> },
    Hold(Vec<TestCart>),
    Pay(u64),
    PassTicks(usize),
    FailOver,
}

struct TestRoom {
    cluster: TestCluster,
    leader: u64,
    tickets: BTreeMap<u64, Ticket>,
    /// The last one of each user.
    references: BTreeMap<u64, Reference>,
}

fn name() -> SaleName {
    SaleName::new("air").unwrap()
}

fn cart(user: u64, product: u64) -> TestCart {
    TestCart { name: user, user, product, units: 1, holder: user, is_forged: false }
}

impl TestRoom {
    fn new(turn_ms: u32, limit: u32) -> Self {
        let mut cluster = TestCluster::new(3, u64::MAX);
        let leader = cluster.leader();
        cluster.pass_ticks(20);
        let stocks = [(1_u64, 1), (2, 4), (3, 1000)];
        stocks.into_iter().for_each(|(product, stock)| cluster.put(product, stock));
        cluster.put(4, 1000);
        let mut room = RoomTerms { wave_ms: 1000, ticket_ms: TICKET_MS, ..RoomTerms::default() };
        room.added.turn_ms = turn_ms;
        let calendar = DropCalendar::once(START_MS, START_MS + 600_000);
        let terms = DropTerms { limit, room: Some(room), ..DropTerms::new(calendar) };
        let offers = stocks.map(|(product, quota)| (product.into(), Some(OfferTerms::new(quota))));
        cluster.put_drop(name().as_str(), &DropChange { offers: offers.into(), ..terms.into() });
        cluster.pass_ticks(5);
        Self { cluster, leader, tickets: BTreeMap::new(), references: BTreeMap::new() }
    }

    fn node(&mut self) -> &mut TestNode {
        self.cluster.node(self.leader)
    }

    fn signed(&mut self, items: RequestItems<'_>) -> SignedReply {
        let frame = self.node().send(items);
        self.cluster.run_until_idle();
        self.node().reply(frame).unwrap().to_rows()[0]
    }

    fn claim(&mut self, user: u64, units: u32, product: Option<u64>) -> Status {
        let join = [JoinLineItem::new(name(), UserId(user), 0)];
        let place = self.signed(RequestItems::JoinLine(&join)).place();
        self.cluster.pass_ticks(6);
        let claim = ClaimItem::new(name(), UserId(user), units, place);
        let reply = match product.and_then(|it| WantedUnits::new(&[(ProductId(it), units)])) {
            Some(wanted) => self.signed(RequestItems::ClaimItems(&[WishItem::new(claim, wanted)])),
            None => self.signed(RequestItems::ClaimTicket(&[claim])),
        };
        if status(reply.answer) == Done {
            self.tickets.insert(user, reply.ticket());
        }
        status(reply.answer)
    }

    fn send(&mut self, carts: &[TestCart], is_retry: bool) -> u64 {
        let line = |it: &TestCart| {
            let mut ticket = self.tickets[&it.holder].to_bytes();
            *ticket.last_mut().unwrap() ^= u8::from(it.is_forged);
            let line = CartLine { is_retry, ..carts::cart(it.name, it.product, it.user, it.units) };
            line.with_ticket(Ticket::from_bytes(ticket))
        };
        let lines = Vec::from_iter(carts.iter().map(line));
        self.node().send_holds(&lines)
    }

    fn hold(&mut self, carts: &[TestCart], is_retry: bool) -> Vec<Answer> {
        let frame = self.send(carts, is_retry);
        self.cluster.run_until_idle();
        // A frontend that has got its ReadIndex leaves work for the next run.
        self.cluster.run_until_idle();
        let answers = self.node().reply(frame).unwrap().to_rows();
        self.note_references(carts, answers)
    }

    fn note_references(&mut self, carts: &[TestCart], answers: Vec<Answer>) -> Vec<Answer> {
        for (cart, answer) in carts.iter().zip(&answers) {
            let reference = answer.reference_in(order_id(cart.name));
            self.references.extend(reference.map(|it| (cart.user, it)));
        }
        answers
    }

    fn pay(&mut self, user: u64) -> Option<Status> {
        let reference = *self.references.get(&user)?;
        let frame = self.node().send_settles(&[(reference, "payment")]);
        self.cluster.run_until_idle();
        Some(status(self.node().reply(frame).unwrap().to_rows()[0]))
    }

    fn fail_over(&mut self) {
        let old = self.leader;
        self.cluster.isolated.insert(old);
        self.cluster.pass_ticks(40);
        self.cluster.isolated.clear();
        self.cluster.pass_ticks(10);
        self.leader = self.cluster.leader();
        assert_ne!(self.leader, old);
    }

    fn take(&mut self, step: &RoomStep) -> Option<Status> {
        match *step {
            RoomStep::Claim { user, units, product } => {
                return Some(self.claim(user, units, product));
            }
            RoomStep::Pay(user) => return self.pay(user),
            RoomStep::PassTicks(ticks) => self.cluster.pass_ticks(ticks),
            RoomStep::FailOver => self.fail_over(),
            RoomStep::Hold(_) => unreachable!("the twins get carts in different ways"),
        }
        None
    }

    /// The answer to the first cart, the rounds of messages, the log entries, and the carts that
    /// the replica has had to check.
    fn cost(&mut self, carts: &[TestCart]) -> (Answer, usize, u64, u64) {
        let (index, checks) = (self.node().last_index(), self.node().frontend.counts());
        let frame = self.send(carts, false);
        let mut steps = 0_usize;
        loop {
            self.cluster.run_once();
            steps += 1;
            if let Some(reply) = self.node().reply(frame) {
                self.cluster.run_until_idle();
                let checks = self.node().frontend.counts().sent_to_ledger - checks.sent_to_ledger;
                let answer = self.note_references(carts, reply.to_rows())[0];
                return (answer, steps, self.node().last_index() - index, checks);
            }
            assert!(steps < 100, "no answer comes");
        }
    }
}

fn any_cart() -> impl Strategy<Value = TestCart> {
    let lender = prop::option::weighted(0.15, 1..=USERS);
    let units = prop_oneof![6 => Just(1), 2 => 0..4_u32];
    (1..=USERS, 0..3_u64, 1..=3_u64, units, lender, prop::bool::weighted(0.05)).prop_map(
        |(user, nth, product, units, lender, is_forged)| {
            let holder = lender.unwrap_or(user);
            TestCart { name: user + 100 * nth, user, product, units, holder, is_forged }
        },
    )
}

fn any_step() -> impl Strategy<Value = RoomStep> {
    let claim = (1..=USERS, 1..3_u32, prop::option::of(1..=3_u64));
    prop_oneof![
        10 => claim.prop_map(|(user, units, product)| RoomStep::Claim { user, units, product }),
        20 => prop::collection::vec(any_cart(), 1..4).prop_map(RoomStep::Hold),
        4 => (1..=USERS).prop_map(RoomStep::Pay),
        3 => (1..40_usize).prop_map(RoomStep::PassTicks),
        1 => Just(RoomStep::FailOver),
    ]
}

/// A hold has its place in the log, which differs between the twins. Beside a limit, a net thread
/// names the free units, of which the log subtracts the promised ones.
fn shown(answer: Answer) -> String {
    match status(answer) as u8 {
        16.. if status(answer) != LimitReached => format!("{:?}", answer.without_position()),
        _ => format!("{:?}", answer.status()),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_cart_with_a_ticket_gets_the_answer_that_the_log_would_give(
        (has_turns, limit) in (any::<bool>(), 0..3_u32),
        steps in prop::collection::vec(any_step(), 1..60),
    ) {
        let turn_ms = if has_turns { TURN_MS } else { 0 };
        let [mut fast, mut logged] = [(); 2].map(|()| TestRoom::new(turn_ms, limit));
        for (nth, step) in (1..).zip(steps) {
            let RoomStep::Hold(mut carts) = step else {
                prop_assert_eq!(fast.take(&step), logged.take(&step), "{:?}", step);
                continue;
            };
            carts.retain(|it| fast.tickets.contains_key(&it.holder));
            carts.sort_by_key(|it| it.name);
            carts.dedup_by_key(|it| it.name);
            let clock_entry = carts::cart(1000 + nth, 4, 99, 1);
            // A refusal is true at the time of the last entry, and only one twin's carts add one.
            for twin in [&mut fast, &mut logged] {
                twin.cluster.hold_all(twin.leader, &[clock_entry]);
            }
            // The log would name a second fault of a forged ticket first.
            let repeat = |it: &TestCart| logged.hold(&[*it], !it.is_forged);
            let expected = Vec::from_iter(carts.iter().flat_map(repeat));
            // Only refused carts cannot change each other's answers.
            let are_refused = expected.iter().all(|it| status(*it) as u8 >= 16);
            let frames = carts.chunks(if are_refused { 64 } else { 1 });
            let answers = Vec::from_iter(frames.flat_map(|it| fast.hold(it, false)));
            for (answer, expected) in answers.into_iter().zip(expected) {
                // A net thread looks for no limit if the units are too few anyway.
                if (status(answer), status(expected)) != (Insufficient, LimitReached) {
                    prop_assert_eq!(shown(answer), shown(expected), "{:?}", carts);
                }
            }
        }
    }
}

#[test]
fn a_yes_and_each_no_take_one_round_and_a_no_leaves_the_replica_alone() {
    /// The leader sends, a follower answers, and the leader reads this.
    const ONE_ROUND: usize = 3;
    for turn_ms in [0, TURN_MS] {
        let mut room = TestRoom::new(turn_ms, 1);
        for user in 1..=3 {
            assert_eq!(room.claim(user, 1, None), Done);
        }
        let (answer, steps, entries, checks) = room.cost(&[cart(1, 1)]);
        assert_eq!((status(answer), entries, checks), (Reserved, 1, 0));
        assert!(steps < 2 * ONE_ROUND, "{steps}");
        let assert_refused = |room: &mut TestRoom, cart, expected| {
            let (answer, steps, entries, checks) = room.cost(&[cart]);
            assert_eq!(
                (status(answer), steps, entries, checks),
                (expected, ONE_ROUND, 0, 0),
                "{cart:?}"
            );
            answer.ticket_fault()
        };
        assert_refused(&mut room, cart(2, 1), Insufficient);
        assert_refused(&mut room, TestCart { is_forged: true, ..cart(2, 3) }, BadTicket);
        let used = TestCart { name: 9, ..cart(1, 3) };
        assert_refused(&mut room, used, BadTicket);
        assert_eq!(room.pay(1), Some(Confirmed));
        assert_eq!(assert_refused(&mut room, used, BadTicket), Some(TicketFault::NotAdmitted));
        room.fail_over();
        assert_refused(&mut room, used, BadTicket);
        room.cluster.pass_ticks(200);
        assert_eq!(assert_refused(&mut room, cart(3, 3), BadTicket), Some(TicketFault::Expired));
    }
}

#[test]
fn carts_with_tickets_share_a_refusal_only_if_the_room_says_the_same_to_them() {
    let mut room = TestRoom::new(TURN_MS, 1);
    for user in 1..=4 {
        assert_eq!(room.claim(user, 1, None), Done);
    }
    room.hold(&[cart(1, 1)], false);
    let forged = TestCart { is_forged: true, ..cart(4, 1) };
    let answers = room.hold(&[cart(2, 1), forged, cart(3, 1)], false);
    assert_eq!(
        Vec::from_iter(answers.into_iter().map(status)),
        [Insufficient, BadTicket, Insufficient]
    );
    assert_eq!(room.node().frontend.counts().refused_alike, 1);
}
