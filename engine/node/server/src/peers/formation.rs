//! The peer port of a node that has `peers.list` and no data. The node asks the listed peers, and
//! answers their questions, until it has a node id.
//!
//! Deliberately not here: the rules (`founding`), and the creation of the data directory.

use std::cell::Cell;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use sluice_access::Access;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::Membership;
use sluice_protocol::NodeId;
use sluice_storage::data_dir::{DataDir, DataDirError, DataDirIdentity};
use tokio::net::TcpStream;
use tokio::task::spawn_local;
use tokio::time::timeout;

use super::addresses::PeerAddresses;
use super::connection::read_frame;
use super::entrance::{
    CERTIFICATE_REQUIRED, PeerEntrance, WRONG_SECRET, accept_connections, request_secret,
};
use super::founding::{
    FOUNDER_BITS, FormationStep, InquiryRound, cluster_id, first_membership, next_step,
};
use super::frame::PeerFrameKind;
use super::handshake::{ConnectionPurpose, HANDSHAKE_TIMEOUT, PeerHandshake};
use super::inquiry::{Inquirer, ListedState, PeerInquiry};
use super::keyring::Keyring;
use super::operator::{INCARNATION_USED, JoinResponse, ListRequest, OperatorResponse};
use super::secret::random_bytes;
use crate::config::Config;
use crate::metrics::Metrics;

/// The pause between two rounds for each listed peer. So a node answers at most 20 questions a
/// second, however long the list is. A new cluster needs about five rounds.
const PAUSE_PER_PEER: Duration = Duration::from_millis(50);

pub(super) const NO_MEMBER: &str =
    "this node has an empty data directory, and waits for its peers: its log and /readyz say why";

/// What a node needs to create its data directory.
pub(crate) struct NewMember {
    pub(crate) identity: DataDirIdentity,
    pub(crate) membership: Membership,
    pub(crate) settings: LedgerSettings,
    pub(crate) addresses: PeerAddresses,
}

/// A node without data. Create it, and run [`EmptyNode::await_membership`] on a `LocalSet`.
pub(crate) struct EmptyNode {
    list: Vec<String>,
    /// The index of this node in the list.
    own: usize,
    founding_permit: Option<PathBuf>,
    founded_mark: Option<PathBuf>,
    settings: LedgerSettings,
    inquirer: Inquirer,
    entrance: PeerEntrance,
    /// It is durable before a peer sees it.
    incarnation: Cell<u64>,
    /// Whether a node id may be on its way to this node. Meanwhile, it does not count as empty.
    is_joining: Cell<bool>,
}

impl EmptyNode {
    /// `peers.advertise` must be an entry of the list.
    pub(crate) fn new(
        config: &Config,
        keyring: Arc<Keyring>,
        access: &Arc<Access>,
        metrics: &Arc<Metrics>,
    ) -> Rc<Self> {
        let own = config.peers.list.iter().position(|entry| *entry == config.peers.advertise);
        Rc::new(Self {
            list: config.peers.list.clone(),
            own: own.expect("the configuration has checked that this node is listed"),
            founding_permit: config.peers.founding_permit.clone(),
            founded_mark: config.peers.founded_mark.clone(),
            settings: config.cluster.ledger_settings(),
            inquirer: Inquirer { access: Arc::clone(access), keyring },
            entrance: PeerEntrance::new(access, metrics),
            incarnation: Cell::new(0),
            is_joining: Cell::new(false),
        })
    }

    /// Waits until this node has founded or joined a cluster. `report` gets the reasons.
    pub(crate) async fn await_membership(
        self: Rc<Self>,
        listener: TcpListener,
        data_dir: &DataDir,
        mut report: impl FnMut(&str),
    ) -> Result<NewMember, DataDirError> {
        self.incarnation.set(data_dir.join_incarnation(random_u64())?);
        spawn_local(Arc::clone(&self.inquirer.keyring).reload_loop());
        let node = Rc::clone(&self);
        spawn_local(accept_connections(listener, move |stream, source, slot_lost| {
            let node = Rc::clone(&node);
            async move {
                tokio::select! {
                    result = timeout(HANDSHAKE_TIMEOUT, node.answer(stream, source)) => result?,
                    _ = slot_lost => Ok(()),
                }
            }
        }));
        let mut previous = Vec::new();
        loop {
            let mut round = self.inquirer.ask_states(&self.list).await;
            // The own address may fail: a node after a NAT often cannot reach it.
            let step = match std::mem::replace(&mut round[self.own], Ok(self.state())) {
                Ok(answer) if self.is_rival(&answer) => FormationStep::Wait(format!(
                    "another process answers at {}: stop it, or correct peers.advertise",
                    self.list[self.own]
                )),
                _ => self.step_after(&round, &previous),
            };
            previous = round;
            match step {
                FormationStep::Wait(reason) => report(&reason),
                FormationStep::Redraw(founder) => self.redraw(founder, data_dir)?,
                FormationStep::Found(incarnations) => return Ok(self.found(incarnations)),
                FormationStep::Join(members) => {
                    self.is_joining.set(true);
                    match self.join(&members, data_dir).await? {
                        Ok(member) => return Ok(member),
                        Err(reason) => report(&reason),
                    }
                    self.is_joining.set(false);
                }
            }
            tokio::time::sleep(PAUSE_PER_PEER * self.list.len() as u32).await;
        }
    }

    fn step_after(&self, round: &InquiryRound, previous: &InquiryRound) -> FormationStep {
        let are_empty = round.iter().all(|answer| matches!(answer, Ok(ListedState::Empty { .. })));
        match self.founding_obstacle().filter(|_| are_empty) {
            Some(obstacle) => FormationStep::Wait(format!(
                "no listed peer has data: mount their disks, or run `sluice restore` on one of \
                 them. An empty cluster would sell the same units again, so {obstacle}"
            )),
            None => next_step(&self.list, self.own, round, previous),
        }
    }

