//! Tests that the checkers accept correct runs of every kind, with many clients, late and lost
//! answers, retries, and refusals without the log. A checker with false alarms would be useless.

use proptest::prelude::*;
use sluice_checker::checkers::{CheckCounts, CheckerSetup};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_model::history::{CallId, RecordedReply, RecordedRequest};
use sluice_protocol::request::{
    ListProductsItem, ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem, ReserveItem,
    StockChangeItem,
};
use sluice_protocol::response::ReservationReply;
use sluice_protocol::{Answer, ProductId, ReservationId, Status, UserId};

use crate::scripted::run::{NODES, ScriptedRun, TERMS, command_batch, reserve};

struct RandomClients {
    run: ScriptedRun,
    random: fastrand::Rng,
    /// Requests that were sent, but neither proposed nor answered.
    open: Vec<(CallId, RecordedRequest)>,
    /// Replies that were sent, but not received.
    replies_in_flight: Vec<(CallId, RecordedReply)>,
    /// The id, the product, the user and the quantity of each reserve request so far.
    used: Vec<(u128, u64, u64, u32)>,
    next_id: u128,
}

impl RandomClients {
    fn random_request(&mut self) -> RecordedRequest {
        let product = 1 + self.random.u64(..2);
        let id = match self.random.u64(..3) {
            0 if self.next_id > 1 => 1 + u128::from(self.random.u64(..self.next_id as u64)),
            _ => self.next_id,
        };
        self.next_id = self.next_id.max(id + 1);
        let item = ReservationIdItem::new(ReservationId(id));
        let stock = StockChangeItem::new(
            ReservationId(id),
            ProductId(product),
            1 + self.random.u64(..2) as u32,
        );
        match self.random.u64(..20) {
            0..=7 => self.reserve(id, product),
            8..=9 => RecordedRequest::Confirm(item),
            10 => RecordedRequest::Cancel(item),
            11 => RecordedRequest::Resolve(item),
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

    /// Creates a first attempt, or a retry if the id was used before.
    fn reserve(&mut self, id: u128, product: u64) -> RecordedRequest {
        let before = self.used.iter().find(|(used, ..)| *used == id).copied();
        let (.., product, user, quantity) = before.unwrap_or_else(|| {
            (id, product, self.random.u64(..3), 1 + self.random.u64(..2) as u32)
        });
        let mut item =
            ReserveItem::new(ReservationId(id), ProductId(product), UserId(user), quantity);
        item.attempt = u8::from(before.is_some());
        self.used.push((id, product, user, quantity));
        RecordedRequest::Reserve(item)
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
                7 => self
                    .replies_in_flight
                    .push((call, RecordedReply::Answer(Answer::not_leader(2)))),
                8 => {}
                _ => self.open.push((call, request)),
            }
        }
        let answers =
            self.run.commit(taken.iter().map(|(_, request)| command_batch(request)).collect());
        for ((call, _), answer) in taken.into_iter().zip(answers) {
            let answer =
                if self.random.u64(..15) == 0 { Answer::outcome_unknown() } else { answer };
            self.replies_in_flight.push((call, RecordedReply::Answer(answer)));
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
                let reply: ReservationReply = self.run.read_reservation(item.id().0);
                Some(RecordedReply::Reservation(reply))
            }
            RecordedRequest::QueryProduct(item) => {
                Some(RecordedReply::Product(self.run.read_product(item.product().0)))
            }
            RecordedRequest::ListProducts(item) => {
                let page = ledger.products_from(item.first_id()).take(item.limit() as usize);
                let page = page.map(|view| ledger.product_reply(view));
                Some(RecordedReply::Products(page.collect()))
            }
            RecordedRequest::Reserve(item)
                if item.attempt == 0 && ledger.reservation(item.id()).is_none() =>
            {
                let Some(state) = ledger.product_state(item.product()) else {
                    return Some(RecordedReply::Answer(Answer::status_only(
                        at,
                        Status::UnknownProduct,
                    )));
                };
                let short = !state.has_free(u64::from(item.quantity()));
                short.then(|| RecordedReply::Answer(state.shortage_answer(at)))
            }
            _ => None,
        }
    }

    /// Answers all requests, resolves all ids, and runs the final checks.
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
            self.run.resolve(id);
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
        used: Vec::new(),
        next_id: 1,
    };
    clients.run.put(1, 4, TERMS);
    for _ in 0..steps {
        clients.step();
    }
    clients.finish()
}

/// One entry stores a refusal and evicts it again, and the same request is also
/// refused from the state at this index. The checkers must accept both answers.
#[test]
fn a_refusal_that_its_own_entry_has_evicted_can_be_repeated_without_the_log() {
    let settings = LedgerSettings { records_max: 1, ..LedgerSettings::default() };
    let mut run = ScriptedRun::with(CheckerSetup { settings, ..CheckerSetup::new(&NODES) });
    run.put(1, 4, TERMS);
    let requests = [1, 2, 1].map(|id| reserve(id, 1, 7, 5));
    let calls = requests.map(|request| run.send(request));
    let mut answers = run.commit(requests[..2].iter().map(command_batch).collect());
    assert!(run.log.ledger.reservation(ReservationId(1)).is_none(), "the refusal is evicted");
    answers.push(run.shortage(1));
    assert_eq!(answers[0], answers[2]);
    for (call, answer) in calls.into_iter().zip(answers) {
        run.receive(call, answer).unwrap();
    }
    run.finish().unwrap();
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
