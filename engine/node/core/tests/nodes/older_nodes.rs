//! A node of the last release is a peer like any other. One of an earlier release is rejected.

use sluice_core::formats::Formats;
use sluice_core::replica::peer::{Envelope, PeerHello, PeerIdentity, PeerMessage};

use crate::support::cluster::TestCluster;

#[test]
fn a_node_that_reads_only_older_formats_is_rejected_with_the_upgrade_step() {
    let mut cluster = TestCluster::new(3, u64::MAX);
    let leader = cluster.leader();
    let stopped = if leader == 3 { 2 } else { 3 };
    let earlier = cluster.node(stopped).identity;
    let status = cluster.node(leader).replica.status();
    cluster.kill(stopped);
    let from = PeerIdentity { boot: earlier.boot + 1, nonce: earlier.nonce + 1, ..earlier };
    let node = cluster.node(leader);
    let mut greet = |format| {
        let formats = Formats { entries: format, snapshots: format, messages: 1 };
        let hello = PeerHello { formats, term: status.term, last_index: 1000 };
        let envelope = Envelope { format: 1, from, to: leader, body: PeerMessage::Hello(hello) };
        node.messages.clear();
        let result = node.replica.receive(envelope);
        node.drive();
        let is_welcome = |it: &Envelope| matches!(it.body, PeerMessage::Welcome { .. });
        (result, node.messages.iter().any(is_welcome))
    };

    for format in 1..=5 {
        let (result, is_welcome) = greet(format);
        let text = result.unwrap_err().to_string();
        assert!(text.contains("Upgrade with a stop") && !is_welcome, "{text}");
    }
    assert_eq!(greet(6), (Ok(()), true));
}
