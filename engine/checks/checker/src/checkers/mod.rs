//! The checkers of a run. The test reports everything that happens to [`Checkers`], in the order in
//! which it happens. The first violation of an invariant ends the run.
//!
//! Each checker checks one invariant:
//!
//! - 1, [`conservation`]: each unit of a product is free, held or sold.
//! - 2, [`oversell`]: no product is oversold, and no unit beyond a count is sold.
//! - 3, [`linearizability`]: each reply is correct at the log index that it contains. [`search`]
//!   checks the replies of small runs without using this index.
//! - 4, [`finality`]: an acknowledged outcome is never lost.
//! - 5, [`outcome`]: an id has only one outcome.
//! - 6, [`existence`]: if a reply contains the state of an id, the log contains this id.
//! - 7, [`limits`]: no user gets more units than the per-user limit.
//! - 8, [`stream`]: the event stream contains exactly the changes in the log.
//! - 9, [`time`]: ledger time never decreases, and holds do not expire before their deadlines.
//! - 10, [`replicas`]: ledgers at the same index are identical.
//! - 11, [`gate`]: the gate has one token for each free unit.
//! - 12, [`raft`]: the guarantees of Raft hold.
//! - 13, [`quorum`]: an entry is applied only after a quorum has synced it.
//! - 14, [`exclusion`]: a node that has stopped or lost data does not act as a member.
//! - 15, [`liveness`]: without faults, every call is answered in time.
//! - 16, `tickets`: each ticket verdict in the log is true for a ticket that a client has sent.
//! - 17, `rates`: rate limits hold, and `Limited` is true.
//! - 18, `lines`, `line_order` and `line_tickets`: lines are fair, and keep their promises.
//! - 19, [`honest_buyers`]: a buyer who does everything in time loses no place and no ticket.
//! - 20, `texts`: replies and deliveries have the texts of the shop.
//! - 21, [`PageChecker`]: the pages of a lookup skip and repeat nothing.
//! - 22, [`orders`]: the lines of an order change together, and only sold units come back.
//! - 23, [`pools`]: a pool passes no event that its workers have not acknowledged.
//! - 24, [`payments`]: a payment has one answer, and buys its own goods. A cart sells once.
//! - [`groups`]: each member of a consumer group receives the correct events.
//!
//! The other modules:
//!
//! - `run_checkers`: the checkers that every run uses, also a run that is checked after its end
//!   ([`crate::recorded_run`])
//! - `events`: the methods of [`Checkers`] for the event stream
//! - `node_disks`: the synced data on each disk
//! - `call_window`: the indexes whose state may have decided a call
//! - `claim`: what an answer says about an id
//! - `sequential`: the simple server that `search` uses
//! - `sold_carts`: what the replies report as sold
//! - `setup`: the settings of the checkers, and their results
//!
//! Some checkers use only the log, some only the answers of clients, and some only the ledgers. So
//! a bug that falsifies one of these sources is still found with the others. If disks lose synced
//! data, acknowledged changes can be lost. Then ledgers, logs and answers are not compared with
//! each other ([`CheckerSetup::disks_are_reliable`]).

mod call_window;
mod claim;
pub mod conservation;
mod events;
pub mod exclusion;
pub mod existence;
pub mod finality;
pub mod gate;
pub mod groups;
pub mod limits;
mod line_order;
mod line_tickets;
pub mod linearizability;
mod lines;
pub mod liveness;
mod node_disks;
pub mod orders;
pub mod outcome;
pub mod oversell;
pub mod payments;
pub mod pools;
pub mod quorum;
pub mod raft;
mod rates;
pub mod replicas;
mod run_checkers;
pub mod search;
mod sequential;
mod setup;
mod sold_carts;
pub mod stream;
mod texts;
mod tickets;
pub mod time;

use sluice_core::ledger::Ledger;
use sluice_core::replica::disk::{LogEntry, LogStep, Membership};
use sluice_model::history::{CallId, RecordedCall, RecordedReply, RecordedRequest};
use sluice_model::honest_buyers;
use sluice_model::line_request::LineRequest;
use sluice_model::model::{PageChecker, Timeline};
pub use sluice_model::violation::Violation;
use sluice_protocol::Status;

