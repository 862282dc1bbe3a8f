//! A run that a test controls by hand: three nodes with real ledgers. The test reports each event
//! to the checkers, and may report wrong ones.

use std::collections::BTreeMap;

use bytes::Bytes;
use sluice_checker::checkers::{CheckerSetup, Checkers, Violation};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::command::{
    CancelCommand, CommandBatch, EntryPayload, PutProductCommand, StockChangeCommand, TicketVerdict,
};
use sluice_core::ledger::effect::DiscardEffects;
use sluice_core::replica::disk::{EntryKind, HardState, LogEntry, LogStep};
use sluice_model::access_operation::AccessOperation;
use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::RunItem;
use sluice_model::history::{CallId, RecordedCall, RecordedReply, RecordedRequest};
use sluice_protocol::deal::Binding;
use sluice_protocol::payment::{Reference, SettleItem};
use sluice_protocol::request::{
    ProductIdItem, ProductTerms, PutProductItem, ReservationIdItem, StockChangeItem,
};
use sluice_protocol::response::{LedgerPosition, ProductReply, ReservationReply};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, ReservationId, Status, Texts, UserId};

use super::ScriptedLog;

pub(crate) const NODES: [u64; 3] = [1, 2, 3];

/// Terms without limits and with a hold of one minute.
pub(crate) const TERMS: ProductTerms = ProductTerms {
    opens_ms: 0,
    closes_ms: 0,
    per_user_limit: 0,
    hold_ms: 60_000,
    unlimited: false,
};

pub(crate) struct ScriptedRun {
    pub(crate) checkers: Checkers,
    /// The ledger of node 1, and the log.
    pub(crate) log: ScriptedLog,
    /// The ledgers of the other nodes.
    pub(crate) others: BTreeMap<u64, Ledger>,
    pub(crate) now_us: u64,
    pub(crate) client: u32,
    requests: Vec<(RecordedRequest, Texts)>,
}

pub(crate) type CheckResult = Result<(), Violation>;

/// Asserts that this checker has found a violation.
#[track_caller]
pub(crate) fn assert_found(verdict: CheckResult, checker: &str) {
    match verdict {
        Ok(()) => panic!("{checker} must find a violation"),
        Err(violation) => {
            assert_eq!(violation.checker, checker, "{violation}");
            assert!(violation.what.len() > 20, "{violation}");
        }
    }
}

impl ScriptedRun {
    pub(crate) fn new() -> Self {
        Self::with(CheckerSetup {
            searches_order: true,
            digest_every: 1,
            ..CheckerSetup::new(&NODES)
        })
    }

    pub(crate) fn with(setup: CheckerSetup) -> Self {
        let settings = setup.settings;
        let mut checkers = Checkers::new(setup);
        for node in NODES {
            let hard_state = Some(HardState { term: 1, vote: 1, commit: 0 });
            checkers
                .on_log_synced(node, &LogStep { hard_state, ..LogStep::default() })
                .expect("the vote must be accepted");
        }
        checkers.on_leader(1, 1).expect("the first leader must be accepted");
        Self {
            checkers,
            log: ScriptedLog::with(settings),
            others: NODES[1..]
                .iter()
                .map(|node| (*node, Ledger::new(settings, HashKey::new((*node).into()))))
                .collect(),
            now_us: 1_000_000,
            client: 1,
            requests: Vec::new(),
        }
    }

    pub(crate) fn advance_ms(&mut self, ms: u64) {
        self.now_us += ms * 1000;
        self.log.now_ms += ms;
    }

    /// The log step that appends this entry.
    pub(crate) fn append(entry: &LogEntry) -> LogStep {
        let hard_state = HardState { term: entry.term, vote: 1, commit: entry.index - 1 };
        LogStep {
            hard_state: Some(hard_state),
            entries: vec![entry.clone()],
            compact_to: 0,
            reset: None,
        }
    }

    /// Reports that the disk of this node has synced the entry.
    pub(crate) fn durable(&mut self, node: u64, entry: &LogEntry) -> CheckResult {
        self.checkers.on_log_synced(node, &Self::append(entry))
    }

