//! Sends arbitrary well-formed messages in any order to a replica in any state. The replica must
//! not panic, and must not write data that it cannot read again.

use bytes::Bytes;
use proptest::prelude::*;
use proptest::sample::select;
use protobuf::Message as _;
use raft::prelude::{
    ConfChangeSingle, ConfChangeType, ConfChangeV2, Entry, EntryType, Message, MessageType,
};
use sluice_core::formats::Formats;
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::command::{
    CartCommand, CartTerms, CommandBatch, EntryPayload, PutProductCommand, ReserveCommand,
    TicketVerdict,
};
use sluice_core::ledger::effect::DiscardEffects;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::ENTRY_BYTES_MAX;
use sluice_core::replica::disk::{COUNT_MAX, Membership, SnapshotMeta};
use sluice_core::replica::peer::{
    ClockReport, Envelope, PeerHello, PeerIdentity, PeerMessage, PeerRefusal, SnapshotChunk,
    SnapshotFileId,
};
use sluice_core::time::Moment;
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::ids::ClusterId;
use sluice_protocol::text::TextFields;

use crate::support::{START_MS, TestDisk, TestNode, to_file};

/// Log stores reject larger terms and indexes as damaged.
const STORED_MAX: u64 = u64::MAX / 2;

/// A number in a message. It is either absolute, or an offset from the receiver's current term,
/// last index or commit index.
#[derive(Clone, Copy, Debug)]
enum Number {
    Plain(u64),
    Term(i64),
    Last(i64),
    Commit(i64),
}

/// The data of a log entry.
#[derive(Clone, Copy, Debug)]
enum Data {
    Nothing,
    /// A time entry with this time.
    Time(u64),
    /// Creates this product, and holds this quantity.
    Sale(u64, u32),
    /// A membership change for this node: 0 adds a voter, 1 removes it, 2 adds a learner.
    Change(u64, u8),
    /// A membership change that adds the first node and removes the second one.
    Joint(u64, u64),
    Garbage,
}

#[derive(Clone, Debug)]
enum Step {
    /// A `PeerHello`: the node id, its term and its last index.
    Hello(u64, Number, Number),
    /// A Raft message: its type, its sender, six numbers and its entries.
    Raft(MessageType, u64, [Number; 6], Vec<Data>),
    /// All chunks of a snapshot, followed by Raft's snapshot message. The fields are the sender,
    /// the index, the term and a choice of the membership.
    Snapshot(u64, Number, Number, u8),
    /// A message that is not Raft's: its kind, its sender and two numbers.
    Other(u8, u64, [Number; 2]),
    Tick(u32),
    Sync,
    Restart,
}

fn number() -> impl Strategy<Value = Number> {
    prop_oneof![
        3 => select(vec![0, 1, 2, 3, 1 << 24, COUNT_MAX, COUNT_MAX + 1, u64::MAX]).prop_map(Number::Plain),
        5 => (-1..3_i64).prop_map(Number::Term),
        5 => (-3..4_i64).prop_map(Number::Last),
        3 => (-2..3_i64).prop_map(Number::Commit),
    ]
}

fn data() -> impl Strategy<Value = Data> {
    let node = || select(vec![0, 1, 2, 3, 4, 40, COUNT_MAX, u64::MAX]);
    prop_oneof![
        4 => Just(Data::Nothing),
        2 => select(vec![0, START_MS, u64::MAX]).prop_map(Data::Time),
        3 => (1..4_u64, 0..5_u32).prop_map(|(product, quantity)| Data::Sale(product, quantity)),
        3 => (node(), 0..3_u8).prop_map(|(node, kind)| Data::Change(node, kind)),
        1 => (node(), node()).prop_map(|(added, removed)| Data::Joint(added, removed)),
        1 => Just(Data::Garbage),
    ]
}

