//! Runs one node against random frames, retries, crashes between any two steps, and passing time.
//! The `oracle` then checks the answers. When nothing is in flight, the gate must have as many
//! tokens as the ledger has free units.
//!
//! Deliberately not here: other nodes, sockets.

mod oracle;

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::{Index, select};
use sluice_core::session::RequestItems;
use sluice_protocol::payment::Reference;
use sluice_protocol::request::{
    ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem, StockChangeItem,
};
use sluice_protocol::{Answer, ProductId, ReservationId, Status};

use self::oracle::{AnsweredItem, RunHistory, SentItem};
use crate::support::carts::{CartLine, cart, order_id};
use crate::support::{TERMS, TestNode, status};

const PRODUCTS: u64 = 3;
const CARTS: u64 = 32;
const USERS: u64 = 5;

/// One random step of a test run.
#[derive(Clone, Debug)]
enum RandomStep {
    /// Each item is a cart, a product and a quantity, and whether it rather retries the last hold
    /// of this cart. The quantity 0 releases the hold.
    Hold(Vec<(u64, u64, u32, bool)>),
    /// Each item picks one of the references in the answers so far, and has the id of a payment.
    Settle(Vec<(Index, &'static str)>),
    Notice(Index),
    /// Cancels the first orders of these carts.
    Cancel(Vec<u64>),
    /// Adds these units to a product, or writes them off.
    ChangeStock {
        adds: bool,
        id: u128,
        product: u64,
        units: u32,
    },
    /// Changes the user limit and the hold time of a product.
    ChangeTerms(u64, u32, u32),
    Seal(u64),
    Read(u64),
    /// Runs the node until it has to wait for a sync.
    Run,
    /// Syncs this number of log steps.
    Sync(usize),
    /// Lets this number of milliseconds pass.
    PassTime(u64),
    Snapshot,
    /// Crashes the node after the disk has stored this number of further log steps.
    Crash(usize),
}

fn any_step() -> impl Strategy<Value = RandomStep> {
    use proptest::collection::vec;
    let units = prop_oneof![1 => Just(0), 8 => 1..4_u32];
    let hold = (0..CARTS, 1..=PRODUCTS + 1, units, any::<bool>());
    let product = || 1..=PRODUCTS;
    prop_oneof![
        8 => vec(hold, 1..6).prop_map(RandomStep::Hold),
        3 => vec((any::<Index>(), select(vec!["a", "b"])), 1..4).prop_map(RandomStep::Settle),
        1 => any::<Index>().prop_map(RandomStep::Notice),
        2 => vec(0..CARTS, 1..4).prop_map(RandomStep::Cancel),
        2 => (any::<bool>(), 1..=16_u128, product(), 1..4_u32)
            .prop_map(|(adds, id, product, units)| RandomStep::ChangeStock { adds, id, product, units }),
        1 => (product(), 0..4_u32, select(vec![500_u32, 1000, 60_000]))
            .prop_map(|(product, limit, hold_ms)| RandomStep::ChangeTerms(product, limit, hold_ms)),
        // Most of these products do not exist, so that an existing one is rarely sealed.
        1 => (0..40 * PRODUCTS).prop_map(|product| RandomStep::Seal(product + 1)),
        1 => product().prop_map(RandomStep::Read),
        6 => Just(RandomStep::Run),
        6 => (0..4_usize).prop_map(RandomStep::Sync),
        3 => select(vec![1_u64, 100, 500, 1001, 70_000]).prop_map(RandomStep::PassTime),
        1 => Just(RandomStep::Snapshot),
        1 => (0..4_usize).prop_map(RandomStep::Crash),
    ]
}

struct RandomizedNode {
    node: TestNode,
    /// The applied index when each unanswered frame was sent, and its items, by correlation id.
    unanswered: BTreeMap<u64, (u64, Vec<SentItem>)>,
    last_holds: BTreeMap<u64, CartLine>,
    /// Each reference that an answer has had, with its cart.
    references: Vec<(u64, Reference)>,
    history: RunHistory,
}

impl RandomizedNode {
    fn new() -> Self {
        let mut node = TestNode::new();
        for product in 1..=PRODUCTS {
            let limit = if product == 1 { 0 } else { 2 };
            node.put(product, 6, ProductTerms { per_user_limit: limit, hold_ms: 1000, ..TERMS });
        }
        let mut randomized = Self {
            history: RunHistory::after(node.last_index()),
            node,
            unanswered: BTreeMap::new(),
            last_holds: BTreeMap::new(),
            references: Vec::new(),
        };
        randomized.record_durable_log();
        randomized
    }

    /// Records all log entries that were ever durable, because a snapshot may remove them from the
    /// node's log.
    fn record_durable_log(&mut self) {
        for entry in &self.node.disk.entries {
            let earlier =
                self.history.durable_log.insert(entry.index, (entry.term, entry.data.clone()));
            let is_same = earlier.is_none_or(|earlier| earlier == (entry.term, entry.data.clone()));
            assert!(is_same, "a durable entry was replaced: index {}", entry.index);
        }
    }

    fn run_step(&mut self, step: &RandomStep) {
        match step {
            RandomStep::Hold(items) => self.send_holds(items),
            RandomStep::Settle(_) | RandomStep::Notice(_) if self.references.is_empty() => {}
            RandomStep::Settle(picks) => {
                let picked = picks.iter().map(|(pick, id)| (*pick.get(&self.references), *id));
                let (payments, items): (Vec<_>, _) = picked
                    .map(|((cart, paid), id)| ((paid, id), SentItem::Settle { cart, paid, id }))
                    .unzip();
                let frame = self.node.send_settles(&payments);
                self.expect_answers(frame, items);
            }
            RandomStep::Notice(pick) => {
                let frame = self.node.send_notice(pick.get(&self.references).1);
                self.expect_answers(frame, vec![SentItem::Change]);
            }
            RandomStep::Cancel(carts) => {
                let items = carts.iter().map(|cart| ReservationIdItem::new(order_id(*cart)));
                self.send(RequestItems::Cancel(&Vec::from_iter(items)), SentItem::Change);
            }
            &RandomStep::ChangeStock { adds, id, product, units } => {
                let items = [StockChangeItem::new(ReservationId(id), ProductId(product), units)];
                let request = if adds { RequestItems::Restock } else { RequestItems::WriteOff };
                self.send(request(&items), SentItem::Change);
            }
            RandomStep::ChangeTerms(product, limit, hold_ms) => {
                let terms = ProductTerms { per_user_limit: *limit, hold_ms: *hold_ms, ..TERMS };
                let items = [PutProductItem::new(ProductId(*product), None, terms)];
                self.send(RequestItems::PutProduct(&items), SentItem::Change);
            }
            RandomStep::Seal(product) => {
                let items = [ProductIdItem::new(ProductId(*product))];
                self.send(RequestItems::Seal(&items), SentItem::Change);
            }
            RandomStep::Read(product) => {
                let items = [ProductIdItem::new(ProductId(*product))];
                self.send(RequestItems::QueryProduct(&items), SentItem::Read);
            }
            RandomStep::Run => {
                self.node.frontend.expire(self.node.now);
                self.node.drive();
            }
            RandomStep::Sync(steps) => self.node.sync_some(*steps),
            RandomStep::PassTime(ms) => self.node.pass_ms(*ms),
            RandomStep::Snapshot => self.node.replica.request_snapshot(),
            RandomStep::Crash(steps) => self.crash(*steps),
        }
        self.record_durable_log();
        self.collect_replies();
    }

    fn send(&mut self, items: RequestItems<'_>, item: SentItem) {
        let frame = self.node.send(items);
        self.expect_answers(frame, vec![item; items.len()]);
    }

    fn send_holds(&mut self, values: &[(u64, u64, u32, bool)]) {
        let mut lines = Vec::new();
        for &(number, product, units, retries) in values {
            let line = match self.last_holds.get(&number) {
                Some(last) if retries => last.retried(),
                _ => cart(number, product, number % USERS, units),
            };
            self.last_holds.insert(number, line);
            lines.push(line);
        }
        let frame = self.node.send_holds(&lines);
        self.expect_answers(frame, lines.into_iter().map(SentItem::hold).collect());
    }

    fn expect_answers(&mut self, frame: u64, items: Vec<SentItem>) {
        self.unanswered.insert(frame, (self.node.replica.ledger().index(), items));
    }

    /// Crashes after the disk has stored the first `synced` pending log steps, but before the
    /// replica has learned that they are durable.
    fn crash(&mut self, synced: usize) {
        self.node.sync_without_report(synced);
        self.record_durable_log();
        let frames = std::mem::take(&mut self.unanswered).into_values();
        self.history.unknown_outcomes.extend(frames.flat_map(|(_, items)| items));
        self.node = TestNode::recover(self.node.disk.clone(), self.node.now.system_ms);
        self.node.run_with_synchronised_clock();
    }

    fn collect_replies(&mut self) {
        for reply in std::mem::take(&mut self.node.replies) {
            let frame = self.unanswered.remove(&reply.target.correlation);
            let (sent_at, items) = frame.expect("each frame is answered exactly once");
            let mut answers = Vec::new();
            reply.items.visit_answers(|part| answers.extend_from_slice(part));
            assert_eq!(answers.len(), items.len());
            for (item, answer) in items.into_iter().zip(answers) {
                if let SentItem::Hold { cart, .. } = item {
                    self.references
                        .extend(answer.reference_in(order_id(cart)).map(|it| (cart, it)));
                }
                match status(answer) {
                    Status::OutcomeUnknown => self.history.unknown_outcomes.push(item),
                    Status::Busy | Status::NotLeader => {}
                    _ => self.history.answered.push(AnsweredItem { item, sent_at, answer }),
                }
            }
        }
    }

    /// Lets all requests finish, and checks that all were answered and that no resources leaked.
    fn finish_and_check(&mut self) {
        self.node.run_until_idle();
        self.record_durable_log();
        self.collect_replies();
        // Longer than the largest time budget of a request.
        self.node.pass_ms(20_000);
        self.node.run_until_idle();
        self.record_durable_log();
        self.collect_replies();
        assert!(self.unanswered.is_empty(), "frames were never answered: {:?}", self.unanswered);
        assert_eq!(
            (self.node.frontend.in_flight(), self.node.frontend.counts().deferred_now),
            (0, 0)
        );
        assert!(self.node.replica.is_idle());
        let gate = self.node.gate().expect("a single voter leads");
        for product in 1..=PRODUCTS {
            let view = self.node.replica.ledger().product(ProductId(product)).unwrap();
            let product_gate = gate.product_gate(ProductId(product)).unwrap();
            assert_eq!(
                (product_gate.tokens.available(), product_gate.tokens.debt()),
                (view.free, 0),
                "product {product}"
            );
            assert_eq!(view.stock, view.free + view.held + view.sold);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases * 5 / 4, max_shrink_iters: 4000, ..ProptestConfig::default() })]

    #[test]
    fn no_answer_contradicts_the_log_or_another_answer(steps in proptest::collection::vec(any_step(), 1..200)) {
        let mut randomized = RandomizedNode::new();
        for step in &steps {
            randomized.run_step(step);
        }
        randomized.finish_and_check();
        randomized.history.check(randomized.node.replica.ledger());
    }
}

/// Holds one unit of product 1, lets `falsify` change the history, and checks it.
fn check_falsified(falsify: impl FnOnce(&mut Vec<AnsweredItem>)) {
    let mut randomized = RandomizedNode::new();
    randomized.run_step(&RandomStep::Hold(vec![(1, 1, 1, false)]));
    randomized.finish_and_check();
    falsify(&mut randomized.history.answered);
    randomized.history.check(randomized.node.replica.ledger());
}

#[test]
#[should_panic(expected = "neither from the log nor true")]
fn the_check_detects_a_false_refusal() {
    check_falsified(|answered| {
        let AnsweredItem { answer: held, sent_at, .. } = answered[0];
        let answer = Answer::insufficient(held.as_of(), 5, 1, held.deadline_ms());
        answered.push(AnsweredItem { item: SentItem::hold(cart(2, 1, 2, 1)), sent_at, answer });
    });
}

#[test]
#[should_panic(expected = "nobody has heard of")]
fn the_check_detects_a_hold_whose_answer_says_that_nothing_was_done() {
    check_falsified(Vec::clear);
}
