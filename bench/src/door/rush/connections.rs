//! The TLS connections that all visitors share, as behind a CDN. A request waits for a free one.

use std::cell::{Cell, RefCell};
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use serde_json::Value;
use sluice_client::certificates::client_config;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use crate::door::http::{DoorIdentity, keep_cookie};

type DoorStream = BufReader<TlsStream<TcpStream>>;

pub(super) struct DoorConnections {
    door: SocketAddr,
    connector: TlsConnector,
    idle: RefCell<Vec<DoorStream>>,
    permits: Semaphore,
    /// The number of answered requests.
    pub(super) requests: Cell<u64>,
}

#[derive(Default)]
pub(super) struct DoorAnswer {
    pub(super) status: u16,
    pub(super) location: String,
    pub(super) json: Value,
}

impl DoorConnections {
    pub(super) fn new(door: SocketAddr, authority: &Path, count: usize) -> io::Result<Self> {
        let mut roots = RootCertStore::empty();
        let certificate = CertificateDer::from_pem_file(authority).map_err(io::Error::other)?;
        roots.add(certificate).map_err(io::Error::other)?;
        let config = client_config(roots, None).map_err(io::Error::other)?;
        Ok(Self {
            door,
            connector: Arc::new(config).into(),
            idle: RefCell::default(),
            permits: Semaphore::new(count),
            requests: Cell::new(0),
        })
    }

    /// `line` is the method and the target.
    pub(super) async fn send(
        &self,
        sender: &mut DoorIdentity,
        line: &str,
        headers: &str,
        body: &str,
    ) -> io::Result<DoorAnswer> {
        let _permit = self.permits.acquire().await.map_err(io::Error::other)?;
        let request = sender.request(line, headers, body);
        loop {
            let idle = self.idle.borrow_mut().pop();
            let was_idle = idle.is_some();
            let mut stream = match idle {
                Some(stream) => stream,
                None => Box::pin(self.connect()).await?,
            };
            match exchange(&mut stream, &request, &mut sender.cookies).await {
                // The door closes a connection that has been idle for long.
                Err(_) if was_idle => {}
                Err(error) => return Err(error),
                Ok(answer) => {
                    self.idle.borrow_mut().push(stream);
                    self.requests.update(|count| count + 1);
                    return Ok(answer);
                }
            }
        }
    }

    async fn connect(&self) -> io::Result<DoorStream> {
        let socket = TcpStream::connect(self.door).await?;
        socket.set_nodelay(true)?;
        Ok(BufReader::new(self.connector.connect(self.door.ip().into(), socket).await?))
    }
}

async fn exchange(
    stream: &mut DoorStream,
    request: &str,
    cookies: &mut Vec<String>,
) -> io::Result<DoorAnswer> {
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    let (mut answer, mut length, mut line) = (DoorAnswer::default(), 0, String::new());
    loop {
        line.clear();
        if stream.read_line(&mut line).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        match line.trim_end().split_once(' ') {
            None => break,
            Some(("HTTP/1.1", it)) => answer.status = it[..3].parse().map_err(io::Error::other)?,
            Some(("content-length:", it)) => length = it.parse().map_err(io::Error::other)?,
            Some(("location:", it)) => it.clone_into(&mut answer.location),
            Some(("set-cookie:", it)) => keep_cookie(cookies, it),
            Some(_) => {}
        }
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await?;
    Ok(DoorAnswer { json: serde_json::from_slice(&body).unwrap_or_default(), ..answer })
}