    /// Applies an entry on node 1 and returns its answers.
    pub(crate) fn lead(&mut self, entry: &LogEntry) -> Result<Vec<Answer>, Violation> {
        let answers = self.log.apply(entry);
        self.checkers.on_entry_applied(1, entry, entry.term, &self.log.ledger)?;
        Ok(answers)
    }

    /// Applies an entry on another node.
    pub(crate) fn follow(&mut self, node: u64, entry: &LogEntry) -> CheckResult {
        let ledger = self.others.get_mut(&node).expect("the node must be 2 or 3");
        ledger
            .apply(entry.index, entry.term, &entry.data, &mut DiscardEffects)
            .expect("the entry must be valid");
        self.checkers.on_entry_applied(node, entry, entry.term, ledger)
    }

    /// Syncs an entry and applies it on all nodes. Returns its answers.
    pub(crate) fn commit(&mut self, batches: Vec<CommandBatch>) -> Vec<Answer> {
        let entry = self.log.entry(batches);
        self.commit_entry(&entry)
    }

    pub(crate) fn commit_entry(&mut self, entry: &LogEntry) -> Vec<Answer> {
        for node in NODES {
            self.durable(node, entry).expect("a correct log step must be accepted");
        }
        let answers = self.lead(entry).expect("a correct entry must be accepted");
        for node in &NODES[1..] {
            self.follow(*node, entry).expect("a correct entry must be accepted");
        }
        answers
    }

    pub(crate) fn send(&mut self, request: RecordedRequest) -> CallId {
        self.send_call(call_of(request, 0))
    }

    pub(crate) fn send_with_note(&mut self, request: RecordedRequest, note: &[u8]) -> CallId {
        let call = call_of(request, 0);
        let texts = TextFields { note, ..call.texts.fields() }.into();
        self.send_call(RecordedCall { texts, ..call })
    }

    fn send_call(&mut self, call: RecordedCall) -> CallId {
        self.now_us += 10;
        self.requests.push((call.request, call.texts.clone()));
        self.checkers.on_request(RecordedCall { client: self.client, sent_us: self.now_us, ..call })
    }

    pub(crate) fn receive(&mut self, call: CallId, answer: Answer) -> CheckResult {
        let reply = reply_to(&self.requests[call.0 as usize].0, answer);
        self.receive_reply(call, reply)
    }

    pub(crate) fn receive_reply(&mut self, call: CallId, reply: RecordedReply) -> CheckResult {
        self.now_us += 10;
        self.checkers.on_reply(call, self.now_us, reply)
    }

    /// Sends a request, commits it in its own entry, and receives the answer.
    pub(crate) fn execute(&mut self, request: RecordedRequest) -> Answer {
        let call = self.send(request);
        self.commit_call(call)
    }

    /// Commits a request that was sent in its own entry, and receives the answer.
    pub(crate) fn commit_call(&mut self, call: CallId) -> Answer {
        let (request, texts) = &self.requests[call.0 as usize];
        let answer = self.commit(batches_with_texts(request, valid_verdict(request), texts))[0];
        self.receive(call, answer).expect("a correct answer must be accepted");
        answer
    }

    pub(crate) fn put(&mut self, product: u64, stock: u64, terms: ProductTerms) -> Answer {
        self.execute(RecordedRequest::PutProduct(PutProductItem::new(
            ProductId(product),
            Some(stock),
            terms,
        )))
    }

    pub(crate) fn hold(&mut self, cart: u64, product: u64, user: u64, quantity: u32) -> Answer {
        self.execute(hold(cart, product, user, quantity))
    }

    /// Pays for the hold that has got this answer.
    pub(crate) fn pay(&mut self, cart: u64, held: Answer) -> Answer {
        self.execute(settle(held.reference_in(order(cart)).expect("the cart is held")))
    }

    pub(crate) fn cancel(&mut self, cart: u64) -> Answer {
        self.execute(cancel(cart))
    }

    pub(crate) fn restock(&mut self, id: u128, product: u64, quantity: u32) -> Answer {
        let item = StockChangeItem::new(ReservationId(id), ProductId(product), quantity);
        self.execute(RecordedRequest::Restock(item))
    }

    /// The log position of node 1.
    pub(crate) fn at(&self) -> LedgerPosition {
        self.log.ledger.position()
    }

