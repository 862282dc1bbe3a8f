//! Counts the instructions of a hold outside drops, and of a held and a refused cart of a drop in a
//! shop's frame. It fails if they have grown by more than 10 %. The count does not depend on the
//! load of the machine, so `.ci/run` can check it.
//!
//! A request passes through its port, frontend, gate, Raft, ledger and events, and its reply is
//! encoded. The program runs itself under valgrind twice, with two numbers of requests. It
//! subtracts the two counts, so that the instructions for the start of the node cancel out.
//! Deliberately not here: sockets and disks.

use std::process::{Command, ExitCode};
use std::sync::Arc;

use sluice_adapter::ports::FrameProbe;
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
use sluice_protocol::cart::{CartItem, CartStamp, cart_order_id};
use sluice_protocol::drops::{
    CommitDropItem, DropCalendar, DropChange, DropPartItem, DropTerms, NEVER, OfferTerms, Packed,
};
use sluice_protocol::handshake::Hello;
use sluice_protocol::header::complete_frame;
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::request::{ProductTerms, PutProductItem, ReserveItem};
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::{
    Answer, ClusterId, FrameType, HEADER_LEN, NodeId, PROTOCOL_VERSION_MAX, ProductId, Status,
};
use sluice_testkit::raw_client::{TERMS, frame};
use sluice_testkit::shop_frame::ShopFrame;
use zerocopy::IntoBytes;

struct CountedJob {
    name: &'static str,
    /// Sends this many requests.
    run: fn(u64),
    /// Those of the shorter run. The longer run has twice as many.
    requests: u64,
    /// The expected instructions for each request.
    baseline: u64,
}

/// The baselines were measured on x86-64, with Rust 1.100 and the test profile. If a change needs
/// more, update them, and give the reason in its commit.
const JOBS: [CountedJob; 4] = [
    CountedJob {
        name: "a hold in frames of 1",
        run: |count| hold_carts(1, count),
        requests: HOLDS,
        baseline: 46_616,
    },
    CountedJob {
        name: "a hold in frames of 512",
        run: |count| hold_carts(512, count),
        requests: HOLDS,
        baseline: 12_656,
    },
    CountedJob {
        name: "a held cart in a shop's frame",
        run: |count| hold_purchases(1 << 20, count),
        requests: PURCHASES,
        baseline: 50_338,
    },
    CountedJob {
        name: "a refused cart in a shop's frame",
        run: |count| hold_purchases(1, count),
        requests: PURCHASES,
        baseline: 22_024,
    },
];

/// How much the instructions may grow, in percent.
const GROWTH_PERCENT_MAX: u64 = 10;

const HOLDS: u64 = 4096;
const PURCHASES: u64 = 1024;
const PURCHASES_PER_FRAME: u64 = 32;
const SKU: &str = "SNK-AIR-42";

const TURNS_MAX: usize = 8;

const NOW: Moment = Moment { mono_ms: 1, system_ms: 1_700_000_000_000 };

/// A single node with one connection. Its disk syncs at once.
struct MemoryNode {
    session: ServerSession,
    frontend: Frontend,
    replica: Replica,
    actions: ReplicaActions,
}

impl MemoryNode {
    fn start(hello: &[u8]) -> Self {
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
        node.receive(hello);
        node
    }

    /// Processes one frame of the native port, and encodes its reply.
    fn receive(&mut self, bytes: &[u8]) {
        self.submit(bytes);
        self.drive();
        for reply in self.frontend.drain_replies() {
            self.session.send_reply(reply.target.operation, reply.target.correlation, &reply.items);
        }
        self.session.mark_written(self.session.outgoing().len());
    }

    /// Decides the items of a shop's frame. Their refusals may need a second turn.
    fn decide(&mut self, items: RequestItems<'_>, texts: TextList) -> (Vec<Answer>, TextList) {
        let operation = items.operation();
        let target = ReplyTarget { connection: 1, correlation: 1, operation, arrived_us: 0 };
        self.frontend.submit_with_texts(target, (items, texts.into()), 0, NOW);
        for _ in 0..TURNS_MAX {
            self.frontend.recheck(NOW);
            self.drive();
            if let Some(reply) = self.frontend.drain_replies().next() {
                return (reply.items.to_rows(), reply.items.texts().clone());
            }
        }
        panic!("the node does not answer");
    }

