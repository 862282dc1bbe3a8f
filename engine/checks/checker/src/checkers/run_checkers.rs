//! The checkers that every run uses. The run may still be in progress, or may be checked after its
//! end. These checkers need the requests and replies of the clients, the committed log, and the
//! state of the ledgers.
//!
//! Deliberately not here: whether a run ends after a violation.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::ledger::Ledger;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_model::access_operation::AccessOperation;
use sluice_model::cart_request::RecordedHold;
use sluice_model::history::{CallHistory, CallId, RecordedCall, RecordedReply, RecordedRequest};
use sluice_model::model::{AnswerSource, Timeline};
use sluice_model::violation::Violation;
use sluice_protocol::{ProductId, ReservationId, ReservationState, Texts, UserId};

use super::claim::Claim;
use super::replicas::AppliedEntries;
use super::setup::{CheckCounts, CheckerSetup, LOST_CLUSTER, first_ledger};
use super::{
    conservation, existence, finality, limits, linearizability, outcome, oversell, payments, raft,
    replicas, time,
};

/// So many orders of each cart are followed by their ids. Later ones count as forgotten, so that
/// only the model checks them.
const FOLLOWED_ORDERS: u16 = 4;

/// The checkers, the calls of the clients, and the model's timeline. Report all requests, replies
/// and applied entries in order, and call [`Self::check_totals`] at the end.
#[derive(Debug)]
pub(crate) struct RunCheckers {
    pub(crate) history: CallHistory,
    pub(crate) timeline: Timeline,
    pub(crate) conservation: conservation::ConservationChecker,
    pub(crate) oversell: oversell::OversellChecker,
    pub(crate) linearizability: linearizability::LinearizabilityChecker,
    pub(crate) finality: finality::FinalityChecker,
    pub(crate) outcome: outcome::OutcomeChecker,
    pub(crate) existence: existence::ExistenceChecker,
    pub(crate) limits: limits::LimitChecker,
    pub(crate) time: time::TimeChecker,
    pub(crate) replicas: replicas::ReplicaChecker,
    pub(crate) raft: raft::RaftChecker,
    /// The first hold of each cart.
    first_holds: BTreeMap<ReservationId, (RecordedHold, Texts)>,
    /// The users whom a client has asked to forget. The request may apply at any later time.
    forgotten_users: BTreeSet<UserId>,
    retention_ms: u64,
    payment_checks: u64,
}

impl RunCheckers {
    pub(crate) fn new(settings: LedgerSettings, digest_every: u64) -> Self {
        Self {
            history: CallHistory::default(),
            timeline: Timeline::new(settings),
            conservation: conservation::ConservationChecker::default(),
            oversell: oversell::OversellChecker::default(),
            linearizability: linearizability::LinearizabilityChecker::default(),
            finality: finality::FinalityChecker::default(),
            outcome: outcome::OutcomeChecker::new(settings),
            existence: existence::ExistenceChecker::default(),
            limits: limits::LimitChecker::default(),
            time: time::TimeChecker::default(),
            replicas: replicas::ReplicaChecker::new(settings, digest_every),
            raft: raft::RaftChecker::default(),
            first_holds: BTreeMap::new(),
            forgotten_users: BTreeSet::new(),
            retention_ms: settings.retention_ms,
            payment_checks: 0,
        }
    }

    /// Like [`Self::new`], for a cluster that may start as a restored one.
    pub(super) fn for_setup(setup: &CheckerSetup) -> Self {
        let mut checkers = Self::new(setup.settings, setup.digest_every);
        if let Some(gap_end) = setup.gap_end {
            checkers.timeline.restore(LOST_CLUSTER, gap_end, 0);
            checkers.replicas.replayed = first_ledger(setup.settings, setup.gap_end);
        }
        checkers
    }

