//! A TCP proxy between a library and the Redis port. It records what the library sends, and it can
//! take replies away after the server has executed their commands.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

/// What the proxy does to the next reply that has the status in the first field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyFault {
    /// Closes the connection instead of sending the reply.
    Cut(&'static str),
    /// Sends this error line instead of the reply.
    Error(&'static str, &'static str),
}

/// What a proxy has seen.
#[derive(Clone, Debug, Default)]
pub struct ProxyRecord {
    /// The bytes that the library has sent over each connection.
    pub connections: Vec<String>,
    /// The faults that have not happened yet, in their order.
    pub faults_left: VecDeque<ReplyFault>,
    is_stopped: bool,
}

/// A running proxy. [`Self::stop`] ends it.
pub struct ReplyProxy {
    pub port: u16,
    record: Arc<Mutex<ProxyRecord>>,
    acceptor: JoinHandle<()>,
}

impl ReplyProxy {
    pub fn start(server_port: u16, faults: &[ReplyFault]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let faults_left = faults.iter().copied().collect();
        let record = Arc::new(Mutex::new(ProxyRecord { faults_left, ..ProxyRecord::default() }));
        let shared = Arc::clone(&record);
        let acceptor = thread::spawn(move || {
            for client in listener.incoming() {
                if shared.lock().unwrap().is_stopped {
                    break;
                }
                let server = TcpStream::connect(("127.0.0.1", server_port)).unwrap();
                forward(client.unwrap(), server, &shared);
            }
        });
        Self { port, record, acceptor }
    }

    pub fn stop(self) -> ProxyRecord {
        self.record.lock().unwrap().is_stopped = true;
        // This connection wakes the thread. It fails if the thread has already ended.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
        self.acceptor.join().unwrap();
        self.record.lock().unwrap().clone()
    }
}

impl ProxyRecord {
    /// The words of all commands, with a space between them.
    pub fn words(&self) -> String {
        let lines = self.connections.iter().flat_map(|bytes| bytes.lines());
        lines.filter(|line| !line.starts_with(['*', '$'])).collect::<Vec<_>>().join(" ")
    }

    /// Returns the bytes to send instead of a reply, or `None` to close the connection.
    fn apply_fault(&mut self, reply: String) -> Option<String> {
        let is_due = |fault: &mut ReplyFault| {
            let (ReplyFault::Cut(status) | ReplyFault::Error(status, _)) = *fault;
            reply.lines().any(|line| line == status)
        };
        match self.faults_left.pop_front_if(is_due) {
            Some(ReplyFault::Cut(_)) => None,
            Some(ReplyFault::Error(status, error)) => {
                // Replies to `PING` may come before and after the array.
                let mut lines: Vec<_> = reply.lines().map(str::to_owned).collect();
                let start = lines.iter().position(|line| line == status).unwrap() - 2;
                let strings: usize = lines[start].strip_prefix('*').unwrap().parse().unwrap();
                lines.splice(start..=start + 2 * strings, [format!("-{error}")]);
                Some(lines.join("\r\n") + "\r\n")
            }
            None => Some(reply),
        }
    }
}

/// Starts one thread for each direction of a connection.
fn forward(client: TcpStream, server: TcpStream, record: &Arc<Mutex<ProxyRecord>>) {
    let number = {
        let connections = &mut record.lock().unwrap().connections;
        connections.push(String::new());
        connections.len() - 1
    };
    let (requests, replies) = (Arc::clone(record), Arc::clone(record));
    spawn_copy(client.try_clone().unwrap(), server.try_clone().unwrap(), move |request| {
        requests.lock().unwrap().connections[number].push_str(&request);
        Some(request)
    });
    // The server writes a small reply with one call, so one read returns all of it.
    spawn_copy(server, client, move |reply| replies.lock().unwrap().apply_fault(reply));
}

/// Copies text until a side closes or `filter` returns `None`. Then closes both sides.
fn spawn_copy(
    mut from: TcpStream,
    mut to: TcpStream,
    filter: impl Fn(String) -> Option<String> + Send + 'static,
) {
    thread::spawn(move || {
        let mut buffer = vec![0; 64 * 1024];
        while let Ok(len @ 1..) = from.read(&mut buffer)
            && let Some(text) = filter(String::from_utf8(buffer[..len].to_vec()).unwrap())
            && to.write_all(text.as_bytes()).is_ok()
        {}
        // A side may be closed already.
        let _: [io::Result<()>; 2] = [from, to].map(|side| side.shutdown(Shutdown::Both));
    });
}
