//! Tests that the checkers accept correct runs of every kind, with many clients, late and lost
//! answers, retries, and refusals without the log. A checker with false alarms would be useless.

use std::collections::BTreeSet;

use proptest::prelude::*;
use sluice_checker::checkers::{CheckCounts, CheckerSetup};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_model::history::{CallId, RecordedReply, RecordedRequest};
use sluice_protocol::payment::Reference;
use sluice_protocol::request::{
    ListProductsItem, ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem,
    StockChangeItem,
};
use sluice_protocol::{Answer, ProductId, ReservationId, Status};

use crate::scripted::run::{
    NODES, ScriptedRun, TERMS, batches_of, hold, order, query, reply_to, retry, settle,
};

struct RandomClients {
    run: ScriptedRun,
    random: fastrand::Rng,
    /// Requests that were sent, but neither proposed nor answered.
    open: Vec<(CallId, RecordedRequest)>,
    /// Replies that were sent, but not received.
    replies_in_flight: Vec<(CallId, RecordedReply)>,
    /// The carts that have been sent.
    used: BTreeSet<u64>,
    /// The references that holds have got.
    references: Vec<Reference>,
    /// The next number of a cart, or of the id of a stock change.
    next_id: u64,
}

impl RandomClients {
    fn random_request(&mut self) -> RecordedRequest {
        let product = 1 + self.random.u64(..2);
        let id = match self.random.u64(..3) {
            0 if self.next_id > 1 => 1 + self.random.u64(..self.next_id),
            _ => self.next_id,
        };
        self.next_id = self.next_id.max(id + 1);
        let item = ReservationIdItem::new(order(id));
        let stock = StockChangeItem::new(
            ReservationId(id.into()),
            ProductId(product),
            1 + self.random.u64(..2) as u32,
        );
        match self.random.u64(..20) {
            0..=6 => self.hold(id, product),
            7..=9 => match self.random.choice(&self.references) {
                Some(reference) => settle(*reference),
                None => self.hold(id, product),
            },
            10 => RecordedRequest::Cancel(item),
            11 => RecordedRequest::Confirm(item),
            12 => RecordedRequest::Restock(stock),
            13 => RecordedRequest::WriteOff(stock),
            14 => {
                let per_user_limit = self.random.u64(..3) as u32 * 2;
                let hold_ms = 20 + self.random.u64(..3) as u32 * 10;
                let terms = ProductTerms { per_user_limit, hold_ms, ..TERMS };
                RecordedRequest::PutProduct(PutProductItem::new(ProductId(product), Some(4), terms))
            }
            15 if self.random.u64(..20) == 0 => {
                RecordedRequest::Seal(ProductIdItem::new(ProductId(product)))
            }
            16 => RecordedRequest::ListProducts(ListProductsItem::new(
                ProductId(self.random.u64(..4)),
                1 + self.random.u64(..3) as u32,
            )),
            17 | 15 => RecordedRequest::QueryProduct(ProductIdItem::new(ProductId(product))),
            _ => RecordedRequest::QueryReservation(item),
        }
    }

    /// Creates the first attempt for a new cart. A known cart gets other items, or a retry.
    fn hold(&mut self, cart: u64, product: u64) -> RecordedRequest {
        let is_retry = !self.used.insert(cart) && self.random.bool();
        let (user, quantity) = (self.random.u64(..3), self.random.u32(1..=2));
        (if is_retry { retry } else { hold })(cart, product, user, quantity)
    }

    fn step(&mut self) {
        match self.random.u64(..10) {
            0..=4 => {
                let request = self.random_request();
                self.run.client = self.random.u64(..5) as u32;
                let call = self.run.send(request);
                self.open.push((call, request));
            }
            5..=6 => self.commit(),
            7 => self.read(),
            8 => {
                let ms = self.random.u64(..12);
                self.run.advance_ms(ms);
            }
            _ => {
                for _ in 0..self.random.u64(..4).min(self.replies_in_flight.len() as u64) {
                    let at = self.random.u64(..self.replies_in_flight.len() as u64) as usize;
                    let (call, reply) = self.replies_in_flight.swap_remove(at);
                    if self.random.u64(..12) != 0 {
                        self.run.receive_reply(call, reply).unwrap();
                    }
                }
            }
        }
    }

    /// Commits some of the open requests in one entry. Others are answered with `NotLeader`,
    /// dropped, or stay open.
    fn commit(&mut self) {
        let mut taken = Vec::new();
        for (call, request) in std::mem::take(&mut self.open) {
            match self.random.u64(..12) {
                0..=6 if request.command_kind().is_some() => taken.push((call, request)),
                7 => self.replies_in_flight.push((call, reply_to(&request, Answer::not_leader(2)))),
                8 => {}
                _ => self.open.push((call, request)),
            }
        }
        let answers =
            self.run.commit(taken.iter().flat_map(|(_, request)| batches_of(request)).collect());
        for ((call, request), answer) in taken.into_iter().zip(answers) {
            self.references.extend(request.hold().and_then(|it| answer.reference_in(it.id)));
            let answer =
                if self.random.u64(..15) == 0 { Answer::outcome_unknown() } else { answer };
            self.replies_in_flight.push((call, reply_to(&request, answer)));
        }
    }

    /// Answers requests from the current state of the ledger, without the log.
    fn read(&mut self) {
        for (call, request) in std::mem::take(&mut self.open) {
            match self.answer_of(&request) {
                Some(reply) => self.replies_in_flight.push((call, reply)),
                None => self.open.push((call, request)),
            }
        }
    }