    /// Records that a client sends an item.
    pub(crate) fn on_request(&mut self, call: RecordedCall) -> CallId {
        self.linearizability.on_request();
        if let Some(id) = call.request.id() {
            self.outcome.on_request(id);
        }
        match call.request {
            RecordedRequest::Extend(item) => {
                self.time.on_extension(item.id().0, item.deadline_ms());
            }
            RecordedRequest::TakeOver(item) => {
                // The retention time of a listed order begins here, before any hold of its cart.
                self.outcome.on_request(item.id().0);
                self.allow_any_deadline(item.id().0);
            }
            RecordedRequest::Access(AccessOperation::Forget(item)) => self.forget_user(item.user()),
            request => self.follow_cart(&request, &call.texts),
        }
        self.history.record_call(call)
    }

    /// Says what a request may do to the orders of its cart.
    fn follow_cart(&mut self, request: &RecordedRequest, texts: &Texts) {
        if let Some(hold) = request.hold() {
            self.first_holds.entry(hold.id).or_insert_with(|| (*hold, texts.clone()));
        }
        let Some((first, first_texts)) = request.cart().and_then(|it| self.first_holds.get(&it))
        else {
            return;
        };
        let (first, old, new) = (*first, first_texts.fields(), texts.fields());
        let has_other_texts = (old.note, old.keys) != (new.note, new.keys);
        let may_be_erased = self.forgotten_users.contains(&first.user) && has_note_or_key(texts);
        for number in 1..=FOLLOWED_ORDERS {
            let order = RecordedHold::order_key(first.cart, number).id().0;
            self.outcome.on_request(order);
            match request {
                RecordedRequest::AnnouncePayment(_) => self.allow_any_deadline(order),
                // An offer lasts longer while nobody can answer it.
                RecordedRequest::Hold(hold) if hold.waits => self.allow_any_deadline(order),
                RecordedRequest::Hold(hold)
                    if hold.deals | first.deals != 0
                        || !hold.has_goods_of(&first)
                        || has_other_texts =>
                {
                    self.outcome.on_change(order);
                    self.time.on_change(order);
                }
                RecordedRequest::Hold(_) if may_be_erased => self.outcome.on_change(order),
                // A refund gives the hold a new reference.
                RecordedRequest::Settle(_) => self.outcome.on_change(order),
                _ => {}
            }
        }
    }

    /// Forgetting erases the note and the keys of a hold. A repeat that brings them back is a
    /// change, and it may be in flight already.
    fn forget_user(&mut self, user: UserId) {
        self.forgotten_users.insert(user);
        let holds = self.first_holds.values();
        for (hold, _) in holds.filter(|(hold, texts)| hold.user == user && has_note_or_key(texts)) {
            for number in 1..=FOLLOWED_ORDERS {
                self.outcome.on_change(RecordedHold::order_key(hold.cart, number).id().0);
            }
        }
    }

    fn allow_any_deadline(&mut self, order: u128) {
        self.outcome.on_change(order);
        self.time.on_change(order);
        self.time.on_extension(order, u64::MAX);
    }

    /// Checks a reply. Returns the first violation that each checker finds.
    pub(crate) fn check_reply(&mut self, id: CallId, reply: &RecordedReply) -> Vec<Violation> {
        let mut violations = Vec::new();
        let call = self.history.get(id);
        let source = match self.linearizability.check_reply(id, call, reply, &self.timeline) {
            Ok(source) => source,
            Err(violation) => {
                violations.push(violation);
                // It is unknown whether a wrong answer came from a log entry or from the state.
                // Assume the state if the request may bypass the log, and a log entry otherwise.
                if call.request.may_bypass_log() { AnswerSource::State } else { AnswerSource::Log }
            }
        };
        self.finality.on_reply(id, source);
        if source == AnswerSource::NoSource {
            return violations;
        }
        violations.extend(self.existence.check_reply(call, reply, &self.timeline).err());
        if let Some(answer) = reply.answer() {
            self.outcome.on_ledger_time(answer.as_of().time_ms);
        }
        if let Some((reservation_id, claim)) = Claim::from_reply(call, reply, source) {
            self.outcome.on_answer(reservation_id);
            violations.extend(self.outcome.check_claim(reservation_id, claim).err());
            if !self.outcome.may_be_forgotten(reservation_id, claim.at.time_ms) {
                violations.extend(self.time.check_claim(reservation_id, &claim).err());
            }
        }
        violations
    }