fn step() -> impl Strategy<Value = Step> {
    use MessageType::{
        MsgAppend, MsgAppendResponse, MsgHeartbeat, MsgHeartbeatResponse, MsgRequestPreVote,
        MsgRequestPreVoteResponse, MsgRequestVote, MsgRequestVoteResponse, MsgSnapshot,
        MsgTimeoutNow,
    };
    let kinds = vec![
        MsgAppend,
        MsgAppend,
        MsgAppend,
        MsgAppendResponse,
        MsgAppendResponse,
        MsgHeartbeat,
        MsgHeartbeatResponse,
        MsgRequestPreVote,
        MsgRequestPreVoteResponse,
        MsgRequestVote,
        MsgRequestVoteResponse,
        MsgSnapshot,
        MsgTimeoutNow,
    ];
    let numbers = || [number(), number(), number(), number(), number(), number()];
    let from = || select(vec![2, 2, 2, 3, 9]);
    prop_oneof![
        2 => (from(), number(), number()).prop_map(|(from, term, last)| Step::Hello(from, term, last)),
        20 => (select(kinds), from(), numbers(), proptest::collection::vec(data(), 0..4))
            .prop_map(|(kind, from, numbers, entries)| Step::Raft(kind, from, numbers, entries)),
        2 => (from(), number(), number(), 0..4_u8)
            .prop_map(|(from, index, term, members)| Step::Snapshot(from, index, term, members)),
        2 => (0..8_u8, from(), [number(), number()]).prop_map(|(kind, from, numbers)| Step::Other(kind, from, numbers)),
        4 => (1..15_u32).prop_map(Step::Tick),
        8 => Just(Step::Sync),
        1 => Just(Step::Restart),
    ]
}

fn identity(node: u64) -> PeerIdentity {
    PeerIdentity { cluster: ClusterId(5), node, incarnation: node + 100, boot: 1, nonce: node }
}

fn entry_data(data: Data, term: u64) -> (EntryType, Bytes) {
    let payload = |time_ms, batches| {
        EntryPayload { proposer_term: term, proposer_time_ms: time_ms, grace_ms: 0, batches }
            .encode()
            .into()
    };
    let single = |node_id, kind| {
        let mut single = ConfChangeSingle { node_id, ..ConfChangeSingle::default() };
        single.set_change_type(kind);
        single
    };
    let change = |singles: Vec<ConfChangeSingle>| {
        let mut change = ConfChangeV2::default();
        change.set_changes(singles.into());
        (EntryType::EntryConfChangeV2, Bytes::from(change.write_to_bytes().unwrap()))
    };
    match data {
        Data::Nothing => (EntryType::EntryNormal, Bytes::new()),
        Data::Time(time_ms) => (EntryType::EntryNormal, payload(time_ms, Vec::new())),
        Data::Sale(product, quantity) => {
            (EntryType::EntryNormal, payload(START_MS, sale(product, quantity, term)))
        }
        Data::Change(node, kind) => {
            let kinds = [
                ConfChangeType::AddNode,
                ConfChangeType::RemoveNode,
                ConfChangeType::AddLearnerNode,
            ];
            change(vec![single(node, kinds[usize::from(kind)])])
        }
        Data::Joint(added, removed) => change(vec![
            single(added, ConfChangeType::AddNode),
            single(removed, ConfChangeType::RemoveNode),
        ]),
        Data::Garbage => (EntryType::EntryNormal, Bytes::from_static(b"neither nor")),
    }
}

fn sale(product: u64, quantity: u32, term: u64) -> Vec<CommandBatch> {
    let put = PutProductCommand {
        product,
        stock: Some(9),
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 1000,
        flags: 0,
    };
    let order = cart_order_id(&format!("{term}-{quantity}"), 1);
    let mut texts = Vec::new();
    TextFields { id: order.text().unwrap().as_bytes(), ..TextFields::NONE }.encode(&mut texts);
    let line = ReserveCommand {
        id: order.id().0,
        product,
        user: 7,
        quantity,
        ticket: TicketVerdict::Absent,
        hold_ms: None,
    };
    let terms = CartTerms::new(CartStamp::None, line.user).as_purchase();
    let hold = CartCommand { item: line.into(), terms };
    vec![
        CommandBatch::PutProduct(vec![put]),
        CommandBatch::Texts(texts),
        CommandBatch::Cart(vec![hold]),
    ]
}

struct TestedReplica {
    node: TestNode,
    members: Membership,
}

impl TestedReplica {
    fn new(voters: &[u64]) -> Self {
        let members = Membership { voters: voters.to_vec(), ..Membership::default() };
        let mut tested = Self { node: Self::start(TestDisk::default(), &members), members };
        for node in [2, 3, 9] {
            tested.receive(
                node,
                PeerMessage::Hello(PeerHello { formats: Formats::NEWEST, term: 0, last_index: 0 }),
            );
        }
        tested
    }

    fn start(disk: TestDisk, members: &Membership) -> TestNode {
        let now = Moment { mono_ms: 1, system_ms: START_MS };
        TestNode::member(1, 101, disk, members.clone(), now, 200)
    }

