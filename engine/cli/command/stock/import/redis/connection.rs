//! The connection to the Redis of a shop, in RESP2. It never reconnects, because a new connection
//! would have lost its watched keys.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, ValueHint};
use percent_encoding::percent_decode_str;
use sluice_client::ServerAddress;
use sluice_client::certificates::{
    CertificateFileError, ClientCertificate, TlsSettingNames, client_config, explain_handshake,
    read_authorities, system_authorities,
};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::command::input::file::{read_input, usage_error};
use crate::command::output::{CommandError, Exit, printable};

/// The elements that one step of a scan examines. Redis needs about a millisecond for them.
pub(super) const SCAN_COUNT: &[u8] = b"1000";

/// The commands that are sent together, and share the deadline.
const PIPELINE_MAX: usize = 512;

/// The bytes of a line or a string, and the nested arrays, beyond which a reply is refused.
const STRING_LEN_MAX: usize = 16 << 20;
const DEPTH_MAX: u8 = 8;

const TLS_FLAGS: TlsSettingNames =
    TlsSettingNames { authorities: "--redis-trust", client_certificate: "--redis-certificate" };

#[derive(Debug, Args)]
pub(super) struct RedisServerArgs {
    /// The primary Redis, such as redis://user@host:6379/0, or rediss://… for TLS
    url: String,
    /// Read the password for Redis from this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    redis_password_file: Option<PathBuf>,
    /// Trust only the certificate authorities in this file for Redis [default: those of the
    /// operating system]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    redis_trust: Option<PathBuf>,
    /// Send the client certificate in this file to Redis
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "redis_key")]
    redis_certificate: Option<PathBuf>,
    /// File with the private key of --redis-certificate
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[arg(requires = "redis_certificate")]
    redis_key: Option<PathBuf>,
}

impl RedisServerArgs {
    /// No error quotes the URL, which may have a password.
    pub(super) fn server(&self, deadline: Duration) -> Result<RedisSource, CommandError> {
        let invalid = || usage_error("write the address of Redis as redis://user@host:6379/0");
        let (scheme, rest) = self.url.split_once("://").unwrap_or(("redis", &self.url));
        let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (host, database) = rest.split_once('/').unwrap_or((rest, ""));
        let port = if host.contains(':') && !host.ends_with(']') { "" } else { ":6379" };
        let address = format!("{host}{port}").parse().map_err(|_| invalid())?;
        let tls = match (scheme, &self.redis_trust, &self.redis_key) {
            ("rediss", ..) => Some(self.tls().map_err(|error| usage_error(error.to_string()))?),
            ("redis", None, None) => None,
            ("redis", ..) => return Err(usage_error("certificates need TLS: write rediss://")),
            _ => return Err(invalid()),
        };
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let [user, mut password] =
            [user, password].map(|it| Vec::from_iter(percent_decode_str(it)));
        if let Some(path) = &self.redis_password_file {
            let text = read_input(path, |input| io::read_to_string(input))?;
            let secret = sluice_input::read_secret(&text);
            if secret.lines().count() != 1 {
                return Err(usage_error(
                    "--redis-password-file must have the password as its only line",
                ));
            }
            password = secret.into();
        }
        let mut greeting = match (user.is_empty(), password.is_empty()) {
            (true, true) => Vec::new(),
            (true, false) => vec![command("AUTH", &[&password])],
            (false, _) => vec![command("AUTH", &[&user, &password])],
        };
        if !matches!(database, "" | "0") {
            database.parse::<u32>().map_err(|_| invalid())?;
            greeting.push(command("SELECT", &[database.as_bytes()]));
        }
        Ok(RedisSource { address, tls, greeting, deadline })
    }

    fn tls(&self) -> Result<TlsConnector, CertificateFileError> {
        let own = self.redis_trust.as_deref().map(read_authorities).transpose()?;
        let client = self.redis_certificate.clone().zip(self.redis_key.clone());
        let client = client.map(|(certificate, key)| ClientCertificate { certificate, key });
        Ok(Arc::new(client_config(own.unwrap_or_else(system_authorities), client.as_ref())?).into())
    }
}

pub(super) struct RedisSource {
    address: ServerAddress,
    tls: Option<TlsConnector>,
    greeting: Vec<Vec<u8>>,
    deadline: Duration,
}

impl RedisSource {
    pub(super) async fn connect(&self) -> Result<SourceConnection<'_>, CommandError> {
        let socket = BufReader::with_capacity(64 << 10, self.in_time(self.open()).await?);
        let mut connection = SourceConnection { server: self, socket };
        for step in &self.greeting {
            connection.call(step.clone()).await?;
        }
        connection.check_role().await?;
        Ok(connection)
    }

    async fn open(&self) -> io::Result<Box<dyn SourceSocket>> {
        let socket = TcpStream::connect(self.address.to_string()).await?;
        socket.set_nodelay(true)?;
        let Some(tls) = &self.tls else { return Ok(Box::new(socket)) };
        let name = self.address.host().to_owned().try_into().map_err(io::Error::other)?;
        Ok(Box::new(tls.connect(name, socket).await?))
    }

    async fn in_time<T>(
        &self,
        work: impl Future<Output = io::Result<T>>,
    ) -> Result<T, CommandError> {
        let result = timeout(self.deadline, work).await.unwrap_or_else(|late| Err(late.into()));
        result.map_err(|error| match explain_handshake(&error, TLS_FLAGS) {
            Some(why) => usage_error(format!("TLS to Redis failed: {why}")),
            None => unavailable(format!(
                "Redis at {} does not answer: {error}. Check the address, and write rediss:// \
                exactly if it uses TLS",
                self.address
            )),
        })
    }
}

