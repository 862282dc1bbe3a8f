//! Serves each connection of a loopback port on its own thread.

use std::io;
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};

use socket2::SockRef;

/// Dropping it closes the port and cuts all connections, as the end of a process does.
#[derive(Debug)]
pub struct Acceptor {
    address: SocketAddr,
    listener: Arc<TcpListener>,
    thread: Option<JoinHandle<()>>,
}

impl Acceptor {
    /// Opens the port. An error of `serve` ends only its connection.
    ///
    /// # Panics
    /// If the port is in use.
    pub fn start(
        address: SocketAddr,
        serve: impl Fn(&TcpStream) -> io::Result<()> + Send + Sync + 'static,
    ) -> Self {
        let serve = Arc::new(serve);
        let listener = Arc::new(TcpListener::bind(address).expect("the port is free"));
        let shared = Arc::clone(&listener);
        let thread = thread::spawn(move || {
            let mut open: Vec<Weak<TcpStream>> = Vec::new();
            while let Ok((stream, _)) = shared.accept() {
                let (stream, serve) = (Arc::new(stream), Arc::clone(&serve));
                // Calls on a connection fail only if the other side has closed it.
                let _ = stream.set_nodelay(true);
                open.retain(|stream| stream.strong_count() > 0);
                open.push(Arc::downgrade(&stream));
                thread::spawn(move || serve(&stream));
            }
            for stream in open.iter().filter_map(Weak::upgrade) {
                let _ = stream.shutdown(Shutdown::Both);
            }
        });
        Self { address, listener, thread: Some(thread) }
    }

    /// The address for clients.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Acceptor {
    fn drop(&mut self) {
        // On Linux, this lets `accept` fail.
        let _ = SockRef::from(&*self.listener).shutdown(Shutdown::Both);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
