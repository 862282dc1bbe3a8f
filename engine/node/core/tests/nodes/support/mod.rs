//! A whole node without threads, sockets or files. It has a frontend, a replica, and a disk that
//! syncs only when the test says so.

pub(crate) mod carts;
pub(crate) mod cluster;
pub(crate) mod drops;

mod requests;

use std::sync::Arc;

use bytes::Bytes;
use sluice_core::frontend::{FrameReply, Frontend, FrontendLimits, ReplyTarget};
use sluice_core::gate::Gate;
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::ledger::{Image, Ledger};
use sluice_core::published::PublishedState;
use sluice_core::replica::disk::{HardState, LogEntry, LogStep, Membership, SnapshotMeta};
use sluice_core::replica::membership::MembershipChangeError;
use sluice_core::replica::peer::{Envelope, PeerIdentity, SnapshotChunk, SnapshotFileId};
use sluice_core::replica::{
    Divergence, OutageRules, ReadIndexProgress, RecoveredState, Replica, ReplicaActions,
    ReplicaConfig, SnapshotChunkRead, StopReason,
};
use sluice_core::request::ReplyItems;
use sluice_core::session::RequestItems;
use sluice_core::stream::RecentEvents;
use sluice_core::time::Moment;
use sluice_protocol::ids::ClusterId;
use sluice_protocol::request::ProductTerms;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, NodeId, ProductId, Status};

pub(crate) const START_MS: u64 = 1_700_000_000_000;

/// The data that survives a crash.
#[derive(Clone, Debug, Default)]
pub(crate) struct TestDisk {
    pub(crate) hard_state: HardState,
    pub(crate) entries: Vec<LogEntry>,
    pub(crate) snapshot: Option<(SnapshotMeta, Vec<Vec<u8>>)>,
    /// A snapshot received from a peer. It replaces `snapshot` when the log is reset.
    pub(crate) received_snapshot: Option<(SnapshotMeta, Vec<Vec<u8>>)>,
    /// The index to which the log was last reset, or 0.
    pub(crate) log_reset_index: u64,
    pub(crate) boots: u64,
}

impl TestDisk {
    fn write(&mut self, step: &LogStep) {
        if let Some(hard_state) = step.hard_state {
            self.hard_state = hard_state;
        }
        if let Some((index, _)) = step.reset {
            self.entries.clear();
            self.log_reset_index = index;
            self.snapshot = self.received_snapshot.take();
        }
        if let Some(first) = step.entries.first() {
            self.entries.retain(|entry| entry.index < first.index);
            self.entries.extend(step.entries.iter().cloned());
        }
        self.entries.retain(|entry| entry.index > step.compact_to);
    }
}

pub(crate) struct TestNode {
    pub(crate) published: Arc<PublishedState>,
    pub(crate) identity: PeerIdentity,
    pub(crate) replica: Replica,
    pub(crate) frontend: Frontend,
    pub(crate) disk: TestDisk,
    /// Log steps that the replica has returned and the disk has not synced.
    pub(crate) pending_log_steps: Vec<(u64, LogStep)>,
    pub(crate) replies: Vec<FrameReply>,
    pub(crate) now: Moment,
    /// For each proposed entry: the number of its commands, and its size in bytes.
    pub(crate) proposed_sizes: Vec<(usize, usize)>,
    /// Whether saving a snapshot fails, and how many snapshots the replica has requested.
    pub(crate) snapshots_fail: bool,
    /// The messages that could leave before entries were applied.
    pub(crate) early_messages: usize,
    pub(crate) snapshot_count: usize,
    /// Messages for peers, and the results of membership changes.
    pub(crate) messages: Vec<Envelope>,
    pub(crate) change_results: Vec<(u64, Result<u64, MembershipChangeError>)>,
    /// Digests as computed, before `digest_xor` is applied.
    ///
    /// `digest_xor` is a mask that corrupts the digests reported to the replica. If
    /// `digests_are_slow` is set, a digest stays pending until `finish_digest` is called.
    /// `divergences` collects the mismatches that the replica has reported.
    pub(crate) digests: Vec<(u64, u64)>,
    pub(crate) digest_xor: u64,
    pub(crate) digests_are_slow: bool,
    pending_digest: Option<(u64, Image)>,
    pub(crate) divergences: Vec<Divergence>,
    /// Reports about ReadIndexes, without the empty ones.
    pub(crate) read_indexes: Vec<ReadIndexProgress>,
    pub(crate) stop_reason: Option<StopReason>,
    /// An incoming snapshot file. If `loads_slowly` is set, its last chunk is stored in
    /// `pending_last_chunk` until `finish_loading` is called.
    incoming_file: Option<(SnapshotFileId, Vec<u8>)>,
    pub(crate) loads_slowly: bool,
    pending_last_chunk: Option<SnapshotChunk>,
    correlation: u64,
}