use self::call_window::CallWindows;
pub use self::claim::Claim;
use self::node_disks::NodeDisks;
pub(crate) use self::run_checkers::RunCheckers;
use self::setup::violation;
pub use self::setup::{
    CheckCounts, CheckerSetup, MemberAction, OpenedEventFiles, RecoveredDisk, first_ledger,
};

/// All checkers of one run. The test creates them before the first node starts. It calls one of the
/// `on_` and `check_` methods as soon as the described event happens. It calls [`Self::check_idle`]
/// when nothing is in flight, and [`Self::finish`] at the end of the run.
#[derive(Debug)]
pub struct Checkers {
    setup: CheckerSetup,
    run_checkers: RunCheckers,
    disks: NodeDisks,
    gate: gate::GateChecker,
    quorum: quorum::QuorumChecker,
    exclusion: exclusion::ExclusionChecker,
    liveness: liveness::LivenessChecker,
    stream: stream::StreamChecker,
    groups: groups::GroupChecker,
    pools: pools::PoolChecker,
    windows: CallWindows,
    tickets: tickets::TicketChecker,
    rates: rates::RateChecker,
    lines: lines::LineChecker,
    honest_buyers: honest_buyers::HonestBuyerChecker,
    pages: PageChecker,
    /// The number of checked frames that have texts.
    text_checks: u64,
}

impl Checkers {
    /// Creates the checkers of one run.
    pub fn new(setup: CheckerSetup) -> Self {
        Self {
            run_checkers: RunCheckers::for_setup(&setup),
            disks: NodeDisks::new(&setup.members),
            gate: gate::GateChecker::default(),
            quorum: quorum::QuorumChecker::default(),
            exclusion: exclusion::ExclusionChecker::default(),
            liveness: liveness::LivenessChecker::new(setup.wait_us_max),
            stream: stream::StreamChecker::default(),
            groups: groups::GroupChecker::default(),
            pools: pools::PoolChecker::default(),
            windows: CallWindows::default(),
            tickets: tickets::TicketChecker::default(),
            rates: rates::RateChecker::new(setup.drift_ppm_max),
            lines: lines::LineChecker::default(),
            honest_buyers: honest_buyers::HonestBuyerChecker::default(),
            pages: PageChecker::default(),
            text_checks: 0,
            setup,
        }
    }

    /// The committed log with its results, as far as any node has applied it.
    pub fn timeline(&self) -> &Timeline {
        &self.run_checkers.timeline
    }

    /// Reports that a client sends an item.
    pub fn on_request(&mut self, call: RecordedCall) -> CallId {
        self.windows.on_request(self.run_checkers.timeline.last_index());
        self.lines.on_request(&call);
        self.pools.on_request(&call.request);
        let id = self.run_checkers.on_request(call);
        self.tickets.on_request(id, self.run_checkers.history.get(id));
        id
    }

