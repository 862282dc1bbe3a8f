//! The frontend and the replica of one node, without threads, sockets or files. Its disk stores
//! each entry at once, and its clock moves only when it is told to.

use std::sync::Arc;
use std::time::Duration;

use sluice_core::frontend::{Frontend, FrontendLimits, ReplyTarget};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::effect::DiscardEffects;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::published::PublishedState;
use sluice_core::replica::disk::{HardState, LogEntry, Membership, SnapshotMeta};
use sluice_core::replica::peer::PeerIdentity;
use sluice_core::replica::{OutageRules, RecoveredState, Replica, ReplicaActions, ReplicaConfig};
use sluice_core::request::{FrameTexts, ReplyItems};
use sluice_core::session::RequestItems;
use sluice_core::stream::RecentEvents;
use sluice_core::time::Moment;
use sluice_protocol::{ClusterId, NodeId};

use super::aged::thread_cpu_time;

const START: Moment = Moment { mono_ms: 1, system_ms: 1_700_000_000_000 };

const LIMITS: FrontendLimits = FrontendLimits {
    requests_in_flight_max: 64,
    items_in_flight_max: 50_000,
    deferred_max: 50_000,
    budget_default_ms: 1000,
    budget_max_ms: 10_000,
};

/// A cluster of one node. Each call returns when the node has no work left.
pub(super) struct SweepNode {
    published: Arc<PublishedState>,
    frontend: Frontend,
    replica: Replica,
    now: Moment,
    log: Vec<LogEntry>,
    /// The most CPU time that the replica has needed at a stretch in the last call, if measured.
    pub(super) longest_turn: Option<Duration>,
}

impl SweepNode {
    pub(super) fn new() -> Self {
        Self::start(empty_ledger(), 0, START)
    }

    /// A node that measures its turns, and continues a ledger whose last entry has this term.
    pub(super) fn continuing(ledger: Ledger, term: u64) -> Self {
        let now = Moment { system_ms: ledger.now_ms(), ..START };
        Self { longest_turn: Some(Duration::ZERO), ..Self::start(ledger, term, now) }
    }

    /// A node that starts from a snapshot of this one, which must not have been restarted before.
    pub(super) fn restarted(&self) -> Self {
        let (mut ledger, mut term) = (empty_ledger(), 0);
        for entry in &self.log {
            term = entry.term;
            let applied = ledger.apply(entry.index, term, &entry.data, &mut DiscardEffects);
            applied.expect("the node has applied this entry");
        }
        let sections: Vec<_> = ledger.freeze().sections().collect();
        let loaded = Ledger::from_sections(sections.iter().map(Vec::as_slice), 0, HashKey::new(2));
        Self::start(loaded.expect("the image is complete"), term, self.now)
    }

    pub(super) fn ledger(&self) -> &Ledger {
        self.replica.ledger()
    }

    /// Sends one frame. `None` if its reply would need time to pass, or a file.
    pub(super) fn call(
        &mut self,
        items: RequestItems<'_>,
        texts: FrameTexts,
    ) -> Option<ReplyItems> {
        let operation = items.operation();
        let target = ReplyTarget { connection: 1, correlation: 1, operation, arrived_us: 0 };
        self.frontend.submit_with_texts(target, (items, texts), 0, self.now);
        self.run_until_idle();
        self.frontend.drain_replies().next().map(|reply| reply.items)
    }

    /// After a second or more, the node writes a time entry.
    pub(super) fn pass_ms(&mut self, duration_ms: u64) {
        self.now.mono_ms += duration_ms;
        self.now.system_ms += duration_ms;
        self.run_until_idle();
    }

    fn start(ledger: Ledger, term: u64, now: Moment) -> Self {
        let events = RecentEvents::new(usize::MAX, 1 << 15);
        let published =
            PublishedState::with_recent_events(NodeId(1), 1024, HashKey::new(3), events)
                .with_recent_refusals(1024);
        let (published, index) = (Arc::new(published), ledger.index());
        let membership = Membership { voters: vec![1], ..Membership::default() };
        let recovered = RecoveredState {
            snapshot: SnapshotMeta { index, term, membership },
            older_snapshot: index,
            ledger,
            hard_state: HardState { term, commit: index, ..HardState::default() },
            entries: Vec::new(),
            log_reset_index: index,
        };
        let config = ReplicaConfig {
            identity: PeerIdentity {
                cluster: ClusterId(1),
                node: 1,
                incarnation: 1,
                boot: 1,
                nonce: 1,
            },
            seed: 1,
            stripes: 1,
            snapshot_every_bytes: u64::MAX,
            outage_rules: OutageRules { grace_ms: 0, sync_wait_ms: 0, jump_ms_max: u64::MAX },
        };
        let replica = Replica::new(config, recovered, Arc::clone(&published));
        let mut node = Self {
            frontend: Frontend::new(0, Arc::clone(&published), LIMITS),
            published,
            replica: replica.expect("no entry follows the snapshot"),
            now,
            log: Vec::new(),
            longest_turn: None,
        };
        node.run_until_idle();
        node
    }

    fn run_until_idle(&mut self) {
        self.longest_turn = self.longest_turn.and(Some(Duration::ZERO));
        loop {
            for request in self.frontend.drain_outgoing() {
                self.replica.submit(request);
            }
            let mut actions = ReplicaActions::default();
            let began = self.longest_turn.map(|_| thread_cpu_time());
            self.replica.drive(self.now, &mut actions);
            self.longest_turn = self.longest_turn.max(began.map(|it| thread_cpu_time() - it));
            let is_idle = actions.applied_entries == 0
                && actions.completed.is_empty()
                && actions.log_steps.is_empty();
            for request in actions.completed {
                self.frontend.complete(request);
            }
            self.frontend.recheck(self.now);
            for (number, step) in actions.log_steps {
                self.log.extend(step.entries);
                self.replica.persisted(number);
            }
            // A full ring copies its newest block with each entry, until its events are in files.
            let events = &self.published.stream.recent;
            events.set_stored_upto(events.last());
            if is_idle {
                return;
            }
        }
    }
}

fn empty_ledger() -> Ledger {
    Ledger::new(LedgerSettings::default(), HashKey::new(1))
}