    fn submit(&mut self, bytes: &[u8]) {
        self.session.read_buffer().extend_from_slice(bytes);
        let event = self.session.next_event().expect("the frame is valid");
        if let SessionEvent::Request { correlation, items, texts, .. } = event {
            let operation = items.operation();
            let target = ReplyTarget { connection: 1, correlation, operation, arrived_us: 0 };
            self.frontend.submit_with_texts(target, (items, texts), 0, NOW);
        }
    }

    fn drive(&mut self) {
        self.frontend.drain_outgoing().for_each(|request| self.replica.submit(request));
        self.replica.drive(NOW, &mut self.actions);
        while let Some((number, _)) = std::mem::take(&mut self.actions.log_steps).pop() {
            self.replica.persisted(number);
            self.replica.drive(NOW, &mut self.actions);
        }
        let completed = std::mem::take(&mut self.actions).completed;
        completed.into_iter().for_each(|request| self.frontend.complete(request));
    }
}

/// Holds this many carts of a product with a limit, each for another user.
fn hold_carts(frame_len: u64, holds: u64) {
    let mut hello = Vec::new();
    Hello { version_min: 1, version_max: PROTOCOL_VERSION_MAX, name: "shop", credentials: &[] }
        .encode(&mut hello);
    let mut node = MemoryNode::start(&frame(FrameType::Hello, 0, 0, &hello));
    let terms = ProductTerms { per_user_limit: 1, ..TERMS };
    let product = PutProductItem::new(ProductId(1), Some(1 << 30), terms);
    node.receive(&newest_frame(Operation::PutProduct, 1, product.as_bytes()));
    // Both runs encode the same frames, so that the instructions for the encoding cancel out.
    let users: Vec<_> = (1..=2 * HOLDS).collect();
    let frames: Vec<_> = users.chunks(frame_len as usize).map(hold_frame).collect();
    frames[..(holds / frame_len) as usize].iter().for_each(|frame| node.receive(frame));
    assert_eq!(node.replica.totals().held, holds, "each cart has got its unit");
}

/// The name of each cart is its only text.
fn hold_frame(users: &[u64]) -> Vec<u8> {
    let mut items = Vec::new();
    let mut texts = Vec::new();
    for &user in users {
        let order = cart_order_id(&user.to_string(), 1);
        let line = ReserveItem::new(order.id(), ProductId(1), user.into(), 1);
        items.extend_from_slice(CartItem::new(line, 1, CartStamp::None, 0).as_bytes());
        let id = order.text().unwrap_or_default().as_bytes();
        TextFields { id, ..TextFields::NONE }.encode(&mut texts);
    }
    newest_frame(Operation::HoldPurchase, users.len() as u16, &[items, texts].concat())
}

/// Sends this many purchases as `Shop` does, to a drop with this quota and a limit.
fn hold_purchases(quota: u64, purchases: u64) {
    let mut node = start_with_drop(quota);
    let frames: Vec<_> = (0..2 * PURCHASES / PURCHASES_PER_FRAME).map(purchase_frame).collect();
    let mut port = FrameProbe::default();
    let mut response = Vec::new();
    for frame in &frames[..(purchases / PURCHASES_PER_FRAME) as usize] {
        let answer = port.answer(&frame.bytes, |items, texts| node.decide(items, texts));
        response = answer.expect("the frame is valid");
    }
    let last = &frames[0].read_answers(&response)[0];
    assert!(last["status"] == "reserved" || last["code"] == "insufficient", "{last}");
    assert_eq!(node.replica.totals().held, purchases.min(quota));
}