    /// Checks the answer to an item when the client receives it. Do not call this if the answer is
    /// lost.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn on_reply(
        &mut self,
        id: CallId,
        at_us: u64,
        reply: RecordedReply,
    ) -> Result<(), Violation> {
        let result = self.check_reply(id, at_us, &reply);
        self.run_checkers.history.record_reply(id, at_us, reply);
        result
    }

    fn check_reply(
        &mut self,
        id: CallId,
        at_us: u64,
        reply: &RecordedReply,
    ) -> Result<(), Violation> {
        let call = self.run_checkers.history.get(id);
        self.liveness.check_reply(call, at_us)?;
        if !self.setup.disks_are_reliable {
            return Ok(());
        }
        self.quorum.check_reply(call.node, reply)?;
        self.windows.on_reply(&call.request, reply);
        self.lines.check_reply(&call.request, reply, &self.run_checkers.timeline)?;
        // The checker `lines` has checked the limit for joins.
        if let Some(answer) = reply.answer()
            && answer.status() == Some(Status::Limited)
            && !matches!(
                call.request,
                RecordedRequest::Line(
                    LineRequest::Join(_) | LineRequest::JoinOnce(_) | LineRequest::JoinAtDoor(_)
                )
            )
        {
            let (window, timeline) = (self.windows.get(id), &self.run_checkers.timeline);
            self.rates.check_limited((id, call), &answer, window, timeline)?;
        }
        self.run_checkers.check_reply(id, reply).into_iter().next().map_or(Ok(()), Err)?;
        let RunCheckers { history, timeline, .. } = &self.run_checkers;
        let result = self.pages.check_reply(history.get(id), reply, timeline);
        result.map_err(|what| Violation { checker: "pages", what })
    }

    /// Reports that a node considers itself the leader of a term.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn on_leader(&mut self, node: u64, term: u64) -> Result<(), Violation> {
        self.on_member_action(node, MemberAction::Lead)?;
        if self.setup.disks_are_reliable {
            self.run_checkers.raft.check_leader(node, term, &self.disks)
        } else {
            Ok(())
        }
    }

    /// Reports by how many milliseconds a leader finds the clocks of the voters ahead of its own.
    pub fn on_voters_offset(&mut self, offset_ms: i64) {
        self.tickets.on_voters_offset(offset_ms);
    }

    /// Reports the membership after a committed entry. Call this when the first node applies the
    /// entry, before the next entry is applied. Repeated calls are allowed.
    pub fn on_membership(&mut self, index: u64, members: &Membership) {
        self.disks.on_membership(index, members);
    }

    /// Reports that a node's disk has synced a log step. Report the steps in their order, and
    /// before the node learns that they are synced.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn on_log_synced(&mut self, node: u64, log_step: &LogStep) -> Result<(), Violation> {
        if self.setup.disks_are_reliable {
            self.run_checkers.raft.check_log_step(
                node,
                log_step,
                &self.disks,
                &self.run_checkers.timeline,
            )?;
        }
        self.disks.on_log_synced(node, log_step);
        self.quorum.on_log_synced(log_step, &self.disks);
        Ok(())
    }

    /// Reports the content of a node's disk after a crash, or after the disk was wiped, rolled back
    /// or damaged. The node will recover from this content. A node that has lost synced data must
    /// no longer vote, lead or serve clients.
    pub fn on_disk_recovered(&mut self, node: u64, recovered: &RecoveredDisk<'_>) {
        if let Some(missing_data) = self.disks.on_disk_recovered(node, recovered)
            && self.setup.disks_are_reliable
        {
            self.exclusion.on_data_lost(node, missing_data);
        }
    }

    /// Reports that a node has applied an entry. Report all entries in order, including empty ones
    /// and changes of the membership. `term` is the current term of the node. If the node applied
    /// several entries at once, `ledger` is the state after the last of them.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn on_entry_applied(
        &mut self,
        node: u64,
        entry: &LogEntry,
        term: u64,
        ledger: &Ledger,
    ) -> Result<(), Violation> {
        if !self.setup.disks_are_reliable {
            return self.check_ledger_alone(node, entry.index, ledger);
        }
        let is_first = entry.index == self.run_checkers.timeline.last_index() + 1;
        if is_first {
            self.run_checkers.raft.check_committed(entry, term)?;
            if let Err(error) = self.run_checkers.timeline.replay(entry) {
                return violation!("replicas", "node {node}: {error}");
            }
            self.run_checkers.replicas.on_committed(entry);
            let RunCheckers { history, timeline, .. } = &self.run_checkers;
            self.tickets.check_entry(history, &self.windows, timeline)?;
            self.lines.check_entry(timeline)?;
            self.pools.check_entry(timeline)?;
            self.honest_buyers.check_entry(timeline)?;
        }
        self.run_checkers.raft.check_applied(node, entry, &self.run_checkers.timeline)?;
        self.quorum.check_applied(node, entry, is_first, &self.disks)?;
        let applied_entries = self.run_checkers.replicas.on_applied(
            node,
            entry.index,
            &self.run_checkers.timeline,
            ledger,
        )?;
        match applied_entries {
            Some(entries) => self.run_checkers.check_entries(node, &entries, ledger),
            None => Ok(()),
        }
    }

    /// Checks one ledger without comparing it with the log, which may have lost entries.
    fn check_ledger_alone(
        &mut self,
        node: u64,
        index: u64,
        ledger: &Ledger,
    ) -> Result<(), Violation> {
        if ledger.index() != index {
            return Ok(());
        }
        self.run_checkers.time.check_clock(node, ledger.position())?;
        if index.is_multiple_of(setup::FULL_CHECK_EVERY_ENTRIES) {
            self.run_checkers.check_ledger(node, ledger)
        } else {
            Ok(())
        }
    }

    /// Reports that a node has loaded its ledger from a snapshot, which is its own or comes from a
    /// peer. `index` is the index of the snapshot. The ledger may be at a later index, if the node
    /// has already applied entries after the snapshot.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn on_snapshot_installed(
        &mut self,
        node: u64,
        index: u64,
        ledger: &Ledger,
    ) -> Result<(), Violation> {
        self.run_checkers.time.on_restart(node);
        if self.setup.disks_are_reliable {
            self.quorum.on_applied_index(node, index);
            self.run_checkers.replicas.check_installed(
                node,
                index,
                &self.run_checkers.timeline,
                ledger,
            )?;
        }
        self.run_checkers.check_ledger(node, ledger)
    }

    /// Compares the tokens that an open gate has for a product with the free units in the ledger of
    /// the same node.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_gate(
        &mut self,
        node: u64,
        product: u64,
        tokens: u64,
        available: u64,
    ) -> Result<(), Violation> {
        self.gate.check_tokens(node, product, tokens, available)
    }

    /// Reports that the process of a node has ended or has refused to start.
    pub fn on_node_stopped(&mut self, node: u64) {
        self.exclusion.on_node_stopped(node);
    }

    /// Reports that the process of a node has started. Then report its ledger with
    /// [`Checkers::on_snapshot_installed`], even if the ledger is empty (index 0).
    pub fn on_node_started(&mut self, node: u64) {
        self.exclusion.on_node_started(node);
        self.run_checkers.replicas.on_restart(node);
        self.run_checkers.time.on_restart(node);
    }

    /// Checks an action that only a member with an intact disk may perform.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn on_member_action(&mut self, node: u64, action: MemberAction) -> Result<(), Violation> {
        self.exclusion.check_member_action(node, action)
    }

    /// Reports that all faults have ended.
    pub fn on_faults_ended(&mut self, at_us: u64) {
        self.liveness.on_faults_ended(at_us);
    }

    /// Reports that faults begin again.
    pub fn on_faults_began(&mut self) {
        self.liveness.on_faults_began();
    }

    /// Checks the final states. Call this when nothing is in flight, all clients know their
    /// outcomes, and all nodes have applied the whole log. `nodes` contains the ledger of each
    /// node. `tokens` contains the tokens of the leader's gate for each product, except unlimited
    /// ones.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_idle(
        &mut self,
        nodes: &[(u64, &Ledger)],
        tokens: &[(u64, u64)],
    ) -> Result<(), Violation> {
        for (node, ledger) in nodes {
            self.run_checkers.check_ledger(*node, ledger)?;
        }
        if !self.setup.disks_are_reliable {
            return Ok(());
        }
        self.run_checkers.replicas.check_idle(nodes, &self.run_checkers.timeline)?;
        if let Some((_, ledger)) = nodes.first() {
            self.gate.check_idle(ledger, tokens)?;
            self.run_checkers.finality.check_idle(ledger, &self.run_checkers.outcome)?;
        }
        self.liveness.check_idle(self.run_checkers.history.calls())
    }

    /// Runs the checks that need the whole run. Returns how many checks each checker has made.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn finish(mut self) -> Result<CheckCounts, Violation> {
        let mut sequential_search = search::SequentialSearch::default();
        if self.setup.disks_are_reliable {
            for result in self.run_checkers.check_totals() {
                result?;
            }
            let RunCheckers { history, timeline, .. } = &self.run_checkers;
            self.rates.finish(history.calls(), &self.windows, timeline)?;
            orders::check_events(timeline.events_after(0).iter())?;
            if self.setup.searches_order {
                sequential_search.run(history.calls(), timeline, self.setup.settings)?;
            }
        }
        let mut counts = self.run_checkers.check_counts();
        counts.checks.extend([
            ("search", sequential_search.checks),
            ("search undecided", sequential_search.undecided),
            ("gate", self.gate.checks),
            ("quorum", self.quorum.checks),
            ("exclusion", self.exclusion.checks),
            ("liveness", self.liveness.checks),
            ("stream", self.stream.checks),
            ("groups", self.groups.checks),
            ("pools", self.pools.checks),
            ("tickets", self.tickets.checks),
            ("rates", self.rates.checks),
            ("lines", self.lines.checks),
            ("texts", self.text_checks),
            ("pages", self.pages.checks),
            ("honest buyers", self.honest_buyers.checks),
        ]);
        Ok(counts)
    }
}
