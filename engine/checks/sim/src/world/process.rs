//! A simulated process. It contains the real core (published state, frontends and replica), and the
//! state that the threads of a real server have.
//!
//! The process performs the same steps in the same order as the threads of a server, but only when
//! the world calls it. The world passes the inputs to it, and executes the resulting actions.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use sluice_core::frontend::{EventFileRead, FrameReply, Frontend, FrontendLimits, ReplyTarget};
use sluice_core::hash_key::HashKey;
use sluice_core::published::PublishedState;
use sluice_core::replica::disk::{EntryKind, LogEntry, Membership};
use sluice_core::replica::peer::PeerIdentity;
use sluice_core::replica::{
    FollowerReadCounts, OutageRules, Replica, ReplicaActions, ReplicaConfig, StartError,
};
use sluice_core::request::ReplicaRequest;
use sluice_core::session::RequestItems;
use sluice_core::stream::{EventLogStep, RecentEvents};
use sluice_core::time::Moment;
use sluice_protocol::NodeId;
use sluice_protocol::consumer_request::FetchItem;
use sluice_protocol::event::EVENT_LEN;
use sluice_storage::recovery::RecoveredStores;

use super::frames;
use super::stores::SimStores;
use crate::workload::FrameRequest;

/// The limits of a frontend. They are low, so that some runs reach them.
const LIMITS: FrontendLimits = FrontendLimits {
    requests_in_flight_max: 128,
    items_in_flight_max: 512,
    deferred_max: 64,
    budget_default_ms: 1000,
    budget_max_ms: BUDGET_MS_MAX,
};

/// The longest time budget of a request, in milliseconds.
pub(crate) const BUDGET_MS_MAX: u32 = 3000;

/// One in `DELAY_ONE_IN` replica requests is delayed until the next call of [`SimProcess::run`].
const DELAY_ONE_IN: u64 = 6;

/// The number of keys for which the published filters have space at the start. The filters grow.
const FILTER_KEYS: usize = 64;

/// The limits of events in memory. They are low, so that older events must be read from files.
const RECENT_BYTES_MAX: usize = 48 * EVENT_LEN;
const RECENT_BLOCKS_MAX: usize = 16;

/// A simulated process of a node. The world owns the process. The world passes requests with
/// [`Self::submit`], calls [`Self::run`], executes the actions, and sends the [`Self::replies`].
pub(crate) struct SimProcess {
    pub(crate) published: Arc<PublishedState>,
    pub(crate) frontends: Vec<Frontend>,
    pub(crate) replica: Replica,
    pub(crate) actions: ReplicaActions,
    pub(crate) stores: SimStores,
    /// Indexes of received snapshots to which the log will be reset. The world must *pin* their
    /// files: it tells the snapshot store not to delete them.
    pub(crate) snapshots_to_pin: Vec<u64>,
    /// The index and term of the log entries that were appended since the last check. A *check* is
    /// a call of `World::check_process`.
    pub(crate) appended: Vec<(u64, u64)>,
    /// New events that were not reported to the checkers yet.
    pub(crate) unreported_events: Vec<EventLogStep>,
    /// Log entries that were not reported to the checkers yet.
    log: VecDeque<LogEntry>,
    /// Whether log entries were replaced by those of another leader since the last check.
    pub(crate) truncated: bool,
    /// The last log index that was reported to the checkers.
    pub(crate) last_checked_index: u64,
    /// The membership at the last check.
    pub(crate) members: Membership,
    /// Whether the process was the leader at the last check.
    pub(crate) leads: bool,
    /// Whether requests were deferred at the last check.
    pub(crate) had_deferred: bool,
    /// The terms in which the process was the leader.
    pub(crate) terms_led: Vec<u64>,
    /// The number of compared digests at the last check.
    pub(crate) digests_compared: u64,
    /// The counts of follower reads at the last check.
    pub(crate) follower_read_counts: FollowerReadCounts,
    /// The unanswered frames: their correlation numbers, and their deadlines in milliseconds of the
    /// process clock.
    pub(crate) open_frames: BTreeMap<u64, u64>,
    /// The fetches among the unanswered frames.
    fetches: BTreeMap<u64, FetchItem>,
    /// The times of the next scheduled run, and of the next check of deadlines.
    pub(crate) run_at_us: Option<u64>,
    pub(crate) check_at_us: Option<u64>,
    pub(crate) started_us: u64,
    /// When the process was started, or resumed after its last pause.
    pub(crate) resumed_us: u64,
    /// When a clean stop was requested.
    pub(crate) stopping_since_us: Option<u64>,
    /// The number of Raft ticks since the start.
    pub(crate) ticks: u64,
    /// Whether the node was the only member when the process started. Then it needs no votes of
    /// other nodes, and may vote at once.
    pub(crate) was_alone: bool,
    /// Replica requests that are delayed until the next run.
    delayed: VecDeque<Box<ReplicaRequest>>,
    /// The number of replica requests that the frontends have sent.
    sent_requests: u64,
}

