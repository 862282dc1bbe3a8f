//! Measures when the surviving nodes grant holds again, independently of the client crate.
//!
//! A probe opens one connection to each surviving node before the leader is killed. After the kill,
//! it sends one hold after another on each connection until one is granted. Deliberately not
//! here: the client crate, with its reconnects and retries.

use std::net::SocketAddr;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::connection::LoadConnection;
use crate::error::BenchError;
use crate::protocol::ProtocolAdapter;
use crate::protocol::sluice::SluiceAdapter;
use crate::workload::WorkloadKind;

/// Pause between two rounds over all connections, so that the probe uses little processor time.
const PAUSE: Duration = Duration::from_millis(1);

/// Open connections to the surviving nodes. Call [`open`](Self::open) before the kill, and
/// [`hold_until_granted`](Self::hold_until_granted) after it.
#[derive(Debug)]
pub struct Probe {
    connections: Vec<(LoadConnection, SluiceAdapter)>,
}

impl Probe {
    /// Opens drops through the leader, and connects to the other nodes.
    ///
    /// # Errors
    /// If a node does not answer.
    pub fn open(leader: SocketAddr, others: Vec<SocketAddr>) -> Result<Self, BenchError> {
        let open = |address| {
            let mut adapter = SluiceAdapter::open_drop(WorkloadKind::Hot, leader)?;
            Ok((LoadConnection::open(address, &mut adapter)?, adapter))
        };
        let connections = others.into_iter().map(open).collect::<Result<_, BenchError>>()?;
        Ok(Self { connections })
    }

    /// Requests holds on a separate thread until one is granted, and returns the time at
    /// which it was granted. Returns `None` if no hold is granted before `deadline`.
    pub fn hold_until_granted(
        mut self,
        deadline: Instant,
    ) -> JoinHandle<Result<Option<Instant>, BenchError>> {
        std::thread::spawn(move || {
            while Instant::now() < deadline {
                for (connection, adapter) in &mut self.connections {
                    if connection.in_flight() == 0 {
                        // The due times are 0, because the probe measures no latencies.
                        connection.send_burst(adapter, 1, 0.0, 0.0);
                    }
                    connection.write()?;
                    connection.read(adapter, |_| {})?;
                    if adapter.response_counts().accepted > 0 {
                        return Ok(Some(Instant::now()));
                    }
                }
                std::thread::sleep(PAUSE);
            }
            Ok(None)
        })
    }
}
