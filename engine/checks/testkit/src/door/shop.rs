//! A shop that answers each request with the request itself.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

/// Dropping it closes its port. On a Mac, a test program may open only 256 files.
pub struct EchoShop {
    pub address: SocketAddr,
    heads: Arc<Mutex<Vec<String>>>,
    is_closed: Arc<AtomicBool>,
}

impl EchoShop {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let shop = Self { address, heads: Arc::default(), is_closed: Arc::default() };
        let (heads, is_closed) = (Arc::clone(&shop.heads), Arc::clone(&shop.is_closed));
        thread::spawn(move || {
            let is_open = |_: &io::Result<TcpStream>| !is_closed.load(Ordering::SeqCst);
            for socket in listener.incoming().take_while(is_open).flatten() {
                let heads = Arc::clone(&heads);
                thread::spawn(move || serve(socket, &heads));
            }
        });
        shop
    }

    /// The heads of all requests that have reached it, except the probes of doors.
    pub fn heads(&self) -> Vec<String> {
        self.heads.lock().unwrap().clone()
    }
}

impl Drop for EchoShop {
    fn drop(&mut self) {
        self.is_closed.store(true, Ordering::SeqCst);
        // A connection wakes the thread that waits for one.
        _ = TcpStream::connect(self.address);
    }
}

/// The value of a header in the head of a request or a response.
pub fn header_in<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    let mut headers = head.lines().filter_map(|line| line.split_once(':'));
    headers.find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

pub fn is_probe(head: &str) -> bool {
    header_in(head, "user-agent") == Some("sluice-door-health")
}

pub fn read_head(reader: &mut impl BufRead) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if reader.read_line(&mut head)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(head)
}

fn serve(mut socket: TcpStream, heads: &Mutex<Vec<String>>) -> io::Result<()> {
    let mut reader = BufReader::new(socket.try_clone()?);
    let head = read_head(&mut reader)?;
    if !is_probe(&head) {
        heads.lock().unwrap().push(head.clone());
    }
    let length = header_in(&head, "content-length").map_or(0, |it| it.parse().unwrap());
    if header_in(&head, "upgrade").is_some() {
        // The answer to the sample key of RFC 6455.
        socket.write_all(
            b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
              Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n",
        )?;
        return io::copy(&mut reader, &mut socket).map(drop);
    }
    let mut body = reader.take(length);
    if head.contains("/siteverify") {
        let form = io::read_to_string(body)?;
        let verdict = match form.split('&').collect::<Vec<_>>()[..] {
            ["secret=s3cret", "response=person", "remoteip=192%2E0%2E2%2E1", ..] => {
                r#"{"success":true}"#
            }
            ["secret=s3cret", ..] => {
                r#"{"success":false,"error-codes":["invalid-input-response"]}"#
            }
            _ => r#"{"success":false,"error-codes":["invalid-input-secret"]}"#,
        };
        return write!(socket, "HTTP/1.0 200 OK\r\n\r\n{verdict}");
    }
    if head.starts_with("GET /checkout/account") {
        return write!(socket, "HTTP/1.0 401 Unauthorized\r\n\r\n");
    }
    if head.contains(" /checkout/cookies") {
        let cookie = format!("Set-Cookie: seen={}\r\n", "a".repeat(40));
        return write!(socket, "HTTP/1.0 200 OK\r\n{}\r\n", cookie.repeat(120));
    }
    if head.starts_with("POST /count") {
        let count = io::copy(&mut body, &mut io::sink())?;
        return write!(socket, "HTTP/1.0 200 OK\r\n\r\n{count}");
    }
    let total = head.len() as u64 + length;
    write!(
        socket,
        "HTTP/1.1 200 OK\r\nConnection: close, X-Hop\r\nX-Hop: 1\r\nContent-Length: {total}\r\n\r\n{head}"
    )?;
    io::copy(&mut body, &mut socket).map(drop)
}
