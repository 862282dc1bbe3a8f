//! Remembers which formats each peer can read, and selects the formats that this node writes.
//!
//! A *format* is a version of the encoding of log entries, snapshots or messages ([`Formats`]).
//! During an upgrade, the nodes run different builds, and an old build cannot read a newer format.

use std::collections::BTreeMap;

use crate::formats::Formats;

/// The formats from the last accepted hello of each peer. A peer that has sent none may run the
/// last release, so it gets the formats of that.
#[derive(Debug)]
pub(super) struct PeerFormats {
    own: Formats,
    peers: BTreeMap<u64, Formats>,
}

impl PeerFormats {
    pub(super) fn new(own: Formats) -> Self {
        Self { own, peers: BTreeMap::new() }
    }

    pub(super) fn record(&mut self, node: u64, formats: Formats) {
        // Forged hellos must not fill the memory. Forgetting a peer is always safe, because it then
        // gets the oldest formats that this build writes.
        if self.peers.len() >= PEERS_MAX {
            self.peers.pop_last();
        }
        self.peers.insert(node, formats);
    }

    /// The newest formats that this node and all these peers read.
    pub(super) fn shared_with(&self, nodes: impl IntoIterator<Item = u64>) -> Formats {
        let formats = |node| self.peers.get(&node).copied().unwrap_or(Formats::OLDEST_WRITTEN);
        nodes.into_iter().map(formats).fold(self.own, Formats::shared_with)
    }
}

/// The largest number of peers whose formats are remembered.
const PEERS_MAX: usize = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_data_gets_the_newest_format_that_all_receivers_read() {
        let formats = |entries, snapshots, messages| Formats { entries, snapshots, messages };
        let mut peers = PeerFormats::new(formats(8, 8, 3));
        peers.record(2, formats(9, 7, 3));
        assert_eq!(peers.shared_with([]), formats(8, 8, 3));
        assert_eq!(peers.shared_with([2]), formats(8, 7, 3));
        assert_eq!(peers.shared_with([2, 3]), Formats::OLDEST_WRITTEN, "node 3 has sent no hello");
        peers.record(2, Formats::OLDEST_WRITTEN);
        assert_eq!(peers.shared_with([2]), Formats::OLDEST_WRITTEN, "node 2 was downgraded");
    }
}
