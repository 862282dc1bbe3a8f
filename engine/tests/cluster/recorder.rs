//! Records all traffic between clients and the nodes of a cluster. Clients connect to proxies, and
//! the nodes announce only the addresses of these proxies.
//!
//! A request is recorded before it is forwarded, and an answer after it has arrived. One lock
//! orders both. Suppose that the answer to request A is recorded before request B. Then the cluster
//! really answered A before it received B. So if the answer to B contradicts the answer to A, the
//! error is in the cluster, and not in the recording. A lost message appears as a call without an
//! answer. The proxies do not delay, change or create messages.
//!
//! No request passes unchecked: one that the checkers cannot judge fails the test.
//! Deliberately not here: traffic between nodes ([`crate::network::proxies`]).

use std::collections::{BTreeSet, HashMap};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use sluice_checker::recorded_run::ClientEvent;
use sluice_checker::recorded_run::frames::{FrameCall, calls_in, replies_in};
use sluice_model::history::{CallId, RecordedCall, RecordedRequest};
use sluice_protocol::FrameType;
use sluice_protocol::header::{HEADER_LEN, Header};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_testkit::fixed_address;
use sluice_testkit::proxy::{Proxy, ProxyAction, ProxyHooks, frame_len};

/// The proxies and their record. Dropping them ends all connections.
pub struct TrafficRecorder {
    /// The address of each node's proxy.
    pub addresses: Vec<SocketAddr>,
    proxies: Vec<Proxy>,
    record: Arc<Mutex<TrafficRecord>>,
}

/// Requests and answers in the order in which they passed. A proxy holds the lock while it decodes
/// a frame. So if it panics, the poisoned lock shows that the record is incomplete.
struct TrafficRecord {
    events: Vec<ClientEvent>,
    /// The requests that have passed, but that the model does not know.
    unknown_requests: BTreeSet<Operation>,
    calls: u32,
    clients: u32,
    started: Instant,
}

/// Records one connection.
struct RecordingHooks {
    record: Arc<Mutex<TrafficRecord>>,
    client: u32,
    node: u64,
    /// The frames without a reply, by their correlation id.
    open: HashMap<u64, OpenFrame>,
}

/// Its calls have consecutive ids.
struct OpenFrame {
    first_call: u32,
    requests: Vec<RecordedRequest>,
}

impl TrafficRecorder {
    /// Chooses the addresses of the proxies for `nodes` nodes, which are started later.
    pub fn new(nodes: u64) -> Self {
        let record = TrafficRecord {
            events: Vec::new(),
            unknown_requests: BTreeSet::new(),
            calls: 0,
            clients: 0,
            started: Instant::now(),
        };
        Self {
            addresses: (0..nodes).map(|_| fixed_address()).collect(),
            proxies: Vec::new(),
            record: Arc::new(Mutex::new(record)),
        }
    }

    /// Starts the proxies before the nodes with these addresses.
    pub fn start_proxies(&mut self, nodes: &[SocketAddr]) {
        for (node, (address, target)) in (1..).zip(self.addresses.iter().zip(nodes)) {
            let record = Arc::clone(&self.record);
            let new_hooks = move || RecordingHooks::new(&record, node);
            self.proxies.push(Proxy::at_address(*address, *target, new_hooks));
        }
    }

    /// The URL for clients.
    pub fn url(&self) -> String {
        let addresses: Vec<String> = self.addresses.iter().map(ToString::to_string).collect();
        format!("sluice://{}", addresses.join(","))
    }

    /// Everything that was recorded so far.
    pub fn events(&self) -> Vec<ClientEvent> {
        let record = lock(&self.record);
        let unknown = &record.unknown_requests;
        assert!(unknown.is_empty(), "the checkers cannot judge {unknown:?}: add it to the model");
        record.events.clone()
    }
}

impl TrafficRecord {
    fn now_us(&self) -> u64 {
        self.started.elapsed().as_micros() as u64
    }
}

impl RecordingHooks {
    fn new(record: &Arc<Mutex<TrafficRecord>>, node: u64) -> Self {
        let mut shared = lock(record);
        shared.clients += 1;
        Self { record: Arc::clone(record), client: shared.clients, node, open: HashMap::new() }
    }
}

impl ProxyHooks for RecordingHooks {
    fn message_len(&self, bytes: &[u8]) -> Option<usize> {
        let _record = lock(&self.record);
        frame_len(bytes)
    }

    fn on_request(&mut self, frame: &[u8]) -> ProxyAction {
        let mut record = lock(&self.record);
        let header = Header::parse(frame).unwrap().unwrap();
        let FrameType::Request(operation) = header.kind else { return ProxyAction::Pass };
        let (items, texts) = header.split_body(&frame[HEADER_LEN..]).unwrap();
        let Some(calls) = calls_in(RequestItems::parse(operation, items).unwrap(), &texts) else {
            // The audit of checkouts reads the results of a drop, and judges them itself.
            if operation != Operation::ReadDrop {
                record.unknown_requests.insert(operation);
            }
            return ProxyAction::Pass;
        };
        if calls.is_empty() {
            return ProxyAction::Pass;
        }
        let requests = calls.iter().map(|call| call.request).collect();
        let open = OpenFrame { first_call: record.calls, requests };
        let previous = self.open.insert(header.correlation, open);
        assert!(previous.is_none(), "two open requests have the same correlation id");
        let sent_us = record.now_us();
        for FrameCall { request, texts } in calls {
            let call = RecordedCall::new(self.client, self.node, request, sent_us);
            record.events.push(ClientEvent::Sent(RecordedCall { texts, ..call }));
            record.calls += 1;
        }
        ProxyAction::Pass
    }

    fn on_reply(&mut self, frame: &[u8]) -> ProxyAction {
        let mut record = lock(&self.record);
        let header = Header::parse(frame).unwrap().unwrap();
        let FrameType::Reply(operation) = header.kind else { return ProxyAction::Pass };
        let Some(open) = self.open.remove(&header.correlation) else { return ProxyAction::Pass };
        let (rows, _) = header.split_body(&frame[HEADER_LEN..]).unwrap();
        let received_us = record.now_us();
        for (id, reply) in (open.first_call..).zip(replies_in(operation, &open.requests, rows)) {
            record.events.push(ClientEvent::Answered(CallId(id), received_us, reply));
        }
        ProxyAction::Pass
    }
}

fn lock(record: &Mutex<TrafficRecord>) -> MutexGuard<'_, TrafficRecord> {
    record.lock().expect("no recording proxy has failed; otherwise its error is printed above")
}