    pub(crate) fn read_product(&self, product: u64) -> ProductReply {
        match self.log.ledger.product(ProductId(product)) {
            Some(view) => self.log.ledger.product_reply(view),
            None => (Answer::status_only(self.at(), Status::UnknownProduct), None).into(),
        }
    }

    pub(crate) fn read_order(&self, cart: u64) -> ReservationReply {
        self.log.ledger.reservation_reply(order(cart))
    }

    /// Returns the refusal for a product without enough free units, as the server gives it without
    /// the log.
    pub(crate) fn shortage(&self, product: u64) -> Answer {
        let answer = self
            .log
            .ledger
            .product_state(ProductId(product))
            .expect("the product must exist")
            .shortage_answer(self.at());
        let is_short = answer.status() == Some(Status::Insufficient);
        answer.with_binding(is_short.then_some(Binding::Stock)).for_failed_line()
    }

    /// The tokens that a correct gate has for each product while no request is in flight.
    pub(crate) fn tokens(&self) -> Vec<(u64, u64)> {
        let products = self.log.ledger.products_from(ProductId(0));
        products
            .filter(|view| !view.terms.unlimited)
            .map(|view| (view.product.0, view.free))
            .collect()
    }

    pub(crate) fn check_idle(&mut self) -> CheckResult {
        let tokens = self.tokens();
        self.check_idle_with(&tokens)
    }

    pub(crate) fn check_idle_with(&mut self, tokens: &[(u64, u64)]) -> CheckResult {
        let mut nodes = vec![(1, &self.log.ledger)];
        nodes.extend(self.others.iter().map(|(node, ledger)| (*node, ledger)));
        self.checkers.check_idle(&nodes, tokens)
    }

    pub(crate) fn finish(self) -> CheckResult {
        self.checkers.finish().map(|_| ())
    }
}

/// Creates an entry with this index and term.
pub(crate) fn entry_of(index: u64, term: u64, batches: Vec<CommandBatch>) -> LogEntry {
    let payload = EntryPayload {
        proposer_term: term,
        proposer_time_ms: super::START_MS,
        grace_ms: 0,
        batches,
    };
    LogEntry { index, term, kind: EntryKind::Normal, data: Bytes::from(payload.encode()) }
}

/// The id of the first order of a cart.
pub(crate) fn order(cart: u64) -> ReservationId {
    RecordedHold::order_key(cart, 1).id()
}

pub(crate) fn cart(cart: u64, product: u64, user: u64, quantity: u32) -> RecordedHold {
    let item = RunItem { product: ProductId(product), name: "", quantity };
    RecordedHold::new(cart, UserId(user), &[item])
}

pub(crate) fn hold(number: u64, product: u64, user: u64, quantity: u32) -> RecordedRequest {
    RecordedRequest::Hold(cart(number, product, user, quantity))
}

/// A hold with attempt 1, which only the log may refuse.
pub(crate) fn retry(number: u64, product: u64, user: u64, quantity: u32) -> RecordedRequest {
    RecordedRequest::Hold(RecordedHold { attempt: 1, ..cart(number, product, user, quantity) })
}

pub(crate) fn settle(reference: Reference) -> RecordedRequest {
    RecordedRequest::Settle(SettleItem::new(reference, false))
}

pub(crate) fn cancel(cart: u64) -> RecordedRequest {
    RecordedRequest::Cancel(ReservationIdItem::new(order(cart)))
}

pub(crate) fn query(cart: u64) -> RecordedRequest {
    RecordedRequest::QueryReservation(ReservationIdItem::new(order(cart)))
}

pub(crate) fn query_product(product: u64) -> RecordedRequest {
    RecordedRequest::QueryProduct(ProductIdItem::new(ProductId(product)))
}

/// A call without a reply. A hold has the name of its order, and each reference has one payment.
pub(crate) fn call_of(request: RecordedRequest, sent_us: u64) -> RecordedCall {
    let texts = match request {
        RecordedRequest::Hold(hold) => {
            let order = RecordedHold::order_key(hold.cart, 1);
            TextFields { id: order.text().unwrap().as_bytes(), ..TextFields::NONE }.into()
        }
        RecordedRequest::Settle(item) => {
            let payment = format!("pay-{}", item.reference.sequence());
            TextFields { note: payment.as_bytes(), ..TextFields::NONE }.into()
        }
        _ => Texts::default(),
    };
    RecordedCall { texts, ..RecordedCall::new(1, 1, request, sent_us) }
}