pub(crate) const LIMITS: FrontendLimits = FrontendLimits {
    requests_in_flight_max: 64,
    items_in_flight_max: 50_000,
    deferred_max: 1000,
    budget_default_ms: 1000,
    budget_max_ms: 10_000,
};

/// The defaults of the server.
pub(crate) const OUTAGE_RULES: OutageRules =
    OutageRules { grace_ms: 60_000, sync_wait_ms: 30_000, jump_ms_max: 7 * 24 * 3_600_000 };

impl TestNode {
    /// Starts a node on an empty disk and waits until its gate is open.
    pub(crate) fn new() -> Self {
        let mut node = Self::recover(TestDisk::default(), START_MS);
        node.run_until_idle();
        assert!(node.gate().is_some(), "a single voter must open its gate without help");
        node
    }

    /// Starts a node on the disk of an earlier process. Nothing has been synced yet.
    pub(crate) fn recover(disk: TestDisk, system_ms: u64) -> Self {
        Self::recover_with(disk, system_ms, u64::MAX)
    }

    /// Like `recover`, but the node takes a snapshot each time its log has grown by
    /// `snapshot_every_bytes`.
    pub(crate) fn recover_with(disk: TestDisk, system_ms: u64, snapshot_every_bytes: u64) -> Self {
        let members = Membership { voters: vec![1], ..Membership::default() };
        Self::member(1, 1, disk, members, Moment { mono_ms: 1, system_ms }, snapshot_every_bytes)
    }

    /// Starts a member of a cluster on the disk of its earlier process. `members` is the membership
    /// when the cluster was created.
    pub(crate) fn member(
        node: u64,
        incarnation: u64,
        mut disk: TestDisk,
        members: Membership,
        now: Moment,
        snapshot_every_bytes: u64,
    ) -> Self {
        crate::mutants::enable_from_env();
        disk.boots += 1;
        let published = Arc::new(new_published_state(node, disk.boots));
        let (snapshot, ledger) = match &disk.snapshot {
            Some((meta, sections)) => (meta.clone(), load(sections)),
            None => (
                SnapshotMeta { index: 0, term: 0, membership: members },
                Ledger::new(LedgerSettings::default(), HashKey::new(3)),
            ),
        };
        let older_snapshot = disk.entries.first().map_or(snapshot.index, |first| first.index - 1);
        let recovered = RecoveredState {
            snapshot,
            older_snapshot,
            ledger,
            hard_state: disk.hard_state,
            entries: disk.entries.clone(),
            log_reset_index: disk.log_reset_index,
        };
        let nonce = node << 32 | incarnation << 16 | disk.boots;
        let identity =
            PeerIdentity { cluster: ClusterId(5), node, incarnation, boot: disk.boots, nonce };
        let config = ReplicaConfig {
            identity,
            seed: 1,
            stripes: 2,
            snapshot_every_bytes,
            outage_rules: OUTAGE_RULES,
        };
        let replica = Replica::new(config, recovered, Arc::clone(&published))
            .expect("snapshot and log fit together");
        let frontend = Frontend::new(0, Arc::clone(&published), LIMITS);
        Self {
            published,
            identity,
            replica,
            frontend,
            disk,
            pending_log_steps: Vec::new(),
            replies: Vec::new(),
            now,
            proposed_sizes: Vec::new(),
            snapshots_fail: false,
            early_messages: 0,
            snapshot_count: 0,
            messages: Vec::new(),
            change_results: Vec::new(),
            digests: Vec::new(),
            digest_xor: 0,
            digests_are_slow: false,
            pending_digest: None,
            divergences: Vec::new(),
            read_indexes: Vec::new(),
            stop_reason: None,
            incoming_file: None,
            loads_slowly: false,
            pending_last_chunk: None,
            correlation: 0,
        }
    }

    /// Crashes the node and starts it again. Writes that were not synced are lost.
    pub(crate) fn crash(self) -> Self {
        let mut node = Self::recover(self.disk, self.now.system_ms);
        node.run_until_idle();
        node
    }

