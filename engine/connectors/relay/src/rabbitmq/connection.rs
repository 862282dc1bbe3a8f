//! One connection with one channel. It has no task, so its owner must call
//! [`AmqpConnection::transfer`] at least every few seconds.

use std::io;
use std::time::Duration;

use amq_protocol::frame::{AMQPFrame, frame_len, gen_frame, parse_frame};
use amq_protocol::protocol::{AMQPClass, channel, connection};
use amq_protocol::types::{AMQPValue, FieldTable};
use bytes::{Buf, BytesMut};
use sluice_client::certificates::TlsSettingNames;
use thiserror::Error;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep_until};

use crate::socket::{DestinationSocket, SocketError, TargetSyntaxError};

pub(super) const TLS_FLAGS: TlsSettingNames = TlsSettingNames {
    authorities: "--rabbitmq-trust",
    client_certificate: "--rabbitmq-certificate and --rabbitmq-key",
};

pub(super) const CHANNEL: u16 = 1;

/// The default of RabbitMQ, in bytes.
pub(super) const FRAME_LEN_MAX: u32 = 128 << 10;

/// The shortest timeout that RabbitMQ recommends.
pub(super) const HEARTBEAT_SECONDS: u16 = 5;

/// A server that sends nothing for this long is given up.
const SILENCE_MAX: Duration = Duration::from_secs(2 * HEARTBEAT_SECONDS as u64);

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Error)]
pub(super) enum AmqpError {
    #[error(transparent)]
    Socket(#[from] SocketError),
    #[error(transparent)]
    PasswordFile(#[from] TargetSyntaxError),
    #[error("it does not answer in AMQP 0-9-1. The usual ports are 5672, and 5671 for amqps://")]
    Protocol,
    #[error("it offers no login with a password: add PLAIN to its auth_mechanisms")]
    NoPlainLogin,
    /// The server has closed the channel or the connection.
    #[error("{text} ({code})")]
    Closed { code: u16, text: String },
    #[error("it has confirmed no message for {0:?}. A quorum queue may have lost its majority")]
    Unconfirmed(Duration),
    #[error("it blocks all publishers: {0}")]
    Blocked(String),
    #[error(
        "no queue takes event {sequence} with the routing key {kind}. Bind a queue to the \
         exchange, create one with --queue, or select other kinds with --kinds"
    )]
    Unroutable { sequence: u64, kind: &'static str },
    #[error("a queue has rejected event {sequence}, because it is full or unavailable")]
    Rejected { sequence: u64 },
}

#[derive(Debug)]
pub(super) struct AmqpConnection {
    socket: Box<dyn DestinationSocket>,
    input: BytesMut,
    output: Vec<u8>,
    received_at: Instant,
    heartbeat_at: Instant,
    /// Why the server does not read at present.
    pub(super) blocked_by: Option<String>,
}

impl AmqpConnection {
    pub(super) fn new(socket: Box<dyn DestinationSocket>) -> Self {
        Self {
            socket,
            input: BytesMut::new(),
            output: Vec::new(),
            received_at: Instant::now(),
            heartbeat_at: Instant::now() + Duration::from_secs(HEARTBEAT_SECONDS.into()),
            blocked_by: None,
        }
    }

    pub(super) fn queue_frame(&mut self, frame: &AMQPFrame) {
        let written = gen_frame(frame)(std::mem::take(&mut self.output).into());
        self.output = written.expect("the names in a frame were checked").write;
    }

    pub(super) fn queue_method(&mut self, method: AMQPClass) {
        let channel = if matches!(method, AMQPClass::Connection(_)) { 0 } else { CHANNEL };
        self.queue_frame(&AMQPFrame::Method(channel, method));
    }

    /// Sends a method, and returns the next one from the server.
    pub(super) async fn call(&mut self, method: AMQPClass) -> Result<AMQPClass, AmqpError> {
        self.queue_method(method);
        self.await_method().await
    }