    fn restart(&mut self) {
        let disk = std::mem::take(&mut self.node.disk);
        self.node = Self::start(disk, &self.members);
        self.node.drive();
    }

    /// Checks the properties without which a log store refuses to open.
    fn check_disk(&self) {
        let TestDisk { hard_state, entries, log_reset_index, .. } = &self.node.disk;
        assert!(hard_state.term <= STORED_MAX, "{hard_state:?}");
        let last = entries.last().map_or(*log_reset_index, |entry| entry.index);
        assert!(
            hard_state.commit <= last.max(*log_reset_index),
            "the log ends at index {last}, but the hard state is {hard_state:?}"
        );
        for pair in entries.windows(2) {
            assert_eq!(pair[1].index, pair[0].index + 1);
            assert!(pair[1].term >= pair[0].term);
        }
        for entry in entries {
            assert!(
                entry.index <= STORED_MAX && (1..=hard_state.term).contains(&entry.term),
                "{entry:?}"
            );
            assert!(entry.data.len() <= ENTRY_BYTES_MAX);
        }
    }

    fn value_of(&self, number: Number) -> u64 {
        let status = self.node.replica.status();
        match number {
            Number::Plain(number) => number,
            Number::Term(offset) => status.term.saturating_add_signed(offset),
            Number::Last(offset) => status.last_index.saturating_add_signed(offset),
            Number::Commit(offset) => status.commit.saturating_add_signed(offset),
        }
    }

    fn receive(&mut self, from: u64, body: PeerMessage) {
        // The replica may accept or reject the message. Both are correct here.
        let _ =
            self.node.replica.receive(Envelope { format: 1, from: identity(from), to: 1, body });
    }

