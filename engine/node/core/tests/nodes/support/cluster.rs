//! A cluster of test nodes that exchange messages as bytes.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raft::prelude::MessageType;
use sluice_core::replica::TICK_MS;
use sluice_core::replica::disk::Membership;
use sluice_core::replica::membership::{MembershipChange, MembershipChangeError};
use sluice_core::replica::peer::{Envelope, PeerMessage, SnapshotChunk};
use sluice_core::session::RequestItems;
use sluice_core::time::Moment;
use sluice_protocol::{Answer, ProductId, Status};

use super::carts::{CartLine, cart};
use super::{START_MS, TERMS, TestDisk, TestNode};

/// Returns whether this is a Raft message of type `kind`.
fn has_raft_type(message: &Envelope, kind: MessageType) -> bool {
    matches!(&message.body, PeerMessage::Raft(raft) if raft.get_msg_type() == kind)
}

pub(crate) struct TestCluster {
    pub(crate) nodes: BTreeMap<u64, TestNode>,
    /// Isolated nodes: they neither send nor receive messages.
    pub(crate) isolated: BTreeSet<u64>,
    /// Nodes whose disks complete no writes.
    pub(crate) stalled_disks: BTreeSet<u64>,
    /// Whether a chunk of an older snapshot arrives directly after Raft's snapshot message.
    pub(crate) injects_stray_chunks: bool,
    /// Whether appends wait for their batch, as in a server.
    pub(crate) paces_appends: bool,
    /// Drops all Raft messages of this type to this node.
    pub(crate) dropped_message: Option<(u64, MessageType)>,
    /// All messages about ReadIndexes between nodes, and whether such messages are dropped.
    pub(crate) read_index_messages: Vec<Envelope>,
    pub(crate) drops_read_indexes: bool,
    /// How many times a first chunk of a snapshot was sent, and the latest such chunk.
    pub(crate) first_chunk_count: usize,
    pub(crate) first_chunk: Option<(Envelope, SnapshotChunk)>,
    pub(crate) now: Moment,
    /// How far the system clocks of some nodes are ahead of `now`.
    pub(crate) clock_errors_ms: BTreeMap<u64, i64>,
    pub(crate) membership: Membership,
    pub(crate) snapshot_every_bytes: u64,
}

impl TestCluster {
    /// Starts three nodes and kills one follower. The others then hold this many carts, and take
    /// snapshots. Returns the cluster, the leader, the killed node and the disk of the killed node.
    pub(crate) fn with_lagging_node(carts: u64) -> (Self, u64, u64, TestDisk) {
        let mut cluster = Self::new(3, 400);
        cluster.put(1, 1_000);
        let leader = cluster.leader();
        let slow = if leader == 3 { 2 } else { 3 };
        let disk = cluster.kill(slow);
        for id in 1..=carts {
            assert_eq!(cluster.hold(leader, id).status(), Some(Status::Reserved));
        }
        (cluster, leader, slow, disk)
    }

    /// Starts the voters 1 to `size`. Node `n` has the incarnation `n + 100`, which a test must
    /// pass again when it restarts the node. With `u64::MAX` as `snapshot_every_bytes`, the size of
    /// the log never causes a snapshot.
    pub(crate) fn new(size: u64, snapshot_every_bytes: u64) -> Self {
        let voters: Vec<u64> = (1..=size).collect();
        let incarnations = voters.iter().map(|node| (*node, node + 100)).collect();
        let members = Membership { voters, incarnations, ..Membership::default() };
        let now = Moment { mono_ms: 1, system_ms: START_MS };
        let mut cluster = Self {
            nodes: BTreeMap::new(),
            isolated: BTreeSet::new(),
            stalled_disks: BTreeSet::new(),
            injects_stray_chunks: false,
            paces_appends: false,
            dropped_message: None,
            read_index_messages: Vec::new(),
            drops_read_indexes: false,
            first_chunk_count: 0,
            first_chunk: None,
            now,
            clock_errors_ms: BTreeMap::new(),
            membership: members,
            snapshot_every_bytes,
        };
        for node in 1..=size {
            cluster.start(node, node + 100, TestDisk::default());
        }
        cluster
    }

    pub(crate) fn start(&mut self, node: u64, incarnation: u64, disk: TestDisk) {
        let members = match self.membership.contains(node) {
            true => self.membership.clone(),
            false => Membership::default(),
        };
        let member =
            TestNode::member(node, incarnation, disk, members, self.now, self.snapshot_every_bytes);
        self.nodes.insert(node, member);
    }

    /// Kills a process. Writes that it had not synced are lost.
    pub(crate) fn kill(&mut self, node: u64) -> TestDisk {
        self.nodes.remove(&node).unwrap().disk
    }

    /// Runs all nodes until no node has work left. Time does not pass.
    pub(crate) fn run_until_idle(&mut self) {
        while self.run_once() {}
    }

    /// Runs each node once and delivers the messages. Returns whether any node synced or sent
    /// something.
    pub(crate) fn run_once(&mut self) -> bool {
        let mut made_progress = false;
        for (number, node) in &mut self.nodes {
            let error_ms = self.clock_errors_ms.get(number).copied().unwrap_or(0);
            let system_ms = self.now.system_ms.saturating_add_signed(error_ms);
            node.now = Moment { system_ms, ..self.now };
            node.drive();
            made_progress |= !self.stalled_disks.contains(number) && node.sync();
        }
        let senders: Vec<u64> = self.nodes.keys().copied().collect();
        for from in senders {
            let sender = self.nodes.get_mut(&from).unwrap();
            let mut messages = std::mem::take(&mut sender.messages);
            if self.paces_appends {
                sender.replica.pace_messages(self.now, &mut messages);
            }
            for message in messages {
                made_progress = true;
                self.deliver(from, &message);
            }
        }
        made_progress
    }