    /// Runs the node until it can only continue after a sync.
    pub(crate) fn drive(&mut self) {
        loop {
            for request in self.frontend.drain_outgoing() {
                self.replica.submit(request);
            }
            let mut actions = ReplicaActions::default();
            self.replica.drive_with(self.now, &mut actions, &mut |_, actions| {
                self.early_messages += actions.messages.len();
            });
            self.pending_log_steps.append(&mut actions.log_steps);
            self.proposed_sizes.append(&mut actions.proposed_sizes);
            let made_progress = actions.applied_entries > 0 || !actions.completed.is_empty();
            for request in actions.completed {
                self.frontend.complete(request);
            }
            self.frontend.recheck(self.now);
            self.replies.extend(self.frontend.drain_replies());
            self.snapshot_count += usize::from(actions.snapshot.is_some());
            if self.snapshots_fail && actions.snapshot.is_some() {
                self.replica.snapshot_failed();
            } else if let Some((meta, image)) = actions.snapshot {
                self.disk.snapshot = Some((meta, image.sections().collect()));
                self.replica.snapshot_saved();
            }
            self.messages.append(&mut actions.messages);
            self.change_results.append(&mut actions.change_results);
            self.divergences.extend(actions.divergence);
            let has_digest = actions.digest_image.is_some();
            if has_digest {
                self.pending_digest = actions.digest_image;
            }
            if has_digest && !self.digests_are_slow {
                self.finish_digest();
            }
            self.read_indexes.extend(
                Some(actions.read_indexes)
                    .filter(|progress| *progress != ReadIndexProgress::default()),
            );
            self.stop_reason = actions.stop_reason;
            let has_chunks = !actions.chunk_reads.is_empty() || !actions.chunk_writes.is_empty();
            actions.chunk_reads.into_iter().for_each(|request| self.read_chunk(request));
            actions.chunk_writes.into_iter().for_each(|chunk| self.write_chunk(chunk));
            if !made_progress && !has_chunks && !has_digest {
                return;
            }
        }
    }

    /// Completes the pending digest.
    pub(crate) fn finish_digest(&mut self) {
        self.digests_are_slow = false;
        let (index, image) = self.pending_digest.take().expect("a digest is pending");
        let digest = image.digest();
        self.digests.push((index, digest));
        self.replica.complete_digest(index, digest ^ self.digest_xor);
    }

    fn read_chunk(&mut self, request: SnapshotChunkRead) {
        let found = self.disk.snapshot.as_ref().filter(|(meta, _)| meta.index == request.index);
        let read = found.map(|(meta, sections)| {
            let file = to_file(sections);
            let file_id = SnapshotFileId {
                index: meta.index,
                term: meta.term,
                len: file.len() as u64,
                digest: crc32fast::hash(&file),
            };
            let from = request.offset as usize;
            // Chunks are small, so that a snapshot consists of several.
            let to = file.len().min(from + 512);
            (file_id, meta.clone(), Bytes::copy_from_slice(&file[from..to]))
        });
        self.replica.complete_chunk_read(request, read);
    }

    fn write_chunk(&mut self, chunk: SnapshotChunk) {
        let file_id = chunk.file;
        if self.incoming_file.as_ref().is_none_or(|(known, _)| *known != file_id) {
            self.incoming_file = Some((file_id, Vec::new()));
        }
        let (_, bytes) = self.incoming_file.as_mut().expect("the incoming file exists");
        if bytes.len() as u64 == chunk.offset {
            bytes.extend_from_slice(&chunk.bytes);
        }
        let received_len = bytes.len() as u64;
        if received_len < file_id.len {
            return self.replica.complete_chunk_write(file_id, received_len);
        }
        if self.loads_slowly {
            self.pending_last_chunk = Some(chunk);
            return;
        }
        if crc32fast::hash(bytes) != file_id.digest {
            self.incoming_file = None;
            return self.replica.complete_chunk_write(file_id, 0);
        }
        let sections = from_file(bytes);
        let ledger = load(&sections);
        self.disk.received_snapshot = Some((chunk.meta.clone(), sections));
        self.replica.complete_incoming(file_id, chunk.meta, ledger);
    }

    /// Completes loading the received snapshot.
    pub(crate) fn finish_loading(&mut self) {
        self.loads_slowly = false;
        let last = self.pending_last_chunk.take().expect("a last chunk is pending");
        self.write_chunk(last);
    }

    /// Syncs all pending log steps. Returns whether there were any.
    pub(crate) fn sync(&mut self) -> bool {
        let log_steps = std::mem::take(&mut self.pending_log_steps);
        for (_, step) in &log_steps {
            self.disk.write(step);
        }
        let last = log_steps.last().map(|(number, _)| *number);
        if let Some(number) = last {
            self.replica.persisted(number);
        }
        last.is_some()
    }

    /// Writes the first `steps` pending log steps to the disk, without a report to the replica. The
    /// replica learns of them at a later sync, or never if the node crashes first.
    pub(crate) fn sync_without_report(&mut self, steps: usize) {
        for (_, step) in self.pending_log_steps.iter().take(steps) {
            self.disk.write(step);
        }
    }

    /// Syncs only the first `steps` pending log steps.
    pub(crate) fn sync_some(&mut self, steps: usize) {
        let rest = self.pending_log_steps.split_off(steps.min(self.pending_log_steps.len()));
        self.sync();
        self.pending_log_steps = rest;
    }

