//! What a client knows about its servers: the address and the last failure of each server, and
//! which server is the leader.
//!
//! All connections of a client share one router, so that a leader found by one connection is known
//! to all. Deliberately not here: contacting the servers ([`crate::leader_search`]).

use std::sync::{Mutex, MutexGuard, PoisonError};

use sluice_protocol::NodeId;
use tokio::sync::{Mutex as AsyncMutex, MutexGuard as AsyncMutexGuard, watch};

use crate::server_failure::{ServerAttempt, ServerFailure};
use crate::url::{ADDRESSES_MAX, ServerAddress};

/// The router also remembers servers that are not in the URL, but were named as the leader. It
/// remembers at most [`ADDRESSES_MAX`] plus this many servers.
const OTHER_SERVERS_MAX: usize = ADDRESSES_MAX;

/// The address of a server, and the node id that the server sent in its handshake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KnownServer {
    pub(crate) address: ServerAddress,
    pub(crate) node: NodeId,
}

/// The known servers of a client. All its connections share this value.
#[derive(Debug)]
pub(crate) struct Router {
    state: Mutex<RouterState>,
    /// Incremented each time a leader is found, unless it is already known as the leader.
    leader_generation: watch::Sender<u64>,
    /// Held by the connection that searches for the leader.
    search_lock: AsyncMutex<()>,
}

/// The part of a [`Router`] that its lock protects.
#[derive(Debug)]
struct RouterState {
    /// The addresses of the URL. Never empty.
    addresses: Vec<ServerAddress>,
    /// The index in `addresses` at which the next search starts.
    search_start: usize,
    /// The server that claimed to be the leader. Cleared when it fails.
    leader: Option<KnownServer>,
    /// The address of the node that another server named as the leader. The next search tries it
    /// first, and clears this field.
    suggested_leader: Option<ServerAddress>,
    /// The last known address of each node.
    servers: Vec<KnownServer>,
    /// The number of connections that got no answer from a leader or were soon refused, and of
    /// searches that found no usable server. The pause before the next search grows with this
    /// number. An answer from a leader resets it to 0.
    useless_connections: u32,
    /// The last failure of each address since a leader was found.
    failures: Vec<(ServerAddress, ServerFailure)>,
}

impl Router {
    pub(crate) fn new(addresses: Vec<ServerAddress>) -> Self {
        assert!(!addresses.is_empty(), "a URL has at least one address");
        let state = RouterState {
            addresses,
            search_start: 0,
            leader: None,
            suggested_leader: None,
            servers: Vec::new(),
            useless_connections: 0,
            failures: Vec::new(),
        };
        Self {
            state: Mutex::new(state),
            leader_generation: watch::Sender::new(0),
            search_lock: AsyncMutex::new(()),
        }
    }

    /// The address of the leader. `None` if no leader is known, or if the leader is `avoid`.
    pub(crate) fn leader(&self, avoid: Option<&KnownServer>) -> Option<ServerAddress> {
        let state = self.lock();
        let is_allowed =
            |leader: &&KnownServer| avoid.is_none_or(|avoid| avoid.node != leader.node);
        state.leader.as_ref().filter(is_allowed).map(|leader| leader.address.clone())
    }

    /// Returns the addresses that a search tries, in this order: first the suggested leader, then
    /// the addresses of the URL. The address of the server to avoid is left out.
    pub(crate) fn search_order(&self, avoid: Option<&KnownServer>) -> Vec<ServerAddress> {
        let mut state = self.lock();
        let mut addresses: Vec<ServerAddress> = state.suggested_leader.take().into_iter().collect();
        for offset in 0..state.addresses.len() {
            let address = &state.addresses[(state.search_start + offset) % state.addresses.len()];
            if !addresses.contains(address) {
                addresses.push(address.clone());
            }
        }
        addresses.retain(|address| avoid.is_none_or(|avoid| avoid.address != *address));
        addresses
    }

    /// The addresses of the URL.
    pub(crate) fn addresses(&self) -> Vec<ServerAddress> {
        self.lock().addresses.clone()
    }

    /// Returns whether the URL contains a server other than this one.
    pub(crate) fn has_other_than(&self, server: &ServerAddress) -> bool {
        self.lock().addresses.iter().any(|address| address != server)
    }

    /// Records the node id and address of a server after its handshake.
    pub(crate) fn record_server(&self, server: KnownServer) {
        let mut state = self.lock();
        state.servers.retain(|known| known.node != server.node && known.address != server.address);
        if state.servers.len() >= ADDRESSES_MAX + OTHER_SERVERS_MAX {
            state.servers.remove(0);
        }
        state.servers.push(server);
    }