    fn founding_obstacle(&self) -> Option<String> {
        if let Some(mark) = self.founded_mark.as_ref().filter(|mark| mark.exists()) {
            return Some(format!(
                "none forms while {} exists (peers.founded_mark)",
                mark.display()
            ));
        }
        let permit = self.founding_permit.as_ref().filter(|permit| !permit.exists())?;
        Some(format!("it forms only while {} exists (peers.founding_permit)", permit.display()))
    }

    fn state(&self) -> ListedState {
        if self.is_joining.get() {
            return ListedState::Joining;
        }
        let address = self.list[self.own].clone();
        let list = self.list.clone();
        ListedState::Empty { address, incarnation: self.incarnation.get(), list }
    }

    /// Whether the answer comes from another process that advertises the address of this node.
    fn is_rival(&self, answer: &ListedState) -> bool {
        match answer {
            ListedState::Empty { address, .. } | ListedState::Member { address, .. } => {
                *address == self.list[self.own] && *answer != self.state()
            }
            ListedState::Joining => true,
        }
    }

    fn redraw(&self, founder: u64, data_dir: &DataDir) -> Result<(), DataDirError> {
        data_dir.clear_join();
        let new = founder & FOUNDER_BITS | random_u64() & !FOUNDER_BITS;
        self.incarnation.set(data_dir.join_incarnation(new)?);
        Ok(())
    }

    fn found(&self, incarnations: Vec<(u64, u64)>) -> NewMember {
        let cluster = cluster_id(random_u64(), &incarnations, self.settings);
        let (node, incarnation) = incarnations[self.own];
        tracing::info!(%cluster, "all listed peers are empty: creating a new cluster");
        NewMember {
            identity: DataDirIdentity { cluster, node: NodeId(node), incarnation },
            membership: first_membership(cluster, incarnations, self.settings),
            settings: self.settings,
            addresses: PeerAddresses::default(),
        }
    }

    /// Asks each member for a node id. The inner error says why there is none yet.
    async fn join(
        &self,
        members: &[String],
        data_dir: &DataDir,
    ) -> Result<Result<NewMember, String>, DataDirError> {
        let mut reason = format!(
            "the cluster at {} has no leader that could add this node: start a majority of its \
             voters. If their disks are lost, make a new cluster with `sluice recover` or `sluice \
             restore`",
            members.join(", ")
        );
        for address in members {
            let incarnation = self.incarnation.get();
            let inquiry = PeerInquiry::Change(ListRequest::Join { incarnation });
            let mut answer = self.inquirer.ask(address, &inquiry).await;
            if let Ok(OperatorResponse::NotLeader { address: Some(leader), .. }) = &answer
                && !self.list.contains(leader)
            {
                answer = self.inquirer.ask(&leader.clone(), &inquiry).await;
            }
            match answer {
                Ok(OperatorResponse::Joined(joined)) => return Ok(new_member(joined, incarnation)),
                Ok(OperatorResponse::Refused { code, message, .. }) => {
                    if code == INCARNATION_USED {
                        self.redraw(random_u64(), data_dir)?;
                    }
                    reason = format!("the cluster has not added this node yet: {message}");
                }
                Ok(OperatorResponse::NotLeader { address: Some(leader), .. })
                    if !members.contains(&leader) =>
                {
                    reason = format!("the leader at {leader} does not answer this node");
                }
                Ok(_) => {}
                Err(error) => reason = format!("the cluster has not added this node yet: {error}"),
            }
        }
        Ok(Err(reason))
    }

    async fn answer(&self, stream: TcpStream, source: SocketAddr) -> io::Result<()> {
        let entrance = &self.entrance;
        let buffer = &mut BytesMut::new();
        let Some(transport) = &mut entrance.open(stream, source, buffer).await? else {
            return Ok(());
        };
        let first = read_frame(&mut transport.stream, buffer).await?;
        match first.parse_as::<PeerHandshake>(PeerFrameKind::Handshake)?.purpose {
            ConnectionPurpose::Inquiry if transport.lacks_certificate => {
                return entrance.reject(transport, source, CERTIFICATE_REQUIRED).await;
            }
            ConnectionPurpose::Inquiry => {
                match request_secret(transport, buffer, &first, &self.inquirer.keyring).await? {
                    Some((PeerInquiry::State, key, _)) => {
                        return transport.send_last(&key.encrypt(&self.state())).await;
                    }
                    Some(_) => {}
                    None => return entrance.reject(transport, source, WRONG_SECRET).await,
                }
            }
            // If a socket is closed with unread data, the other side may lose the rejection.
            ConnectionPurpose::Operator { .. } => {
                read_frame(&mut transport.stream, buffer).await?;
            }
            ConnectionPurpose::Peer | ConnectionPurpose::Join(_) => {}
        }
        entrance.send_rejection(transport, NO_MEMBER).await
    }
}

fn new_member(joined: JoinResponse, incarnation: u64) -> Result<NewMember, String> {
    let cluster = joined.cluster.parse().map_err(|_| "a member has sent an invalid cluster id")?;
    let settings =
        LedgerSettings { records_max: joined.records_max, retention_ms: joined.retention_ms };
    Ok(NewMember {
        identity: DataDirIdentity { cluster, node: NodeId(joined.node), incarnation },
        membership: first_membership(cluster, joined.incarnations.into(), settings),
        settings,
        addresses: joined.addresses,
    })
}

fn random_u64() -> u64 {
    u64::from_le_bytes(random_bytes())
}
