//! An address that moves from one server to another, like a virtual IP address in a failover.

use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::{Arc, Mutex};
use std::{io, thread};

use crate::acceptor::Acceptor;
use crate::fixed_port::fixed_address;

/// Forwards the connections of a loopback port until it is dropped.
#[derive(Debug)]
pub struct Forwarder {
    address: SocketAddr,
    acceptor: Mutex<Option<Acceptor>>,
}

impl Forwarder {
    /// Starts to forward to `server`.
    pub fn start(server: SocketAddr) -> Self {
        let forwarder = Self { address: fixed_address(), acceptor: Mutex::default() };
        forwarder.switch_to(server);
        forwarder
    }

    /// The address for clients.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Cuts all connections, and forwards new ones to `server`.
    pub fn switch_to(&self, server: SocketAddr) {
        let mut acceptor = self.acceptor.lock().expect("no switch has failed");
        *acceptor = None;
        let forward = move |client: &TcpStream| {
            let Ok(server) = TcpStream::connect(server) else { return };
            thread::scope(|scope| {
                scope.spawn(|| copy(client, &server));
                copy(&server, client);
            });
        };
        *acceptor = Some(Acceptor::start(self.address, Arc::new(forward)));
    }
}

/// Each error means that one side has closed its connection.
fn copy(mut from: &TcpStream, mut to: &TcpStream) {
    let _ = to.set_nodelay(true);
    let _ = io::copy(&mut from, &mut to);
    let _ = to.shutdown(Shutdown::Both);
}