/// The configuration of a process, without the recovered data.
pub(crate) struct ProcessConfig {
    pub(crate) identity: PeerIdentity,
    pub(crate) seed: u64,
    pub(crate) stripes: usize,
    pub(crate) snapshot_every_bytes: u64,
    pub(crate) outage_rules: OutageRules,
    pub(crate) now_us: u64,
}

impl SimProcess {
    /// Creates the process from the recovered data.
    pub(crate) fn start(
        process_config: &ProcessConfig,
        recovered_stores: RecoveredStores,
    ) -> Result<Self, StartError> {
        let ProcessConfig { identity, seed, stripes, snapshot_every_bytes, outage_rules, now_us } =
            *process_config;
        let RecoveredStores { log, snapshots, events, recovered, log_first } = recovered_stores;
        let synced = (recovered.hard_state, log_first + recovered.entries.len() as u64 - 1);
        let stores = SimStores::new(log, synced, snapshots, events);
        let recent_events = RecentEvents::new(RECENT_BYTES_MAX, RECENT_BLOCKS_MAX);
        let published = PublishedState::with_recent_events(
            NodeId(identity.node),
            FILTER_KEYS,
            HashKey::new(seed.into()),
            recent_events,
        );
        let published = Arc::new(published.with_lookup_index(!seed.is_multiple_of(4)));
        let frontends = (0..stripes)
            .map(|thread| Frontend::new(thread as u16, Arc::clone(&published), LIMITS))
            .collect();
        let snapshot_index = recovered.snapshot.index;
        let log = recovered
            .entries
            .iter()
            .filter(|entry| entry.index > snapshot_index)
            .cloned()
            .collect();
        let config = ReplicaConfig { identity, seed, stripes, snapshot_every_bytes, outage_rules };
        let replica = Replica::new(config, recovered, Arc::clone(&published))?;
        let members = replica.membership().clone();
        let was_alone = members.is_only_member(identity.node);
        Ok(Self {
            published,
            frontends,
            replica,
            actions: ReplicaActions::default(),
            stores,
            snapshots_to_pin: Vec::new(),
            appended: Vec::new(),
            unreported_events: Vec::new(),
            log,
            truncated: false,
            last_checked_index: snapshot_index,
            members,
            leads: false,
            had_deferred: false,
            terms_led: Vec::new(),
            digests_compared: 0,
            follower_read_counts: FollowerReadCounts::default(),
            open_frames: BTreeMap::new(),
            fetches: BTreeMap::new(),
            run_at_us: None,
            check_at_us: None,
            started_us: now_us,
            resumed_us: now_us,
            stopping_since_us: None,
            ticks: 0,
            was_alone,
            delayed: VecDeque::new(),
            sent_requests: 0,
        })
    }

    /// Passes the frame of a client to its frontend.
    pub(crate) fn submit(&mut self, request: &FrameRequest, now: Moment) {
        let FrameRequest { client, correlation, budget_ms, fetch, .. } = *request;
        let (operation, body) = frames::encode_frame(request);
        let items = RequestItems::parse(operation, &body).expect("the frame is valid");
        let target =
            ReplyTarget { connection: client as u64, correlation, operation, arrived_us: 0 };
        let thread = client % self.frontends.len();
        let frontend = &mut self.frontends[thread];
        self.open_frames
            .insert(correlation, now.mono_ms + u64::from(frontend.budget_ms(budget_ms)));
        if let Some(item) = fetch {
            // A fetch may also need time to read files.
            self.open_frames
                .insert(correlation, now.mono_ms + u64::from(item.wait_ms() + BUDGET_MS_MAX));
            self.fetches.insert(correlation, item);
        } else if !frontend.has_capacity(items.len()) {
            return frontend.reject(target, items.len());
        }
        request.texts.check(operation.declaration().item_texts).expect("the texts are valid");
        frontend.submit_with_texts(target, (items, request.texts.clone().into()), budget_ms, now);
    }

    /// Returns whether the replica has no work in progress, in memory or on the disk, and no
    /// request is on its way to it. Such a request already has its tokens, even if its client has
    /// given up.
    pub(crate) fn has_nothing_in_flight(&self) -> bool {
        self.delayed.is_empty()
            && self.frontends.iter().all(Frontend::is_drained)
            && self.replica.is_idle()
    }

