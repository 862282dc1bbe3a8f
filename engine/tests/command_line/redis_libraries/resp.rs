//! A small Redis client that keeps the type of each reply. It shares no code with the server.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use sluice_testkit::TIMEOUT;

/// A reply in RESP2 or RESP3.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TypedReply {
    Simple(String),
    Error(String),
    Integer(i64),
    Bulk(String),
    Array(Vec<Self>),
    Set(Vec<Self>),
    Map(Vec<(Self, Self)>),
}

/// A connection without TLS.
pub struct ReplayConnection(BufReader<TcpStream>);

impl TypedReply {
    /// The text of a bulk string.
    pub fn text(&self) -> &str {
        let Self::Bulk(text) = self else { panic!("{self:?} is not a bulk string") };
        text
    }

    /// The elements of an array or a set.
    pub fn elements(&self) -> &[Self] {
        let (Self::Array(elements) | Self::Set(elements)) = self else {
            panic!("{self:?} is not an array or a set")
        };
        elements
    }

    /// The value with this name in a map.
    pub fn field(&self, name: &str) -> &Self {
        let Self::Map(pairs) = self else { panic!("{self:?} is not a map") };
        let pair = pairs.iter().find(|(key, _)| key.text() == name);
        &pair.unwrap_or_else(|| panic!("{self:?} has no field {name}")).1
    }
}

impl ReplayConnection {
    pub fn open(port: u16) -> Self {
        let stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        Self(BufReader::new(stream))
    }

    /// Sends a command whose words are separated by spaces, and reads its reply.
    pub fn call(&mut self, command: &str) -> TypedReply {
        let [reply] = self.pipeline([command]);
        reply
    }

    /// Sends all commands with one write, and then reads their replies.
    pub fn pipeline<const N: usize>(&mut self, commands: [&str; N]) -> [TypedReply; N] {
        let mut bytes = Vec::new();
        for command in commands {
            write!(bytes, "*{}\r\n", command.split(' ').count()).unwrap();
            for word in command.split(' ') {
                write!(bytes, "${}\r\n{word}\r\n", word.len()).unwrap();
            }
        }
        self.0.get_mut().write_all(&bytes).unwrap();
        commands.map(|_| self.read())
    }

    fn read(&mut self) -> TypedReply {
        let mut line = String::new();
        self.0.read_line(&mut line).unwrap();
        let line = line.strip_suffix("\r\n").expect("the server keeps the connection open");
        let (marker, rest) = line.split_at(1);
        let len = || rest.parse::<usize>().unwrap();
        match marker {
            "+" => TypedReply::Simple(rest.to_owned()),
            "-" => TypedReply::Error(rest.to_owned()),
            ":" => TypedReply::Integer(rest.parse().unwrap()),
            "$" => {
                let mut bytes = vec![0; len() + 2];
                self.0.read_exact(&mut bytes).unwrap();
                assert_eq!(bytes.split_off(len()), b"\r\n");
                TypedReply::Bulk(String::from_utf8(bytes).unwrap())
            }
            "*" => TypedReply::Array((0..len()).map(|_| self.read()).collect()),
            "~" => TypedReply::Set((0..len()).map(|_| self.read()).collect()),
            "%" => TypedReply::Map((0..len()).map(|_| (self.read(), self.read())).collect()),
            _ => panic!("unexpected reply {line:?}"),
        }
    }
}