    /// Runs and syncs the node until no work is left.
    pub(crate) fn run_until_idle(&mut self) {
        for _ in 0..100_000 {
            self.drive();
            if !self.sync() {
                return;
            }
        }
        panic!("the node does not stop writing its log, although no time passes");
    }

    /// Runs a node that has just started, on a machine whose clock is synchronised.
    pub(crate) fn run_with_synchronised_clock(&mut self) {
        self.run_until_idle();
        self.replica.clock_synchronised();
        self.run_until_idle();
    }

    /// Lets time pass while the node runs, so that there is no outage.
    pub(crate) fn run_for_ms(&mut self, ms: u64) {
        for passed_ms in (0..ms).step_by(1000) {
            self.pass_ms((ms - passed_ms).min(1000));
            self.run_until_idle();
        }
    }

    /// Moves both clocks forward without running the node.
    pub(crate) fn pass_ms(&mut self, ms: u64) {
        self.now.mono_ms += ms;
        self.now.system_ms += ms;
    }

    pub(crate) fn gate(&self) -> Option<Arc<Gate>> {
        self.published.gate()
    }

    /// Sends a frame to the frontend. The replica does not run yet.
    pub(crate) fn send(&mut self, items: RequestItems<'_>) -> u64 {
        self.send_named(items, &[])
    }

    pub(crate) fn send_named(&mut self, items: RequestItems<'_>, texts: &[TextFields<'_>]) -> u64 {
        let texts = texts.iter().copied().collect::<TextList>().into();
        self.correlation += 1;
        let (correlation, operation) = (self.correlation, items.operation());
        let target = ReplyTarget { connection: 1, correlation, operation, arrived_us: 0 };
        self.frontend.submit_with_texts(target, (items, texts), 0, self.now);
        self.replies.extend(self.frontend.drain_replies());
        self.correlation
    }

    /// Takes the reply to a frame, if it has arrived.
    pub(crate) fn reply(&mut self, correlation: u64) -> Option<ReplyItems> {
        let at = self.replies.iter().position(|reply| reply.target.correlation == correlation)?;
        Some(self.replies.remove(at).items)
    }

    /// Takes a reply whose rows are plain answers.
    #[track_caller]
    pub(crate) fn answers(&mut self, correlation: u64) -> Vec<Answer> {
        self.reply(correlation).expect("the frame is answered").to_rows()
    }

    /// The number of commands that were proposed since the last call.
    pub(crate) fn take_proposed_commands(&mut self) -> usize {
        self.proposed_sizes.drain(..).map(|(commands, _)| commands).sum()
    }

    /// The free tokens that the gate has for a product.
    pub(crate) fn tokens(&self, product: u64) -> u64 {
        self.gate()
            .expect("the gate is open")
            .product_gate(ProductId(product))
            .expect("the product exists")
            .tokens
            .available()
    }

    pub(crate) fn free(&self, product: u64) -> u64 {
        self.replica.ledger().product(ProductId(product)).expect("the product exists").free
    }

    /// The index of the last log entry.
    pub(crate) fn last_index(&self) -> u64 {
        self.replica.status().last_index
    }
}

/// The status of an answer. Panics if this version of the protocol does not know it.
pub(crate) fn status(answer: Answer) -> Status {
    answer.status().expect("this version knows the status")
}

pub(crate) const TERMS: ProductTerms = ProductTerms {
    opens_ms: 0,
    closes_ms: 0,
    per_user_limit: 0,
    hold_ms: 60_000,
    unlimited: false,
};

fn load(sections: &[Vec<u8>]) -> Ledger {
    Ledger::from_sections(sections.iter().map(Vec::as_slice), 0, HashKey::new(99))
        .expect("the image is complete")
}

/// Joins the sections of a snapshot into one file, each with its length in front.
pub(crate) fn to_file(sections: &[Vec<u8>]) -> Vec<u8> {
    sections
        .iter()
        .flat_map(|part| [&(part.len() as u32).to_le_bytes()[..], part].concat())
        .collect()
}

fn from_file(mut file: &[u8]) -> Vec<Vec<u8>> {
    let mut sections = Vec::new();
    while let Some((len, rest)) = file.split_first_chunk::<4>() {
        let (section, rest) = rest.split_at(u32::from_le_bytes(*len) as usize);
        sections.push(section.to_vec());
        file = rest;
    }
    sections
}

/// Creates the published state with a short ring of event blocks. Some tests start thousands of
/// nodes, and would spend most of their time dropping the long ring of a server.
fn new_published_state(node: u64, boot: u64) -> PublishedState {
    let recent_events = RecentEvents::new(64 << 20, 1024);
    let hash_key = HashKey::new((node << 32 | boot).into());
    PublishedState::with_recent_events(NodeId(node), 1, hash_key, recent_events)
}