    pub(super) async fn await_method(&mut self) -> Result<AMQPClass, AmqpError> {
        loop {
            if let Some(method) = self.take_method()? {
                return Ok(method);
            }
            self.transfer().await?;
        }
    }

    /// Returns the next method that has arrived. The content of returned messages is skipped.
    pub(super) fn take_method(&mut self) -> Result<Option<AMQPClass>, AmqpError> {
        use connection::AMQPMethod::{Blocked, Close, Unblocked};
        while let Some(frame) = self.take_frame()? {
            let AMQPFrame::Method(_, method) = frame else { continue };
            match method {
                AMQPClass::Connection(Blocked(it)) => self.blocked_by = Some(it.reason.into()),
                AMQPClass::Connection(Unblocked(_)) => self.blocked_by = None,
                AMQPClass::Connection(Close(connection::Close {
                    reply_code, reply_text, ..
                }))
                | AMQPClass::Channel(channel::AMQPMethod::Close(channel::Close {
                    reply_code,
                    reply_text,
                    ..
                })) => return Err(AmqpError::Closed { code: reply_code, text: reply_text.into() }),
                method => return Ok(Some(method)),
            }
        }
        Ok(None)
    }

    fn take_frame(&mut self) -> Result<Option<AMQPFrame>, AmqpError> {
        // The types of frames. HTTP, TLS and other versions of AMQP start with other bytes.
        if self.input.first().is_some_and(|byte| !matches!(byte, 1..=3 | 8)) {
            return Err(AmqpError::Protocol);
        }
        match frame_len(&self.input[..]) {
            Ok(len) if len > FRAME_LEN_MAX.into() => Err(AmqpError::Protocol),
            Ok(len) if len <= self.input.len() as u64 => {
                let (_, frame) = parse_frame(&self.input[..]).map_err(|_| AmqpError::Protocol)?;
                self.input.advance(len as usize);
                Ok(Some(frame))
            }
            _ => Ok(None),
        }
    }

    /// Writes the queued frames until bytes arrive or a heartbeat is due. Cancel safe.
    pub(super) async fn transfer(&mut self) -> Result<(), SocketError> {
        if self.heartbeat_at <= Instant::now() {
            self.heartbeat_at = Instant::now() + HEARTBEAT_INTERVAL;
            if self.output.is_empty() {
                self.queue_frame(&AMQPFrame::Heartbeat);
            }
        }
        let (mut reader, mut writer) = tokio::io::split(&mut self.socket);
        let writing = async {
            while !self.output.is_empty() {
                match writer.write(&self.output).await? {
                    0 => return Err(io::Error::from(io::ErrorKind::WriteZero)),
                    len => self.output.drain(..len),
                };
            }
            writer.flush().await
        };
        // If a write fails, the read returns the server's reason, or fails too.
        let writing = async {
            let _ = writing.await;
            std::future::pending::<()>().await;
        };
        self.input.reserve(16 << 10);
        let silent_at = self.received_at + SILENCE_MAX;
        tokio::select! {
            biased;
            () = writing => {}
            read = reader.read_buf(&mut self.input) => match read {
                Ok(0) => return Err(SocketError::Network("it has closed the connection".into())),
                Ok(_) => self.received_at = Instant::now(),
                Err(error) => return Err(SocketError::new(&error, TLS_FLAGS)),
            },
            () = sleep_until(silent_at) => return Err(SocketError::Timeout(SILENCE_MAX)),
            () = sleep_until(self.heartbeat_at) => {}
        }
        Ok(())
    }
}

pub(super) fn text_table<T: Into<Vec<u8>>>(
    fields: impl IntoIterator<Item = (&'static str, T)>,
) -> FieldTable {
    let mut table = FieldTable::default();
    for (name, text) in fields {
        let bytes: Vec<u8> = text.into();
        table.insert(name.into(), AMQPValue::LongString(bytes.into()));
    }
    table
}