    fn answer_of(&self, request: &RecordedRequest) -> Option<RecordedReply> {
        let (ledger, at) = (&self.run.log.ledger, self.run.at());
        match request {
            RecordedRequest::QueryReservation(item) => {
                Some(RecordedReply::Reservation(ledger.reservation_reply(item.id())))
            }
            RecordedRequest::QueryProduct(item) => {
                Some(RecordedReply::Product(self.run.read_product(item.product().0)))
            }
            RecordedRequest::ListProducts(item) => {
                let page = ledger.products_from(item.first_id()).take(item.limit() as usize);
                let page = page.map(|view| ledger.product_reply(view));
                Some(RecordedReply::Products(page.collect()))
            }
            // A cart that has had units may outlive its first order, and is left to the log.
            RecordedRequest::Hold(hold)
                if !hold.is_retry()
                    && ledger.reservation(hold.id).is_none()
                    && self.references.iter().all(|it| it.cart() != hold.id) =>
            {
                let item = hold.only_item()?;
                let Some(state) = ledger.product_state(item.product) else {
                    let unknown = Answer::status_only(at, Status::UnknownProduct);
                    return Some(reply_to(
                        request,
                        unknown.with_free_units(None).for_failed_line(),
                    ));
                };
                let is_short = !state.has_free(item.quantity.into());
                is_short.then(|| reply_to(request, self.run.shortage(item.product.0)))
            }
            _ => None,
        }
    }

    /// Answers all requests, cancels all ids, and runs the final checks.
    fn finish(mut self) -> CheckCounts {
        while !self.open.is_empty() {
            self.read();
            self.commit();
        }
        self.run.advance_ms(1);
        // If the ledger has no space for records, some ids cannot get an outcome. Then the liveness
        // check stays off.
        if self.run.log.ledger.settings().records_max > 1000 {
            self.run.checkers.on_faults_ended(self.run.now_us);
        }
        for (call, reply) in std::mem::take(&mut self.replies_in_flight) {
            self.run.receive_reply(call, reply).unwrap();
        }
        for id in 1..self.next_id {
            self.run.cancel(id);
            self.run
                .execute(RecordedRequest::Cancel(ReservationIdItem::new(ReservationId(id.into()))));
        }
        self.run.check_idle().unwrap();
        self.run.checkers.finish().unwrap()
    }
}

/// Lets random clients make `steps` steps, and runs all checkers. Panics at a violation.
fn run_random_clients(seed: u64, steps: u64, settings: LedgerSettings) -> CheckCounts {
    let setup = CheckerSetup {
        searches_order: true,
        digest_every: 16,
        settings,
        ..CheckerSetup::new(&NODES)
    };
    let mut clients = RandomClients {
        run: ScriptedRun::with(setup),
        random: fastrand::Rng::with_seed(seed),
        open: Vec::new(),
        replies_in_flight: Vec::new(),
        used: BTreeSet::new(),
        references: Vec::new(),
        next_id: 1,
    };
    clients.run.put(1, 4, TERMS);
    for _ in 0..steps {
        clients.step();
    }
    clients.finish()
}

/// The log refuses a hold, and a copy is refused from the state at the same index. The checkers
/// must accept both answers, although the log has only one command.
#[test]
fn a_refusal_of_the_log_can_be_repeated_without_it() {
    let mut run = ScriptedRun::new();
    run.put(1, 4, TERMS);
    let copy = run.send(hold(1, 1, 7, 5));
    let refusal = run.hold(1, 1, 7, 5);
    assert_eq!(refusal, run.shortage(1));
    run.receive(copy, refusal).unwrap();
    run.finish().unwrap();
}

#[test]
fn a_change_can_shorten_a_hold_in_the_entry_that_begins_it() {
    let mut run = ScriptedRun::new();
    run.put(1, 4, TERMS);
    run.put(2, 4, ProductTerms { hold_ms: 20, ..TERMS });
    let requests = [hold(1, 1, 7, 1), hold(1, 2, 7, 1)];
    let calls = requests.map(|request| run.send(request));
    let answers = run.commit(requests.iter().flat_map(batches_of).collect());
    assert!(answers[1].deadline_ms() < answers[0].deadline_ms());
    for (call, answer) in calls.into_iter().zip(answers) {
        run.receive(call, answer).unwrap();
    }
}

/// A cart gets another user, and its first user then pays the older reference.
#[test]
fn the_search_sells_to_the_user_of_a_reference() {
    let mut run =
        ScriptedRun::with(CheckerSetup { searches_order: true, ..CheckerSetup::new(&NODES) });
    run.put(1, 4, TERMS);
    let held = run.hold(1, 1, 7, 1);
    run.hold(1, 1, 8, 1);
    assert_eq!(run.pay(1, held).status(), Some(Status::Confirmed));
    let call = run.send(query(1));
    run.receive_reply(call, RecordedReply::Reservation(run.read_order(1))).unwrap();
    assert_eq!(run.checkers.finish().unwrap().checks["search"], 1);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases / 4, failure_persistence: None, max_shrink_iters: 8, ..ProptestConfig::default() })]

    #[test]
    fn random_correct_runs_pass(seed in any::<u64>()) {
        let counts = run_random_clients(seed, 250, LedgerSettings::default());
        prop_assert!(counts.checks["search"] > 0);
        prop_assert!(counts.checks["search undecided"] == 0, "{counts:?}");
    }

    #[test]
    fn random_correct_runs_pass_while_ids_are_forgotten(seed in any::<u64>(), retention_ms in 0_u64..200) {
        run_random_clients(seed, 250, LedgerSettings { retention_ms, ..LedgerSettings::default() });
    }

    #[test]
    fn random_correct_runs_pass_with_a_full_ledger(seed in any::<u64>(), records_max in 1_u32..20) {
        run_random_clients(seed, 250, LedgerSettings { records_max, ..LedgerSettings::default() });
    }
}