fn start_with_drop(quota: u64) -> MemoryNode {
    let mut hello = Vec::new();
    Hello { version_min: 1, version_max: PROTOCOL_VERSION_MAX, name: "shop", credentials: &[] }
        .encode(&mut hello);
    let mut node = MemoryNode::start(&frame(FrameType::Hello, 0, 0, &hello));
    let mut product = PutProductItem::new(ProductId(0), Some(1 << 30), TERMS).as_bytes().to_vec();
    TextFields { product: SKU.as_bytes(), ..TextFields::NONE }.encode(&mut product);
    node.receive(&newest_frame(Operation::PutProduct, 1, &product));
    let terms = DropTerms { limit: 2, ..DropTerms::new(DropCalendar::once(0, NEVER)) };
    let offers = vec![(SKU.into(), Some(OfferTerms::new(quota)))];
    let change = DropChange { offers, ..terms.into() }.to_packed();
    let parts = DropPartItem::split(1, &change);
    node.receive(&newest_frame(Operation::StageDrop, parts.len() as u16, parts.as_bytes()));
    let name = SaleName::new("air").expect("the name is valid");
    let commit = CommitDropItem::new(name, 0, 1, change.len(), KeySecret([1; 32]));
    let items = RequestItems::parse(Operation::CommitDrop, commit.as_bytes());
    let (answers, _) = node.decide(items.expect("this is one item"), TextList::new());
    assert_eq!(answers[0].status(), Some(Status::Done));
    node
}

fn purchase_frame(number: u64) -> ShopFrame {
    let mut frame = ShopFrame::default();
    for buyer in number * PURCHASES_PER_FRAME..(number + 1) * PURCHASES_PER_FRAME {
        let email = format!("buyer-{buyer}@example.com");
        frame.hold(&format!("2026-{buyer}"), &email, &[(SKU, 1)], &[]);
    }
    frame
}

fn newest_frame(operation: Operation, count: u16, body: &[u8]) -> Vec<u8> {
    let mut frame = [&[0; HEADER_LEN], body].concat();
    complete_frame(&mut frame, FrameType::Request(operation), PROTOCOL_VERSION_MAX, count, 0, 1);
    frame
}

/// Runs one of the [`JOBS`] under valgrind, and returns the number of instructions.
fn count_instructions(job: usize, requests: u64) -> u64 {
    let output = Command::new("valgrind")
        .args(["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null"])
        .arg(std::env::current_exe().expect("the program has a path"))
        .args(["run", &job.to_string(), &requests.to_string()])
        .output()
        .expect("valgrind is needed: apt-get install valgrind");
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{text}");
    let count = text.split("refs:").nth(1).and_then(|rest| rest.split_whitespace().next());
    count.and_then(|count| count.replace(',', "").parse().ok()).expect("valgrind prints a count")
}

/// With several units for each crate, the compiler inlines less.
fn is_build_of_baseline() -> bool {
    cfg!(target_arch = "x86_64") && option_env!("CARGO_PROFILE_DEV_CODEGEN_UNITS") == Some("1")
}

fn main() -> ExitCode {
    if let [_, command, job, requests] = &std::env::args().collect::<Vec<_>>()[..]
        && command == "run"
    {
        let number = |text: &str| text.parse::<u64>().expect("the argument is a number");
        (JOBS[number(job) as usize].run)(number(requests));
        return ExitCode::SUCCESS;
    }
    let mut exit_code = ExitCode::SUCCESS;
    for (job, CountedJob { name, requests, baseline, .. }) in JOBS.into_iter().enumerate() {
        let [short, long] = [1, 2].map(|factor| count_instructions(job, factor * requests));
        let count = (long - short) / requests;
        println!("{name}: {count} instructions; baseline {baseline}");
        if !is_build_of_baseline() {
            println!("NOT CHECKED: the baseline is for `.ci/run only instructions` on x86-64");
        } else if count * 100 > baseline * (100 + GROWTH_PERCENT_MAX) {
            println!("FAILED: this is more than {GROWTH_PERCENT_MAX} % above the baseline");
            exit_code = ExitCode::FAILURE;
        }
    }
    exit_code
}
