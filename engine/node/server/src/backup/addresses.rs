//! The addresses of the old nodes, on their way from a running node into a restored ledger.
//!
//! A loopback or a wildcard address means something only on its own host. So a backup also names
//! the host, which replaces such an address where it would lead to the wrong machine.

use std::net::SocketAddr;
use std::path::Path;

use sluice_core::ledger::{Ledger, OldNode};
use sluice_protocol::ClusterId;
use sluice_storage::rescue::backup_file::{BackupMembers, MemberAddresses};

use crate::config::address::split_host_and_port;
use crate::peers::{PeerAddresses, old_node_name};
use crate::shared::NodeShared;

/// The most old nodes that a ledger keeps through a series of restores without a resume.
const OLD_NODES_STORED_MAX: usize = 128;

/// The members of a running cluster. `client_address` is that of this node.
pub(super) fn of_running_node(shared: &NodeShared, client_address: &str) -> BackupMembers {
    let nodes = match &shared.peer_inbox {
        Some(inbox) => listed(&inbox.addresses(), &shared.metrics.members.get().removed),
        None => vec![MemberAddresses { peer: String::new(), client: client_address.to_owned() }],
    };
    BackupMembers { host: host_name(), boot: boot_id(), nodes }
}

/// The members that a stopped node has known. A node without a peer port stores none.
pub(super) fn of_directory(dir: &Path) -> BackupMembers {
    // The disk may come from another machine.
    let nodes = listed(&PeerAddresses::load(dir), &[]);
    BackupMembers { host: host_name(), boot: String::new(), nodes }
}

/// The nodes that `cluster` has had, and those before it if its ledger was still paused.
pub(super) fn old_nodes(
    cluster: ClusterId,
    members: &[BackupMembers],
    ledger: &Ledger,
) -> Vec<OldNode> {
    let mut nodes: Vec<OldNode> = Vec::new();
    for BackupMembers { host, boot, nodes: members } in members {
        let is_from_here = !boot.is_empty() && *boot == boot_id();
        for node in members.iter().map(|member| as_seen_from_here(cluster, member, host)) {
            if nodes.iter().all(|known| name_of(known) != name_of(&node)) {
                nodes.push(OldNode { is_from_here, ..node });
            }
        }
    }
    if nodes.is_empty() {
        nodes.push(OldNode { cluster: cluster.0, ..OldNode::default() });
    }
    if let Some(restore) = ledger.restore_status().filter(|restore| !restore.is_selling()) {
        let is_from_here = nodes[0].is_from_here;
        let moved = |node: &OldNode| OldNode {
            is_from_here: node.is_from_here && is_from_here,
            ..node.clone()
        };
        nodes.extend(ledger.old_nodes().iter().map(moved));
        // An earlier release has restored it.
        if ledger.old_nodes().is_empty() {
            nodes.push(OldNode { cluster: restore.previous().0, ..OldNode::default() });
        }
    }
    nodes.truncate(OLD_NODES_STORED_MAX);
    nodes
}

fn name_of(node: &OldNode) -> &str {
    old_node_name(&node.peer_address, &node.client_address)
}

fn listed(addresses: &PeerAddresses, removed: &[u64]) -> Vec<MemberAddresses> {
    let members = addresses.nodes().filter(|node| !removed.contains(node));
    let members = members.filter_map(|node| addresses.get(node));
    members
        .map(|it| MemberAddresses {
            peer: it.peer_address.clone(),
            client: it.client_address.clone(),
        })
        .collect()
}

/// `host` is the one that has written the addresses.
fn as_seen_from_here(cluster: ClusterId, member: &MemberAddresses, host: &str) -> OldNode {
    let is_same_host = host == host_name();
    let locate = |address: &str, host: &str| match address.parse::<SocketAddr>() {
        Ok(it) if it.ip().is_unspecified() || it.ip().is_loopback() && !is_same_host => {
            format!("{host}:{}", it.port())
        }
        _ => address.to_owned(),
    };
    let peer_address = locate(&member.peer, host);
    let peer_host = split_host_and_port(&peer_address).map_or(host, |(host, _)| host);
    let client_address = locate(&member.client, peer_host);
    OldNode { cluster: cluster.0, peer_address, client_address, is_from_here: false }
}

/// Host names repeat, for example in two Kubernetes clusters. This id does not.
fn boot_id() -> String {
    sluice_os::system().boot_id().unwrap_or_default()
}

fn host_name() -> String {
    sluice_os::system().host_name().unwrap_or_else(|| "localhost".to_owned())
}