    /// The last known address of a node.
    pub(crate) fn address_of(&self, node: NodeId) -> Option<ServerAddress> {
        self.lock()
            .servers
            .iter()
            .find(|known| known.node == node)
            .map(|known| known.address.clone())
    }

    /// Records that a server claims to be the leader.
    pub(crate) fn record_leader(&self, server: KnownServer) {
        let mut state = self.lock();
        state.failures.clear();
        state.suggested_leader = None;
        let is_new = state.leader.as_ref() != Some(&server);
        let position = state.addresses.iter().position(|address| *address == server.address);
        if let Some(index) = position {
            state.search_start = index;
        }
        state.leader = Some(server);
        drop(state);
        if is_new {
            self.leader_generation.send_modify(|count| *count += 1);
        }
    }

    /// Records which node is the leader according to another server. The next search tries this
    /// node first if its address is known.
    pub(crate) fn suggest_leader(&self, leader: NodeId) {
        let address = self.address_of(leader);
        self.lock().suggested_leader = address;
    }

    /// Records that an address was unreachable, belongs to another cluster, or is not the leader.
    /// If the next search would start at this address, it starts at the next one.
    pub(crate) fn record_failure(&self, address: &ServerAddress, failure: ServerFailure) {
        let mut state = self.lock();
        if state.leader.as_ref().is_some_and(|leader| leader.address == *address) {
            state.leader = None;
        }
        if state.addresses[state.search_start] == *address {
            state.search_start = (state.search_start + 1) % state.addresses.len();
        }
        state.failures.retain(|(tried, _)| tried != address);
        if state.failures.len() >= ADDRESSES_MAX + OTHER_SERVERS_MAX {
            state.failures.remove(0);
        }
        state.failures.push((address.clone(), failure));
    }

    /// Whether all addresses of the URL have failed with a permanent error.
    pub(crate) fn is_permanently_unusable(&self) -> bool {
        let state = self.lock();
        let has_permanent_failure = |address| {
            state.failures.iter().any(|(tried, failure)| tried == address && failure.is_permanent())
        };
        state.addresses.iter().all(has_permanent_failure)
    }

    /// The failures of all servers that were tried since a leader was found.
    pub(crate) fn failures(&self) -> Vec<ServerAttempt> {
        let attempt = |(address, failure): &(ServerAddress, ServerFailure)| ServerAttempt {
            address: address.to_string(),
            failure: failure.clone(),
        };
        self.lock().failures.iter().map(attempt).collect()
    }

    /// Records that a connection was opened but could not be used, or that a search found no usable
    /// server.
    pub(crate) fn count_useless_connection(&self) {
        let mut state = self.lock();
        state.useless_connections = state.useless_connections.saturating_add(1);
    }

    /// The number of unusable connections and failed searches since the last answer from a leader.
    pub(crate) fn useless_connections(&self) -> u32 {
        self.lock().useless_connections
    }

    /// Resets the count of useless connections. Call this when a leader has answered a call.
    pub(crate) fn reset_useless_connections(&self) {
        self.lock().useless_connections = 0;
    }

