//! A minimal, blocking Redis client. It shares no code with the server, and can send any bytes.
//!
//! Deliberately not here: retries and logins. A test sends these commands itself.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};

use crate::TIMEOUT;

/// A reply in RESP2 or RESP3.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RespValue {
    /// A simple string.
    Simple(String),
    /// A bulk string.
    Bulk(String),
    /// An error, with its code.
    Error(String),
    /// An integer.
    Integer(i64),
    /// No value.
    Null,
    /// No array, in RESP2.
    NullArray,
    /// An array, or a message to a subscriber.
    Array(Vec<Self>),
    /// A set.
    Set(Vec<Self>),
    /// A map, as its keys and values in turns.
    Map(Vec<Self>),
}

impl RespValue {
    /// What a program would switch on: the first element of an array, the code of an error, or the
    /// text.
    pub fn status(&self) -> &str {
        match self {
            Self::Simple(text) | Self::Bulk(text) => text,
            Self::Error(text) => text.split(' ').next().unwrap_or_default(),
            Self::Array(values) => values.first().map_or("", Self::status),
            _ => "",
        }
    }

    /// The text of a bulk string.
    ///
    /// # Panics
    /// If this is another kind of reply.
    pub fn text(&self) -> &str {
        let Self::Bulk(text) = self else { panic!("{self:?} is not a bulk string") };
        text
    }

    /// The elements of an array or a set.
    ///
    /// # Panics
    /// If this is another kind of reply.
    pub fn elements(&self) -> &[Self] {
        match self {
            Self::Array(elements) | Self::Set(elements) => elements,
            other => panic!("{other:?} is not an array or a set"),
        }
    }

    /// The field with this name, in a map or in the reply to a command `SLUICE.*`.
    ///
    /// # Panics
    /// If there is no such field.
    pub fn field(&self, name: &str) -> &Self {
        let pairs = match self {
            Self::Array(values) | Self::Map(values) => values[values.len() % 2..].chunks(2),
            other => panic!("{other:?} has no fields"),
        };
        let mut found = pairs.filter(|pair| pair[0].status() == name).map(|pair| &pair[1]);
        found.next().unwrap_or_else(|| panic!("{self:?} has no field {name}"))
    }
}

/// Encodes a command whose words are separated by spaces.
pub fn resp_command(line: &str) -> Vec<u8> {
    let words: String =
        line.split(' ').map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
    format!("*{}\r\n{words}", line.split(' ').count()).into_bytes()
}

/// One connection to a Redis port. Reads and writes fail after [`TIMEOUT`].
#[derive(Debug)]
pub struct RespClient(BufReader<TcpStream>);

impl RespClient {
    /// Connects.
    ///
    /// # Errors
    /// The I/O error.
    pub fn connect(address: impl ToSocketAddrs) -> io::Result<Self> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.set_write_timeout(Some(TIMEOUT))?;
        Ok(Self(BufReader::with_capacity(1024, stream)))
    }

    /// Sends a command, and reads its reply.
    ///
    /// # Errors
    /// The I/O error.
    pub fn call(&mut self, line: &str) -> io::Result<RespValue> {
        self.send(&resp_command(line))?;
        self.receive()
    }

    /// Sends bytes.
    ///
    /// # Errors
    /// The I/O error.
    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.get_mut().write_all(bytes)
    }

    /// The socket.
    pub fn socket(&self) -> &TcpStream {
        self.0.get_ref()
    }

    /// Reads one reply.
    ///
    /// # Errors
    /// The I/O error, also if the server has closed the connection.
    ///
    /// # Panics
    /// If the reply is malformed.
    pub fn receive(&mut self) -> io::Result<RespValue> {
        let mut line = String::new();
        self.0.read_line(&mut line)?;
        let line = line.strip_suffix("\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
        let (marker, rest) = line.split_at(1);
        let number = || rest.parse::<i64>().unwrap_or_else(|_| panic!("{line:?} has no number"));
        let mut values = |count| (0..count).map(|_| self.receive()).collect::<io::Result<_>>();
        Ok(match marker {
            "+" => RespValue::Simple(rest.to_owned()),
            "-" => RespValue::Error(rest.to_owned()),
            ":" => RespValue::Integer(number()),
            "*" if rest == "-1" => RespValue::NullArray,
            "*" => RespValue::Array(values(number())?),
            ">" => RespValue::Array(values(number())?),
            "~" => RespValue::Set(values(number())?),
            "%" => RespValue::Map(values(2 * number())?),
            "$" if number() >= 0 => {
                let mut bytes = vec![0; number() as usize + 2];
                self.0.read_exact(&mut bytes)?;
                let text = bytes.strip_suffix(b"\r\n").expect("a bulk string ends with CRLF");
                RespValue::Bulk(String::from_utf8_lossy(text).into_owned())
            }
            "$" | "_" => RespValue::Null,
            _ => panic!("{line:?} is not a reply"),
        })
    }
}