    fn raft(&mut self, kind: MessageType, from: u64, numbers: [Number; 6], data: &[Data]) {
        let [term, index, log_term, commit, hint, choice] =
            numbers.map(|number| self.value_of(number));
        let mut message = Message::default();
        message.set_msg_type(kind);
        (message.from, message.to, message.term) = (from, 1, term);
        match kind {
            MessageType::MsgAppend => {
                (message.index, message.log_term, message.commit) = (index, log_term, commit);
                let entries = data.iter().zip(1..).map(|(data, offset)| {
                    let (kind, data) = entry_data(*data, term);
                    let mut entry = Entry {
                        index: index.saturating_add(offset),
                        term,
                        data,
                        ..Entry::default()
                    };
                    entry.set_entry_type(kind);
                    entry
                });
                message.set_entries(entries.collect::<Vec<_>>().into());
            }
            MessageType::MsgAppendResponse => {
                (message.index, message.commit, message.reject) = (index, commit, choice % 2 == 1);
                if message.reject {
                    (message.reject_hint, message.log_term) = (hint.min(index), log_term);
                    message.request_snapshot = hint % 2;
                }
            }
            MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
                (message.index, message.log_term) = (index, log_term);
                (message.commit, message.commit_term) = (commit, hint);
                if choice % 2 == 1 {
                    message.context = Bytes::from_static(b"CampaignTransfer");
                }
            }
            MessageType::MsgSnapshot => {
                let meta = message.mut_snapshot().mut_metadata();
                (meta.index, meta.term) = (index, log_term);
            }
            MessageType::MsgHeartbeat => {
                (message.index, message.commit) = (index.min(commit), commit);
            }
            MessageType::MsgHeartbeatResponse => message.commit = commit,
            MessageType::MsgTimeoutNow => {}
            _ => {
                (message.commit, message.commit_term, message.reject) =
                    (commit, hint, choice % 2 == 1);
            }
        }
        self.receive(from, PeerMessage::Raft(Box::new(message)));
    }

    /// Sends a snapshot of an empty ledger in chunks of 4 KiB, followed by Raft's snapshot message.
    fn snapshot(&mut self, from: u64, index: Number, term: Number, members: u8) {
        let (index, term) = (self.value_of(index), self.value_of(term));
        let voters = [vec![1, 2, 3], vec![2], vec![1], vec![]][usize::from(members)].clone();
        let members = Membership { voters, learners: vec![8], ..Membership::default() };
        let mut ledger = Ledger::new(LedgerSettings::default(), HashKey::new(1));
        if index > 0 && ledger.apply(index, term, &[], &mut DiscardEffects).is_err() {
            return;
        }
        let bytes = Bytes::from(to_file(&ledger.freeze().sections().collect::<Vec<_>>()));
        let file_id = SnapshotFileId {
            index,
            term,
            len: bytes.len() as u64,
            digest: crc32fast::hash(&bytes),
        };
        for offset in (0..bytes.len()).step_by(4096) {
            let part = bytes.slice(offset..bytes.len().min(offset + 4096));
            let meta = SnapshotMeta { index, term, membership: members.clone() };
            self.receive(
                from,
                PeerMessage::SnapshotChunk(SnapshotChunk {
                    file: file_id,
                    meta,
                    offset: offset as u64,
                    bytes: part,
                }),
            );
            self.node.drive();
        }
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgSnapshot);
        (message.from, message.to, message.term) =
            (from, 1, self.node.replica.status().term.max(term));
        let meta = message.mut_snapshot().mut_metadata();
        (meta.index, meta.term) = (index, term);
        self.receive(from, PeerMessage::Raft(Box::new(message)));
    }

    fn run_step(&mut self, step: &Step) {
        match step {
            Step::Hello(from, term, last) => {
                let hello = PeerHello {
                    formats: Formats::NEWEST,
                    term: self.value_of(*term),
                    last_index: self.value_of(*last),
                };
                self.receive(*from, PeerMessage::Hello(hello));
            }
            Step::Raft(kind, from, numbers, entries) => self.raft(*kind, *from, *numbers, entries),
            Step::Snapshot(from, index, term, members) => {
                self.snapshot(*from, *index, *term, *members);
            }
            Step::Other(kind, from, numbers) => {
                let [one, two] = numbers.map(|number| self.value_of(number));
                let nonce = self.node.identity.nonce;
                let file_id = SnapshotFileId { index: one, term: two, len: two, digest: 1 };
                self.receive(
                    *from,
                    match kind {
                        0 => PeerMessage::Digest { index: one, digest: two, format: 1 },
                        1 => PeerMessage::ReadIndexRequest { request_id: one },
                        2 => PeerMessage::ReadIndexResponse { nonce, request_id: one, index: two },
                        3 => PeerMessage::SnapshotChunkAck { file: file_id, received_len: one },
                        4 => PeerMessage::IdentityRequest { nonce },
                        5 => PeerMessage::ClockRequest { asked_ms: one },
                        6 => PeerMessage::ClockResponse {
                            nonce,
                            report: ClockReport {
                                asked_ms: self.node.now.mono_ms,
                                system_ms: one,
                                anchor_ms: two,
                                anchor_age_ms: one,
                                can_sell: true,
                            },
                        },
                        _ => PeerMessage::Refused {
                            nonce,
                            refusal: PeerRefusal::Removed,
                            quorum: one,
                        },
                    },
                );
            }
            Step::Tick(ticks) => (0..*ticks).for_each(|_| {
                self.node.pass_ms(30);
                self.node.replica.tick();
            }),
            Step::Sync => {
                self.node.sync();
            }
            Step::Restart => self.restart(),
        }
        self.node.drive();
        self.check_disk();
        if self.node.stop_reason.is_some() {
            self.restart();
        }
    }
}

/// Ledger time could not move beyond `u64::MAX`. So a leader with this time would never find the
/// ledger up to date, and would propose time entries without end.
#[test]
fn an_entry_with_an_impossible_time_does_not_make_a_later_leader_fill_its_log() {
    use Number::{Last, Plain, Term};
    let mut tested = TestedReplica::new(&[1]);
    tested.node.run_until_idle();
    let numbers = [Term(1), Last(0), Term(0), Last(1), Plain(0), Plain(0)];
    tested.run_step(&Step::Raft(MessageType::MsgAppend, 2, numbers, vec![Data::Time(u64::MAX)]));
    tested.node.run_until_idle();
    // The node elects itself again.
    for _ in 0..20 {
        tested.run_step(&Step::Tick(5));
        tested.node.run_until_idle();
    }
    assert!(tested.node.replica.ledger().now_ms() < 2 * START_MS);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases * 2, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_messages_leave_a_replica_that_runs_and_a_disk_that_can_be_read(
        voters in select(vec![vec![1, 2, 3], vec![1], vec![1, 2], vec![]]),
        steps in proptest::collection::vec(step(), 1..60),
    ) {
        let mut tested = TestedReplica::new(&voters);
        tested.node.run_until_idle();
        steps.iter().for_each(|step| tested.run_step(step));
        tested.node.run_until_idle();
        tested.check_disk();
        tested.restart();
        tested.node.run_until_idle();
    }
}
