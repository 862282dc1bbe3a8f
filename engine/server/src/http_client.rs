//! A minimal HTTP client for the ops port, used by the command line and by tests.
//!
//! It uses HTTP/1.0, so the response is never chunked, and it ends when the server closes the
//! connection.
//!
//! Deliberately not here: all other features of HTTP.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

/// The maximum size of a response. `/metrics` needs about a tenth of it.
const RESPONSE_BYTES_MAX: u64 = 1 << 20;

/// The maximum size of the status line and headers.
const HEAD_BYTES_MAX: usize = 16 * 1024;

/// Sends a GET request and returns the status and the body.
///
/// # Errors
/// The I/O error, or [`io::ErrorKind::InvalidData`] if the response is not HTTP.
pub fn get(address: &str, path: &str, timeout: Duration) -> io::Result<(u16, String)> {
    let (status, response) = get_streaming(address, path, timeout, timeout)?;
    let mut body = String::new();
    response.take(RESPONSE_BYTES_MAX).read_to_string(&mut body)?;
    Ok((status, body))
}

/// Sends a GET request and returns the status and the body as a stream, which may have any length.
/// `timeout` applies to connecting and to each write, `read_timeout` to each read.
///
/// # Errors
/// As [`get`].
pub fn get_streaming(
    address: &str,
    path: &str,
    timeout: Duration,
    read_timeout: Duration,
) -> io::Result<(u16, BufReader<TcpStream>)> {
    let mut stream = connect(address, timeout)?;
    stream.set_read_timeout(Some(read_timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    write!(stream, "GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n")?;
    let not_http = || {
        io::Error::new(io::ErrorKind::InvalidData, format!("{address} did not answer with HTTP"))
    };
    let mut response = BufReader::with_capacity(HEAD_BYTES_MAX, stream);
    let (mut line, mut status, mut head_bytes_left) = (String::new(), None, HEAD_BYTES_MAX);
    loop {
        line.clear();
        let len = (&mut response).take(head_bytes_left as u64).read_line(&mut line)?;
        head_bytes_left -= len;
        match line.trim_end() {
            "" if len > 0 => break,
            "" => return Err(not_http()),
            head if status.is_none() => {
                let code = head.strip_prefix("HTTP/1.").and_then(|rest| rest.split(' ').nth(1));
                status = Some(code.and_then(|code| code.parse().ok()).ok_or_else(not_http)?);
            }
            _ => {}
        }
    }
    Ok((status.ok_or_else(not_http)?, response))
}

/// Connects to the first address of a host name that accepts the connection. `timeout` applies to
/// each attempt.
pub(crate) fn connect(address: &str, timeout: Duration) -> io::Result<TcpStream> {
    let mut last_error =
        io::Error::new(io::ErrorKind::NotFound, format!("{address} has no IP address"));
    for address in address.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, timeout) {
            Ok(stream) => return Ok(stream),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}