/// The reply to a request with one item.
pub(crate) fn reply_to(request: &RecordedRequest, answer: Answer) -> RecordedReply {
    match request.run() {
        Some(_) => RecordedReply::Run(vec![answer]),
        None => RecordedReply::Answer(answer),
    }
}

/// The batches that the log has for a request with one item. Each ticket counts as valid.
pub(crate) fn batches_of(request: &RecordedRequest) -> Vec<CommandBatch> {
    batches_with_verdict(request, valid_verdict(request))
}

pub(crate) fn batches_with_verdict(
    request: &RecordedRequest,
    verdict: TicketVerdict,
) -> Vec<CommandBatch> {
    batches_with_texts(request, verdict, &call_of(*request, 0).texts)
}

fn valid_verdict(request: &RecordedRequest) -> TicketVerdict {
    let with_ticket = request.hold().filter(|hold| hold.ticket.is_some());
    with_ticket.map_or(TicketVerdict::Absent, |it| TicketVerdict::Valid(it.tier()))
}

fn batches_with_texts(
    request: &RecordedRequest,
    verdict: TicketVerdict,
    texts: &Texts,
) -> Vec<CommandBatch> {
    let mut batches = Vec::new();
    if !texts.fields().is_empty() {
        let mut bytes = Vec::new();
        texts.fields().encode(&mut bytes);
        batches.push(CommandBatch::Texts(bytes));
    }
    batches.push(command_batch(request, verdict));
    batches
}

fn command_batch(request: &RecordedRequest, verdict: TicketVerdict) -> CommandBatch {
    let change = |item: &StockChangeItem| StockChangeCommand {
        id: item.id().0,
        product: item.product().0,
        quantity: item.quantity(),
    };
    match request {
        RecordedRequest::Hold(hold) => CommandBatch::Cart(hold.commands(verdict)),
        RecordedRequest::Settle(item) => CommandBatch::Settle(vec![*item]),
        RecordedRequest::SetDraws(item) => CommandBatch::SetDraws(vec![*item]),
        RecordedRequest::Access(operation) => match *operation {
            AccessOperation::Sale(command) => CommandBatch::Sales(vec![command]),
            AccessOperation::PutTier(item) => CommandBatch::PutTier(vec![item]),
            AccessOperation::AddBan(item) => CommandBatch::AddBan(vec![item]),
            AccessOperation::RemoveBan(item) => CommandBatch::RemoveBan(vec![item.user().0]),
            AccessOperation::KeyLimit(item) => CommandBatch::SetKeyLimit(vec![item]),
            AccessOperation::Forget(item) => CommandBatch::ForgetUser(vec![item.user().0]),
            AccessOperation::StageDrop(item) => CommandBatch::StageDrop(vec![item]),
            AccessOperation::CommitDrop(item) => CommandBatch::CommitDrop(vec![item]),
            AccessOperation::SteerSale(item) => CommandBatch::SteerSale(vec![item]),
        },
        RecordedRequest::Confirm(item) => CommandBatch::Confirm(vec![item.id().0]),
        RecordedRequest::Cancel(item) => {
            CommandBatch::Cancel(vec![CancelCommand { id: item.id().0, reason: item.reason() }])
        }
        RecordedRequest::PutProduct(item) => {
            CommandBatch::PutProduct(vec![PutProductCommand::from(item)])
        }
        RecordedRequest::Restock(item) => CommandBatch::Restock(vec![change(item)]),
        RecordedRequest::WriteOff(item) => CommandBatch::WriteOff(vec![change(item)]),
        RecordedRequest::Retire(item) => CommandBatch::Retire(vec![item.product().0]),
        RecordedRequest::Seal(item) => CommandBatch::Seal(vec![item.product().0]),
        RecordedRequest::Extend(item) => {
            CommandBatch::Extend(vec![(item.id().0, item.deadline_ms())])
        }
        _ => panic!("the scripts do not log {request:?}"),
    }
}