    /// Encodes a message and delivers it to its receiver, unless it is to be dropped.
    fn deliver(&mut self, from: u64, message: &Envelope) {
        let bytes: Bytes = message.encode();
        let received = Envelope::decode(bytes).unwrap();
        assert_eq!(received, *message, "a decoded message must equal the encoded one");
        let is_lost = self
            .dropped_message
            .is_some_and(|(to, kind)| received.to == to && has_raft_type(&received, kind));
        let is_about_read_index = matches!(
            received.body,
            PeerMessage::ReadIndexRequest { .. } | PeerMessage::ReadIndexResponse { .. }
        );
        self.read_index_messages.extend(is_about_read_index.then(|| received.clone()));
        let is_lost = is_lost || (is_about_read_index && self.drops_read_indexes);
        let is_dropped =
            self.isolated.contains(&from) || self.isolated.contains(&received.to) || is_lost;
        let stray = self.next_stray_chunk(&received);
        if let Some(to) = self.nodes.get_mut(&received.to).filter(|_| !is_dropped) {
            let messages = std::iter::once(received).chain(stray);
            messages.for_each(|message| {
                to.replica.receive(message).expect("a replica accepts others' messages");
            });
        }
    }

    /// Remembers the first chunk of each transfer. If `injects_stray_chunks` is set and this is
    /// Raft's snapshot message, returns a chunk of an older snapshot, to be delivered directly
    /// after it.
    fn next_stray_chunk(&mut self, message: &Envelope) -> Option<Envelope> {
        match &message.body {
            PeerMessage::SnapshotChunk(chunk) if chunk.offset == 0 => {
                self.first_chunk_count += 1;
                self.first_chunk = Some((message.clone(), chunk.clone()));
                None
            }
            _ if self.injects_stray_chunks && has_raft_type(message, MessageType::MsgSnapshot) => {
                let (mut envelope, mut chunk) = self.first_chunk.clone()?;
                (chunk.file.index, chunk.meta.index) = (chunk.file.index - 1, chunk.meta.index - 1);
                envelope.body = PeerMessage::SnapshotChunk(chunk);
                Some(envelope)
            }
            _ => None,
        }
    }

    pub(crate) fn pass_ticks(&mut self, ticks: usize) {
        for _ in 0..ticks {
            self.now.mono_ms += TICK_MS;
            self.now.system_ms += TICK_MS;
            self.nodes.values_mut().for_each(|node| node.replica.tick());
            self.run_until_idle();
        }
    }

    /// Returns the leader with an open gate. Lets time pass until there is one.
    pub(crate) fn leader(&mut self) -> u64 {
        for _ in 0..100 {
            self.run_until_idle();
            let open_gate = |(number, node): (&u64, &TestNode)| {
                (node.replica.is_gate_open() && !self.isolated.contains(number)).then_some(*number)
            };
            if let Some(leader) = self.nodes.iter().find_map(open_gate) {
                return leader;
            }
            self.pass_ticks(1);
        }
        panic!("no leader was elected within 100 ticks");
    }

    pub(crate) fn node(&mut self, node: u64) -> &mut TestNode {
        self.nodes.get_mut(&node).unwrap()
    }

    pub(crate) fn request(&mut self, node: u64, items: RequestItems<'_>) -> Answer {
        let correlation = self.node(node).send(items);
        self.run_until_idle();
        self.node(node).answers(correlation)[0]
    }

    pub(crate) fn put(&mut self, product: u64, stock: u64) {
        let leader = self.leader();
        let item =
            sluice_protocol::request::PutProductItem::new(ProductId(product), Some(stock), TERMS);
        assert_eq!(
            self.request(leader, RequestItems::PutProduct(&[item])).status(),
            Some(Status::Done)
        );
    }

    /// Holds one unit of product 1, for the user with the number of the cart.
    pub(crate) fn hold(&mut self, node: u64, number: u64) -> Answer {
        self.hold_all(node, &[cart(number, 1, number, 1)])[0]
    }

    pub(crate) fn hold_all(&mut self, node: u64, lines: &[CartLine]) -> Vec<Answer> {
        let correlation = self.node(node).send_holds(lines);
        self.run_until_idle();
        self.node(node).answers(correlation)
    }

    pub(crate) fn change_membership(
        &mut self,
        ticket: u64,
        change: MembershipChange,
    ) -> Result<u64, MembershipChangeError> {
        let leader = self.leader();
        self.node(leader).replica.change_members(ticket, change);
        for _ in 0..20 {
            self.run_until_idle();
            if let Some((_, result)) =
                self.node(leader).change_results.pop_if(|(id, _)| *id == ticket)
            {
                return result;
            }
            self.pass_ticks(1);
        }
        panic!("the membership change was not decided within 20 ticks");
    }

    /// Asserts that all running nodes that are not isolated have the same state.
    pub(crate) fn assert_replicas_equal(&mut self) {
        self.pass_ticks(5);
        let states: BTreeSet<(u64, u64)> = self
            .nodes
            .iter()
            .filter(|(number, _)| !self.isolated.contains(number))
            .map(|(_, node)| (node.replica.ledger().index(), node.replica.ledger().digest()))
            .collect();
        assert_eq!(states.len(), 1, "{states:?}");
    }
}
