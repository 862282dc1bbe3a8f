//! Observes a server from outside: its ops port, its memory, its file descriptors, and its stock.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Instant;

use sluice_protocol::operation::Operation;
use sluice_protocol::request::ProductIdItem;
use sluice_protocol::response::{ProductReply, ProductView, parse_items};
use sluice_protocol::{FaultCode, FrameType, ProductId};
use sluice_server::http_client;
use sluice_testkit::process::ServingProcess;
use sluice_testkit::raw_client::{RawClient, TIMEOUT, frame};
use zerocopy::IntoBytes;

use super::PRODUCT;
use super::well_behaved::BoughtUnits;

/// Reads the state of a running server process. Create one with [`at`](Self::at) when the server is
/// ready.
pub(crate) struct ServerObserver {
    pub address: SocketAddr,
    ops: String,
    pid: u32,
}

/// All metrics at one moment.
#[derive(Debug)]
pub(crate) struct MetricsSample(HashMap<String, f64>);

impl MetricsSample {
    pub(crate) fn get(&self, name: &str) -> u64 {
        *self.0.get(name).unwrap_or_else(|| panic!("metric {name} does not exist")) as u64
    }

    pub(crate) fn faults(&self, code: FaultCode) -> u64 {
        let name: String = format!("{code:?}")
            .chars()
            .flat_map(|character| {
                character
                    .is_ascii_uppercase()
                    .then_some('_')
                    .into_iter()
                    .chain([character.to_ascii_lowercase()])
            })
            .collect();
        self.get(&format!("sluice_faults_total{{code=\"{}\"}}", &name[1..]))
    }
}

impl ServerObserver {
    pub(crate) fn at(server: &ServingProcess) -> Self {
        let address = server.url.strip_prefix("sluice://").unwrap().parse().unwrap();
        let ops = server.ops.strip_prefix("http://").unwrap().to_owned();
        Self { address, ops, pid: server.child.id() }
    }

    pub(crate) fn metrics(&self) -> MetricsSample {
        let (status, text) = http_client::get(&self.ops, "/metrics", TIMEOUT).unwrap();
        assert_eq!(status, 200);
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        MetricsSample(
            lines
                .filter_map(|line| line.rsplit_once(' '))
                .map(|(name, value)| (name.to_owned(), value.parse().unwrap()))
                .collect(),
        )
    }

    pub(crate) fn faults(&self, code: FaultCode) -> u64 {
        self.metrics().faults(code)
    }

    /// Reads the metrics until a condition holds.
    pub(crate) fn wait_until(&self, what: &str, condition: impl Fn(&MetricsSample) -> bool) {
        let start = Instant::now();
        loop {
            let metrics = self.metrics();
            if condition(&metrics) {
                return;
            }
            assert!(start.elapsed() < TIMEOUT, "timed out waiting until {what}; {metrics:?}");
        }
    }

    /// Waits until the server has no open client connections.
    pub(crate) fn wait_until_all_closed(&self) {
        self.wait_until("all connections are closed", |metrics| {
            metrics.get("sluice_connections_open") == 0
        });
    }

    /// Waits until the server has at most `files` open files.
    pub(crate) fn wait_until_files_closed(&self, files: usize) {
        // One more file is allowed, because the test's own connection to the ops port may still be
        // open.
        self.wait_until("file descriptors are closed", |_| self.open_files() <= files + 1);
    }

    pub(crate) fn open_files(&self) -> usize {
        std::fs::read_dir(format!("/proc/{}/fd", self.pid)).unwrap().count()
    }

    pub(crate) fn memory_kib(&self, what: &str) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid)).unwrap();
        let line = status.lines().find(|line| line.starts_with(what)).unwrap();
        line.split_whitespace().nth(1).unwrap().parse().unwrap()
    }

    /// Checks that the server's stock matches the answers to the well-behaved clients, and that no
    /// other units were taken.
    pub(crate) fn audit(&self, bought: BoughtUnits) {
        let mut raw = RawClient::with_handshake(self.address);
        raw.send(&frame(
            FrameType::Request(Operation::QueryProduct),
            1,
            5,
            ProductIdItem::new(ProductId(PRODUCT)).as_bytes(),
        ));
        let (header, body) = raw.receive();
        let (rows, _) = header.split_body(&body).unwrap();
        let view = ProductView::from(parse_items::<ProductReply>(rows).unwrap()[0].record);
        assert_eq!(BoughtUnits { held: view.held, sold: view.sold }, bought);
        assert_eq!(view.stock, view.free + view.held + view.sold);
        assert_eq!(self.metrics().get("sluice_ledger_conservation_error_units"), 0);
    }
}

/// Raises the limit of open files of this process if the test needs more.
pub(crate) fn raise_descriptor_limit(count: usize) {
    // Tests run side by side, so each asks for the maximum.
    let limit = sluice_os::raise_open_files_limit(u64::MAX);
    assert!(limit >= count as u64, "this test opens {count} sockets: run `ulimit -n {count}`");
}
