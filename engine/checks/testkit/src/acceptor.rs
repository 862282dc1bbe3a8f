//! Serves each connection of a loopback port on its own thread.

use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};

use socket2::SockRef;

/// Dropping it closes the port and cuts all connections, as the end of a process does.
#[derive(Debug)]
pub(crate) struct Acceptor {
    listener: Arc<TcpListener>,
    thread: Option<JoinHandle<()>>,
}

impl Acceptor {
    pub(crate) fn start(address: SocketAddr, serve: Arc<dyn Fn(&TcpStream) + Send + Sync>) -> Self {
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
        Self { listener, thread: Some(thread) }
    }
}

impl Drop for Acceptor {
    fn drop(&mut self) {
        // On Linux, this lets `accept` fail.
        let _ = SockRef::from(&*self.listener).shutdown(Shutdown::Both);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
