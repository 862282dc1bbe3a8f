//! Counts the instructions of a reservation, and fails if they have grown by more than 10 %. The
//! count does not depend on the load of the machine, so `.ci/run` can check it.
//!
//! A request passes through session, frontend, gate, Raft, ledger and events, and its reply is
//! encoded. The program runs itself under valgrind twice, with two numbers of requests. It
//! subtracts the two counts, so that the instructions for the start of the node cancel out.
//! Deliberately not here: sockets and disks.

use std::process::{Command, ExitCode};
use std::sync::Arc;

use sluice_core::frontend::{Frontend, FrontendLimits, ReplyTarget};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::published::PublishedState;
use sluice_core::replica::disk::{HardState, Membership, SnapshotMeta};
use sluice_core::replica::peer::PeerIdentity;
use sluice_core::replica::{OutageRules, RecoveredState, Replica, ReplicaActions, ReplicaConfig};
use sluice_core::session::{ServerInfo, ServerSession, SessionEvent};
use sluice_core::time::Moment;
use sluice_protocol::request::{ProductTerms, PutProductItem};
use sluice_protocol::{ClusterId, FrameKind, NodeId, ProductId};
use sluice_testkit::raw_client::{TERMS, frame, hello, reserve_frame, reserve_item};
use zerocopy::IntoBytes;

/// Pairs of a number of requests in a frame and the expected instructions for each reservation.
/// They were measured on x86-64, with Rust 1.95 and the test profile. If a change needs more,
/// update these numbers, and give the reason in its commit.
const BASELINES: [(u64, u64); 2] = [(1, 31_998), (1024, 4_526)];

/// How much the instructions may grow, in percent.
const GROWTH_PERCENT_MAX: u64 = 10;

/// The number of reservations of the shorter run. The longer run has twice as many.
const RESERVATIONS: u64 = 4096;

const NOW: Moment = Moment { mono_ms: 1, system_ms: 1_700_000_000_000 };

/// A single node with one connection. Its disk syncs at once.
struct MemoryNode {
    session: ServerSession,
    frontend: Frontend,
    replica: Replica,
    actions: ReplicaActions,
}

impl MemoryNode {
    fn start() -> Self {
        let (cluster, node, key) = (ClusterId(1), NodeId(1), HashKey::new(1));
        let published = Arc::new(PublishedState::new(node, 100_000, key));
        let membership = Membership { voters: vec![1], ..Membership::default() };
        let recovered = RecoveredState {
            snapshot: SnapshotMeta { index: 0, term: 0, membership },
            older_snapshot: 0,
            ledger: Ledger::with_capacity(LedgerSettings::default(), key, 100_000),
            hard_state: HardState::default(),
            entries: Vec::new(),
            log_reset_index: 0,
        };
        let config = ReplicaConfig {
            identity: PeerIdentity { cluster, node: 1, incarnation: 1, boot: 1, nonce: 1 },
            seed: 1,
            stripes: 1,
            snapshot_every_bytes: u64::MAX,
            outage_rules: OutageRules { grace_ms: 0, sync_wait_ms: 0, jump_ms_max: u64::MAX },
        };
        let limits = FrontendLimits {
            requests_in_flight_max: 16,
            items_in_flight_max: 4096,
            deferred_max: 4096,
            budget_default_ms: 1000,
            budget_max_ms: 1000,
        };
        let mut node = Self {
            session: ServerSession::new(ServerInfo { cluster, node, frames_in_flight_max: 16 }),
            frontend: Frontend::new(0, Arc::clone(&published), limits),
            replica: Replica::new(config, recovered, published).expect("the log is empty"),
            actions: ReplicaActions::default(),
        };
        node.receive(&hello());
        node
    }

    /// Processes one frame, and encodes its reply.
    fn receive(&mut self, bytes: &[u8]) {
        self.session.read_buffer().extend_from_slice(bytes);
        let event = self.session.next_event().expect("the frame is valid");
        if let SessionEvent::Request { correlation, items, .. } = event {
            let operation = items.operation();
            let target = ReplyTarget { connection: 1, correlation, operation, arrived_us: 0 };
            self.frontend.submit(target, items, 0, NOW);
        }
        self.frontend.drain_outgoing().for_each(|request| self.replica.submit(request));
        self.replica.drive(NOW, &mut self.actions);
        while let Some((number, _)) = std::mem::take(&mut self.actions.log_steps).pop() {
            self.replica.persisted(number);
            self.replica.drive(NOW, &mut self.actions);
        }
        let completed = std::mem::take(&mut self.actions).completed;
        completed.into_iter().for_each(|request| self.frontend.complete(request));
        for reply in self.frontend.drain_replies() {
            self.session.send_reply(reply.target.operation, reply.target.correlation, &reply.items);
        }
        self.session.mark_written(self.session.outgoing().len());
    }
}

/// Makes this many reservations, each for another user.
fn sell(frame_len: u64, reservations: u64) {
    let mut node = MemoryNode::start();
    let terms = ProductTerms { per_user_limit: 1, ..TERMS };
    let product = PutProductItem::new(ProductId(1), Some(1 << 30), terms);
    node.receive(&frame(FrameKind::PutProduct, 1, 1, product.as_bytes()));
    // Both runs encode the same frames, so that the instructions for the encoding cancel out.
    let items: Vec<_> =
        (1..=2 * RESERVATIONS).map(|number| reserve_item(number.into(), 1, number, 1)).collect();
    let frames: Vec<_> =
        items.chunks(frame_len as usize).map(|items| reserve_frame(1, items)).collect();
    frames[..(reservations / frame_len) as usize].iter().for_each(|frame| node.receive(frame));
    assert_eq!(node.replica.totals().held, reservations, "each request has got its unit");
}

/// Runs [`sell`] under valgrind, and returns the number of instructions.
fn count_instructions(frame_len: u64, reservations: u64) -> u64 {
    let output = Command::new("valgrind")
        .args(["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null"])
        .arg(std::env::current_exe().expect("the program has a path"))
        .args(["sell", &frame_len.to_string(), &reservations.to_string()])
        .output()
        .expect("valgrind is needed: apt-get install valgrind");
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{text}");
    let count = text.split("refs:").nth(1).and_then(|rest| rest.split_whitespace().next());
    count.and_then(|count| count.replace(',', "").parse().ok()).expect("valgrind prints a count")
}

fn main() -> ExitCode {
    if let [_, command, frame_len, reservations] = &std::env::args().collect::<Vec<_>>()[..]
        && command == "sell"
    {
        let number = |text: &str| text.parse().expect("the argument is a number");
        sell(number(frame_len), number(reservations));
        return ExitCode::SUCCESS;
    }
    let mut exit_code = ExitCode::SUCCESS;
    for (frame_len, baseline) in BASELINES {
        let [short, long] =
            [1, 2].map(|factor| count_instructions(frame_len, factor * RESERVATIONS));
        let count = (long - short) / RESERVATIONS;
        println!("frames of {frame_len}: {count} instructions a reservation; baseline {baseline}");
        if !cfg!(all(target_arch = "x86_64", debug_assertions)) {
            println!("NOT CHECKED: the baseline is for x86-64 and `cargo test`");
        } else if count * 100 > baseline * (100 + GROWTH_PERCENT_MAX) {
            println!("FAILED: this is more than {GROWTH_PERCENT_MAX} % above the baseline");
            exit_code = ExitCode::FAILURE;
        }
    }
    exit_code
}