    /// Processes all inputs. The frontends and the replica run alternately, until none of them has
    /// work left.
    pub(crate) fn run(&mut self, now: Moment) {
        let mut has_changed = true;
        self.delayed.drain(..).for_each(|request| self.replica.submit(request));
        while has_changed {
            has_changed = false;
            for request in self.frontends.iter_mut().flat_map(Frontend::drain_outgoing) {
                // Some replica requests are delayed, so that the replica processes other inputs
                // first. This also happens if the frontends and the replica are real threads.
                self.sent_requests += 1;
                match self.sent_requests % DELAY_ONE_IN {
                    0 => self.delayed.push_back(request),
                    _ => self.replica.submit(request),
                }
            }
            self.replica.drive(now, &mut self.actions);
            self.record_log_steps();
            for request in std::mem::take(&mut self.actions.completed) {
                has_changed = true;
                let thread = usize::from(request.origin.thread);
                self.frontends[thread].complete(request);
            }
            self.unreported_events.append(&mut self.actions.event_log_steps);
            if has_changed || std::mem::take(&mut self.actions.applied_entries) > 0 {
                has_changed = true;
                self.frontends.iter_mut().for_each(|frontend| frontend.recheck(now));
            }
        }
    }

    /// Records the new log entries for the checkers, and queues the log steps for the disk.
    fn record_log_steps(&mut self) {
        for (_, step) in &self.actions.log_steps {
            if let Some((index, _)) = step.reset {
                self.log.retain(|entry| entry.index > index);
                self.snapshots_to_pin.push(index);
            }
            if let Some(first) = step.entries.first() {
                while let Some(last) = self.log.pop_back_if(|last| last.index >= first.index) {
                    self.truncated |= last.index == first.index && last.term != first.term;
                }
                self.appended.extend(step.entries.iter().map(|entry| (entry.index, entry.term)));
                self.log.extend(step.entries.iter().cloned());
            }
        }
        self.stores.waiting.extend(self.actions.log_steps.drain(..));
    }

    /// Returns the next applied entry that was not reported to the checkers. Returns `None` if
    /// there is none, or if a snapshot has replaced it.
    pub(crate) fn next_applied(&mut self) -> Option<LogEntry> {
        if self.last_checked_index >= self.replica.ledger().index() {
            return None;
        }
        while self.log.front().is_some_and(|first| first.index <= self.last_checked_index) {
            self.log.pop_front();
        }
        let entry = self.log.pop_front_if(|first| first.index == self.last_checked_index + 1)?;
        self.last_checked_index = entry.index;
        Some(entry)
    }

    /// Returns the replies that the frontends have completed.
    pub(super) fn replies(&mut self) -> Vec<frames::SentReplies> {
        let (open, fetches) = (&mut self.open_frames, &mut self.fetches);
        let replies = self
            .frontends
            .iter_mut()
            .flat_map(|frontend| frontend.drain_replies().collect::<Vec<_>>());
        replies
            .map(|FrameReply { target, items }| {
                open.remove(&target.correlation);
                let texts = frames::texts_of(&items);
                let replies = match fetches.remove(&target.correlation) {
                    Some(item) => vec![frames::record_delivery(item, items)],
                    None => frames::split_reply(target.operation, &items),
                };
                let (client, correlation) = (target.connection as usize, target.correlation);
                frames::SentReplies { client, correlation, replies, texts }
            })
            .collect()
    }

    /// Returns the index of the last membership change among the applied entries that were not
    /// reported to the checkers. Returns 0 if there is none.
    pub(crate) fn last_membership_change_index(&self) -> u64 {
        let applied = self.replica.ledger().index();
        let changes = self.log.iter().filter(|entry| entry.kind == EntryKind::Membership);
        changes
            .map(|entry| entry.index)
            .filter(|index| *index <= applied && *index > self.last_checked_index)
            .max()
            .unwrap_or(0)
    }

    /// Returns whether a client waits for an answer.
    pub(crate) fn has_open_frames(&self) -> bool {
        !self.open_frames.is_empty()
    }

    /// Returns whether a frontend has deferred requests.
    pub(crate) fn has_deferred(&self) -> bool {
        self.frontends.iter().any(Frontend::has_deferred)
    }

    /// Returns whether all open requests are fetches that wait for events.
    pub(crate) fn awaits_only_events(&self) -> bool {
        self.frontends.iter().all(Frontend::is_drained)
    }

    /// Returns the reads of event files that the frontends need, each with the index of its
    /// frontend.
    pub(crate) fn take_file_reads(&mut self) -> Vec<(usize, EventFileRead)> {
        let frontends = self.frontends.iter_mut().enumerate();
        frontends
            .flat_map(|(index, frontend)| {
                frontend.drain_file_reads().map(move |read| (index, read))
            })
            .collect()
    }

    /// Returns whether all frontends are idle. The replica may still have work.
    pub(crate) fn is_idle(&self) -> bool {
        self.frontends.iter().all(Frontend::is_idle)
    }
}
