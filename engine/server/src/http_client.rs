//! A minimal HTTP client for the ops port, used by the command line and by tests.
//!
//! It uses HTTP/1.0, so the response is never chunked, and it ends when the server closes the
//! connection.
//!
//! Deliberately not here: all other features of HTTP.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};
use sluice_client::ClientTls;

use crate::tls_mismatch::{TlsMismatch, explain_tls_error};

/// The maximum size of a response. `/metrics` needs about a tenth of it.
const RESPONSE_BYTES_MAX: u64 = 1 << 20;

/// The maximum size of the status line and headers.
const HEAD_BYTES_MAX: usize = 16 * 1024;

/// The first byte of a TLS alert. A port with TLS answers a request without TLS with an alert.
const TLS_ALERT: u8 = 0x15;

/// The body of a response. It may have any length.
pub type OpsBody = BufReader<Box<dyn Read + Send>>;

/// How a client proves its account, and which servers it trusts. The default has no token and no
/// TLS. There is no `Debug`, because the token is secret.
#[derive(Clone, Default)]
pub struct OpsCredentials {
    /// The token. It is empty if there is none.
    pub token: String,
    /// The TLS settings. `None` for a port without TLS.
    pub tls: Option<ClientTls>,
}

impl OpsCredentials {
    /// Sends a GET request and returns the status and the body.
    ///
    /// # Errors
    /// The I/O error, [`io::ErrorKind::InvalidInput`] if the token cannot be sent, or
    /// [`io::ErrorKind::InvalidData`] if the handshake fails or the response is not HTTP.
    pub fn get(&self, address: &str, path: &str, timeout: Duration) -> io::Result<(u16, String)> {
        let (status, response) = self.get_streaming(address, path, timeout, timeout)?;
        let mut body = String::new();
        response.take(RESPONSE_BYTES_MAX).read_to_string(&mut body)?;
        Ok((status, body))
    }

    /// Sends a GET request and returns the status and the body as a stream. `timeout` applies to
    /// connecting, to each step of the TLS handshake and to each write. `read_timeout` applies to
    /// each read of the response.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub fn get_streaming(
        &self,
        address: &str,
        path: &str,
        timeout: Duration,
        read_timeout: Duration,
    ) -> io::Result<(u16, OpsBody)> {
        let request = format!("GET {path} HTTP/1.0\r\nHost: {address}\r\n{}\r\n", self.header()?);
        self.send(address, &request, timeout, read_timeout)
    }

    /// Sends a POST request with a JSON text, and returns the status and the body as a stream.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub fn post_json(
        &self,
        address: &str,
        path: &str,
        json: &str,
        timeout: Duration,
    ) -> io::Result<(u16, OpsBody)> {
        let request = format!(
            "POST {path} HTTP/1.0\r\nHost: {address}\r\nContent-Type: application/json\r\n\
             Content-Length: {}\r\n{}\r\n{json}",
            json.len(),
            self.header()?
        );
        self.send(address, &request, timeout, timeout)
    }

    fn send(
        &self,
        address: &str,
        request: &str,
        timeout: Duration,
        read_timeout: Duration,
    ) -> io::Result<(u16, OpsBody)> {
        let mut socket = connect(address, timeout)?;
        socket.set_read_timeout(Some(timeout))?;
        socket.set_write_timeout(Some(timeout))?;
        let Some(tls) = &self.tls else {
            socket.write_all(request.as_bytes())?;
            socket.set_read_timeout(Some(read_timeout))?;
            return read_head(Box::new(socket), address);
        };
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
        let connection = ClientConnection::new(tls.config(), name.map_err(io::Error::other)?);
        let mut stream = StreamOwned::new(connection.map_err(io::Error::other)?, socket);
        stream
            .write_all(request.as_bytes())
            .and_then(|()| stream.flush())
            .map_err(explain_tls_error)?;
        stream.sock.set_read_timeout(Some(read_timeout))?;
        read_head(Box::new(stream), address)
    }

    /// The line with the header `Authorization`. It is empty without a token.
    fn header(&self) -> io::Result<String> {
        if !self.token.bytes().all(|byte| byte.is_ascii_graphic()) {
            let why = "the token contains a space, a line break or a character that is not ASCII";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        Ok(match self.token.as_str() {
            "" => String::new(),
            token => format!("Authorization: Bearer {token}\r\n"),
        })
    }
}

/// [`OpsCredentials::get`] without a token and without TLS.
///
/// # Errors
/// As [`OpsCredentials::get`].
pub fn get(address: &str, path: &str, timeout: Duration) -> io::Result<(u16, String)> {
    OpsCredentials::default().get(address, path, timeout)
}

/// [`OpsCredentials::get_streaming`] without a token and without TLS.
///
/// # Errors
/// As [`OpsCredentials::get`].
pub fn get_streaming(
    address: &str,
    path: &str,
    timeout: Duration,
    read_timeout: Duration,
) -> io::Result<(u16, OpsBody)> {
    OpsCredentials::default().get_streaming(address, path, timeout, read_timeout)
}

/// Reads the status line and the headers. Returns the status and the body.
fn read_head(stream: Box<dyn Read + Send>, address: &str) -> io::Result<(u16, OpsBody)> {
    let not_http = || {
        io::Error::new(io::ErrorKind::InvalidData, format!("{address} did not answer with HTTP"))
    };
    let mut response = BufReader::with_capacity(HEAD_BYTES_MAX, stream);
    if response.fill_buf()?.first() == Some(&TLS_ALERT) {
        return Err(TlsMismatch::io_error("this port requires TLS".to_owned()));
    }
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