    /// Waits until no other connection of this client searches for the leader.
    pub(crate) async fn lock_search(&self) -> AsyncMutexGuard<'_, ()> {
        self.search_lock.lock().await
    }

    /// The current leader generation. It increases by one each time a leader is found, also if the
    /// previous leader is found again after a failure.
    pub(crate) fn leader_generation(&self) -> u64 {
        *self.leader_generation.borrow()
    }

    /// Waits until the leader generation is no longer `known_generation`.
    pub(crate) async fn wait_for_new_leader(&self, known_generation: u64) {
        let mut receiver = self.leader_generation.subscribe();
        receiver
            .wait_for(|generation| *generation != known_generation)
            .await
            .expect("the router owns the sender");
    }

    fn lock(&self) -> MutexGuard<'_, RouterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::ClusterId;

    use super::*;

    fn address(text: &str) -> ServerAddress {
        text.parse().unwrap()
    }

    fn server(text: &str, node: u64) -> KnownServer {
        KnownServer { address: address(text), node: NodeId(node) }
    }

    fn router(text: &str) -> Router {
        Router::new(crate::url::parse(text).unwrap())
    }

    /// Returns the hosts that the next search tries.
    fn search_order(router: &Router) -> String {
        let hosts: Vec<String> =
            router.search_order(None).iter().map(|address| address.host().to_owned()).collect();
        hosts.join(" ")
    }

    fn refused() -> ServerFailure {
        ServerFailure::Io("refused".to_owned())
    }

    #[test]
    fn a_search_starts_after_the_last_failed_server() {
        let router = router("sluice://a,b,c");
        assert_eq!(search_order(&router), "a b c");
        router.record_failure(&address("a"), refused());
        assert_eq!(search_order(&router), "b c a");
        router.record_failure(&address("a"), refused());
        assert_eq!(search_order(&router), "b c a", "a repeated failure of a changes nothing");
        router.record_leader(server("c", 3));
        assert_eq!(
            search_order(&router),
            "c a b",
            "the last leader is asked first when its connection is lost"
        );
    }

    #[test]
    fn the_leader_is_known_until_it_fails() {
        let router = router("sluice://a,b");
        assert_eq!(router.leader(None), None);
        router.record_leader(server("b", 2));
        assert_eq!(router.leader(None), Some(address("b")));
        router.record_failure(&address("a"), refused());
        assert_eq!(router.leader(None), Some(address("b")));
        assert_eq!(router.leader(Some(&server("b", 2))), None, "the server to avoid");
        router.record_failure(&address("b"), refused());
        assert_eq!(router.leader(None), None);
    }

    #[test]
    fn a_suggested_leader_is_first_in_one_search_if_its_address_is_known() {
        let router = router("sluice://a,b");
        router.suggest_leader(NodeId(9));
        assert_eq!(search_order(&router), "a b");
        router.record_server(server("c", 9));
        router.suggest_leader(NodeId(9));
        assert_eq!(search_order(&router), "c a b");
        assert_eq!(search_order(&router), "a b");
    }

    #[test]
    fn the_server_to_avoid_is_left_out() {
        let router = router("sluice://a,b");
        assert_eq!(router.search_order(Some(&server("a", 1))), [address("b")]);
        assert!(router.has_other_than(&address("a")));
        assert!(!self::router("sluice://a").has_other_than(&address("a")));
    }

    #[test]
    fn the_address_of_a_node_can_change() {
        let router = router("sluice://a,b");
        router.record_server(server("a", 1));
        router.record_server(server("b", 1));
        assert_eq!(router.address_of(NodeId(1)), Some(address("b")));
        router.record_server(server("b", 2));
        assert_eq!(
            (router.address_of(NodeId(1)), router.address_of(NodeId(2))),
            (None, Some(address("b")))
        );
    }

    #[test]
    fn failures_are_reported_until_a_leader_is_found() {
        let router = router("sluice://a,b");
        router.record_failure(&address("a"), refused());
        router.record_failure(&address("a"), ServerFailure::Io("reset".to_owned()));
        assert_eq!(
            router.failures(),
            [ServerAttempt {
                address: "a:7400".to_owned(),
                failure: ServerFailure::Io("reset".to_owned())
            }]
        );
        router.record_leader(server("b", 2));
        assert!(router.failures().is_empty());
    }

    #[test]
    fn the_url_is_unusable_only_if_each_address_has_failed_permanently() {
        let router = router("sluice://a,b");
        let wrong_cluster =
            || ServerFailure::WrongCluster { expected: ClusterId(1), got: ClusterId(2) };
        router.record_failure(&address("a"), wrong_cluster());
        assert!(!router.is_permanently_unusable());
        router.record_failure(&address("b"), refused());
        assert!(!router.is_permanently_unusable());
        router.record_failure(&address("b"), wrong_cluster());
        assert!(router.is_permanently_unusable());
    }

    #[tokio::test]
    async fn only_a_new_leader_increases_the_generation() {
        let router = router("sluice://a,b");
        let generation = router.leader_generation();
        router.record_leader(server("a", 1));
        router.wait_for_new_leader(generation).await;
        let generation = router.leader_generation();
        router.record_leader(server("a", 1));
        assert_eq!(router.leader_generation(), generation);
        router.record_leader(server("b", 2));
        assert_ne!(router.leader_generation(), generation);
    }

    #[test]
    fn the_number_of_remembered_servers_is_limited() {
        let router = router("sluice://a");
        for node in 1..1_000 {
            router.record_server(server(&format!("n{node}"), node));
            router.record_failure(&address(&format!("n{node}")), refused());
        }
        assert_eq!((router.failures().len(), router.address_of(NodeId(1))), (32, None));
        assert_eq!(router.address_of(NodeId(999)), Some(address("n999")));
    }
}