trait SourceSocket: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> SourceSocket for T {}

#[derive(Debug)]
pub(super) enum SourceReply {
    Missing,
    /// A string or a number.
    Text(Vec<u8>),
    List(Vec<Self>),
    Error(String),
}

impl SourceReply {
    pub(super) fn checked(self) -> Result<Self, CommandError> {
        let Self::Error(text) = &self else { return Ok(self) };
        let message = format!("Redis answers: {}", printable(text.trim_end_matches('.')));
        Err(match text.split(' ').next() {
            Some("LOADING" | "BUSY") => unavailable(message),
            Some("NOAUTH") => usage_error(message).with_advice("Use --redis-password-file"),
            _ => usage_error(message),
        })
    }

    pub(super) fn text(self) -> Result<Vec<u8>, CommandError> {
        if let Self::Text(text) = self.checked()? { Ok(text) } else { Err(unexpected()) }
    }

    /// The elements of one step of a scan, and the cursor unless it was the last step.
    pub(super) fn page(self) -> Result<ScanPage, CommandError> {
        let Self::List(parts) = self.checked()? else { return Err(unexpected()) };
        let Ok([Self::Text(cursor), Self::List(elements)]) = <[Self; 2]>::try_from(parts) else {
            return Err(unexpected());
        };
        let elements = elements.into_iter().map(Self::text).collect::<Result<_, _>>()?;
        Ok(ScanPage { elements, next: (cursor != b"0").then_some(cursor) })
    }
}

pub(super) struct ScanPage {
    pub(super) elements: Vec<Vec<u8>>,
    pub(super) next: Option<Vec<u8>>,
}

pub(super) struct SourceConnection<'a> {
    server: &'a RedisSource,
    socket: BufReader<Box<dyn SourceSocket>>,
}

impl SourceConnection<'_> {
    pub(super) async fn call(&mut self, command: Vec<u8>) -> Result<SourceReply, CommandError> {
        self.call_all(vec![command]).await?.remove(0).checked()
    }

    /// Returns one reply for each command, which may be an error.
    pub(super) async fn call_all(
        &mut self,
        commands: Vec<Vec<u8>>,
    ) -> Result<Vec<SourceReply>, CommandError> {
        let server = self.server;
        let mut replies = Vec::with_capacity(commands.len());
        for chunk in commands.chunks(PIPELINE_MAX) {
            let exchange = async {
                self.socket.write_all(&chunk.concat()).await?;
                self.socket.flush().await?;
                for _ in chunk {
                    replies.push(self.receive(0).await?);
                }
                Ok(())
            };
            server.in_time(exchange).await?;
        }
        Ok(replies)
    }

    /// Refuses a server that may lack keys or their newest values.
    pub(super) async fn check_role(&mut self) -> Result<(), CommandError> {
        // Each user may send HELLO, but versions before 6 lack it.
        let facts = match self.call_all(vec![command("HELLO", &[b"2"])]).await?.remove(0) {
            SourceReply::List(fields) => {
                Vec::from_iter(fields.into_iter().filter_map(|it| it.text().ok())).join(&b':')
            }
            _ => self.call(command("INFO", &[])).await?.text()?,
        };
        let facts = String::from_utf8_lossy(&facts);
        let what = if facts.contains("mode:cluster") {
            "is a node of a Redis Cluster, and has only a part of the keys"
        } else if facts.contains("mode:sentinel") {
            "is a Sentinel"
        } else if !facts.contains("role:master") {
            "is a replica, and may lack the last sales"
        } else {
            return Ok(());
        };
        Err(usage_error(format!("{} {what}: name a primary with all keys", self.server.address)))
    }

    async fn receive(&mut self, depth: u8) -> io::Result<SourceReply> {
        let invalid = || io::Error::other("its reply is too large, or not one of Redis");
        let mut line = Vec::new();
        (&mut self.socket).take(STRING_LEN_MAX as u64).read_until(b'\n', &mut line).await?;
        let [marker, rest @ .., b'\r', b'\n'] = &line[..] else {
            return Err(io::Error::other("the connection has ended"));
        };
        Ok(match (marker, integer(rest).map(usize::try_from)) {
            (b'+' | b':', _) => SourceReply::Text(rest.into()),
            (b'-', _) => SourceReply::Error(String::from_utf8_lossy(rest).into()),
            (b'$' | b'*', Some(Err(_))) => SourceReply::Missing,
            (b'$', Some(Ok(len @ ..=STRING_LEN_MAX))) => {
                line.resize(len + 2, 0);
                self.socket.read_exact(&mut line).await?;
                line.truncate(len);
                SourceReply::Text(line)
            }
            (b'*', Some(Ok(len))) if depth < DEPTH_MAX => {
                let mut elements = Vec::new();
                for _ in 0..len {
                    elements.push(Box::pin(self.receive(depth + 1)).await?);
                }
                SourceReply::List(elements)
            }
            _ => return Err(invalid()),
        })
    }
}

pub(super) fn command(name: &str, arguments: &[&[u8]]) -> Vec<u8> {
    let mut bytes = format!("*{}\r\n", arguments.len() + 1).into_bytes();
    for word in [name.as_bytes()].iter().chain(arguments) {
        bytes.extend([format!("${}\r\n", word.len()).as_bytes(), word, b"\r\n"].concat());
    }
    bytes
}

pub(super) fn integer(text: &[u8]) -> Option<i64> {
    str::from_utf8(text).ok()?.parse().ok()
}

fn unavailable(message: String) -> CommandError {
    CommandError::new(Exit::Unavailable, "redis_unavailable", message)
}

fn unexpected() -> CommandError {
    unavailable("the server does not answer as Redis does: connect without a proxy".to_owned())
}