    /// Checks all products and ids that the applied entries of a node may have changed.
    pub(crate) fn check_entries(
        &mut self,
        node: u64,
        entries: &AppliedEntries,
        ledger: &Ledger,
    ) -> Result<(), Violation> {
        self.time.check_clock(node, ledger.position())?;
        for product in &entries.products {
            let Some(view) = ledger.product(ProductId(*product)) else { continue };
            self.conservation.check_product(node, entries.last, &view)?;
            self.oversell.check_product(node, entries.last, &view)?;
        }
        let before_ms = self.timeline.cutoff_ms(entries.after);
        // Skip ids that the ledger may have forgotten. The comparison with the model checks them.
        for id in
            entries.ids.iter().filter(|id| !self.outcome.may_be_forgotten(**id, ledger.now_ms()))
        {
            let before = self.timeline.record(*id, entries.after);
            let before = before.map_or((ReservationState::None, 0), |record| {
                let (state, view) = record.view(*id, before_ms);
                (state, view.deadline_ms)
            });
            self.time.check_record(node, *id, before, ledger)?;
        }
        self.limits.check_entries(node, entries, &self.timeline, ledger)
    }

    /// Checks a complete ledger.
    pub(crate) fn check_ledger(&mut self, node: u64, ledger: &Ledger) -> Result<(), Violation> {
        for view in ledger.products_from(ProductId(0)) {
            self.conservation.check_product(node, ledger.index(), &view)?;
            self.oversell.check_product(node, ledger.index(), &view)?;
        }
        self.oversell.check_reservations(node, ledger)
    }

    /// Checks all replies together after the run has ended.
    pub(crate) fn check_totals(&mut self) -> [Result<(), Violation>; 5] {
        let calls = self.history.calls();
        let events: Vec<_> =
            self.timeline.events_after(0).iter().map(|(event, _)| *event).collect();
        [
            self.finality.finish(calls, &self.timeline),
            self.oversell.check_replies(calls),
            self.oversell.check_counts(&events),
            self.limits.check_replies(calls, &self.timeline),
            payments::check_run(calls, self.timeline.events_after(0), self.retention_ms)
                .map(|checks| self.payment_checks = checks),
        ]
    }

    /// Returns the number of answers with each status, and the number of checks of each checker.
    pub(crate) fn check_counts(&self) -> CheckCounts {
        let mut counts =
            CheckCounts { committed: self.timeline.last_index(), ..CheckCounts::default() };
        for call in self.history.calls() {
            match call.reply.as_ref().map(|(_, reply)| reply.answer()) {
                None => counts.unanswered += 1,
                Some(answer) => {
                    let status = answer.and_then(|answer| answer.status());
                    let name =
                        status.map_or("empty page".to_owned(), |status| format!("{status:?}"));
                    *counts.statuses.entry(name).or_default() += 1;
                }
            }
        }
        counts.logged_requests = self.finality.logged_requests(self.history.calls());
        counts.checkout_cases = self.timeline.checkout_cases().collect();
        counts.payment_cases = self.timeline.payment_cases().collect();
        counts.checks = [
            ("payments", self.payment_checks),
            ("conservation", self.conservation.checks),
            ("oversell", self.oversell.checks),
            ("linearizability", self.linearizability.checks),
            ("finality", self.finality.checks),
            ("outcome", self.outcome.checks),
            ("existence", self.existence.checks),
            ("limits", self.limits.checks),
            ("time", self.time.checks),
            ("replicas", self.replicas.checks),
            ("raft", self.raft.checks),
        ]
        .into();
        counts
    }
}

fn has_note_or_key(texts: &Texts) -> bool {
    let fields = texts.fields();
    !fields.note.is_empty() || !fields.keys.is_empty()
}
