//! One connection through a proxy. Each direction has a thread, so a pause stops only one of them.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::sync::{Mutex, OnceLock};
use std::thread;

use socket2::Socket;

use super::{ProxyAction, ProxyHooks, ProxyTarget, lock};

/// The most bytes of one read.
const READ_LEN: usize = 64 * 1024;

#[derive(Debug)]
pub(super) struct ProxyConnection {
    client: ProxySide,
    target: ProxyTarget,
    server: OnceLock<ProxySide>,
    /// Its lock orders a cut and the connect to the server.
    is_cut: Mutex<bool>,
}

#[derive(Debug)]
struct ProxySide {
    socket: Socket,
    /// With [`ProxyAction::Answer`], both threads write to one side.
    writing: Mutex<()>,
}

/// Splits the bytes of one side into messages.
struct MessageReader<'a> {
    socket: &'a Socket,
    chunk: Vec<u8>,
    received: Vec<u8>,
}

/// Cuts the connection when a direction ends, also by a panic.
struct CutOnDrop<'a>(&'a ProxyConnection);

impl ProxyConnection {
    pub(super) fn new(client: &TcpStream, target: ProxyTarget) -> io::Result<Self> {
        let client = ProxySide::new(client.try_clone()?);
        Ok(Self { client, target, server: OnceLock::new(), is_cut: Mutex::new(false) })
    }

    /// Copies messages until one side has closed, or the connection is cut. This is the error.
    pub(super) fn serve<H: ProxyHooks>(&self, hooks: H) -> io::Result<()> {
        let hooks = Mutex::new(hooks);
        let mut requests = MessageReader::new(&self.client.socket);
        let mut copy_request = || {
            let request = requests.next(&hooks)?;
            let action = lock(&hooks).on_request(&request);
            match apply(action, request, &self.client)? {
                Some(request) => self.server()?.send(&request),
                None => Ok(()),
            }
        };
        thread::scope(|scope| {
            let _cut = CutOnDrop(self);
            if H::CONNECTS_WITH_FIRST_REQUEST {
                copy_request()?;
            }
            let (server, hooks) = (self.server()?, &hooks);
            scope.spawn(move || self.copy_replies(server, hooks));
            loop {
                copy_request()?;
            }
        })
    }

    pub(super) fn cut(&self) {
        let mut is_cut = lock(&self.is_cut);
        *is_cut = true;
        for side in self.server.get().into_iter().chain([&self.client]) {
            // This fails only if the side has closed already.
            let _ = side.socket.shutdown(Shutdown::Both);
        }
    }

    fn copy_replies(&self, server: &ProxySide, hooks: &Mutex<impl ProxyHooks>) -> io::Result<()> {
        let _cut = CutOnDrop(self);
        let mut replies = MessageReader::new(&server.socket);
        loop {
            let reply = replies.next(hooks)?;
            let action = lock(hooks).on_reply(&reply);
            if let Some(reply) = apply(action, reply, server)? {
                self.client.send(&reply)?;
            }
        }
    }

    /// The side of the server. The first call connects to it.
    fn server(&self) -> io::Result<&ProxySide> {
        if let Some(server) = self.server.get() {
            return Ok(server);
        }
        let server = match &self.target {
            ProxyTarget::Port(address) => {
                let stream = TcpStream::connect(address)?;
                stream.set_nodelay(true)?;
                ProxySide::new(stream)
            }
            ProxyTarget::Socket(path) => ProxySide::new(UnixStream::connect(path)?),
        };
        let is_cut = lock(&self.is_cut);
        if *is_cut {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        Ok(self.server.get_or_init(|| server))
    }
}

/// Returns the bytes that the receiver of the message gets.
fn apply(action: ProxyAction, message: Vec<u8>, sender: &ProxySide) -> io::Result<Option<Vec<u8>>> {
    match action {
        ProxyAction::Pass => Ok(Some(message)),
        ProxyAction::Pause(wait) => {
            wait();
            Ok(Some(message))
        }
        ProxyAction::Replace(bytes) => Ok(Some(bytes)),
        ProxyAction::Answer(bytes) => sender.send(&bytes).map(|()| None),
        ProxyAction::Drop => Ok(None),
        ProxyAction::Cut => Err(io::ErrorKind::ConnectionAborted.into()),
    }
}

impl ProxySide {
    fn new(stream: impl Into<OwnedFd>) -> Self {
        Self { socket: Socket::from(stream.into()), writing: Mutex::new(()) }
    }

    fn send(&self, bytes: &[u8]) -> io::Result<()> {
        let _writing = lock(&self.writing);
        (&self.socket).write_all(bytes)
    }
}

impl<'a> MessageReader<'a> {
    fn new(socket: &'a Socket) -> Self {
        Self { socket, chunk: vec![0; READ_LEN], received: Vec::new() }
    }

    fn next(&mut self, hooks: &Mutex<impl ProxyHooks>) -> io::Result<Vec<u8>> {
        loop {
            if !self.received.is_empty()
                && let Some(len) = lock(hooks).message_len(&self.received)
                && len <= self.received.len()
            {
                let rest = self.received.split_off(len);
                return Ok(std::mem::replace(&mut self.received, rest));
            }
            match self.socket.read(&mut self.chunk)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                len => self.received.extend_from_slice(&self.chunk[..len]),
            }
        }
    }
}

impl Drop for CutOnDrop<'_> {
    fn drop(&mut self) {
        self.0.cut();
    }
}
