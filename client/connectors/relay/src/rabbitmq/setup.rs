//! Logs in, creates what is missing, and opens a channel with publisher confirms.
//!
//! The server answers each method with its `…Ok`, or closes the channel, which is an error.

use amq_protocol::frame::{AMQPFrame, ProtocolVersion};
use amq_protocol::protocol::AMQPClass::{self, Channel, Confirm, Connection, Exchange, Queue};
use amq_protocol::protocol::{channel, confirm, connection, exchange, queue};
use amq_protocol::types::{AMQPValue, FieldTable};

use super::connection::{
    AmqpConnection, AmqpError, CHANNEL, FRAME_LEN_MAX, HEARTBEAT_SECONDS, TLS_FLAGS,
};
use super::target::RabbitmqTarget;
use crate::socket::{DestinationHost, DestinationTls};

pub(super) const ACCESS_REFUSED: u16 = 403;
const NOT_FOUND: u16 = 404;
pub(super) const PRECONDITION_FAILED: u16 = 406;
pub(super) const NOT_ALLOWED: u16 = 530;

#[derive(Debug)]
pub(super) struct ExchangeSettings {
    pub(super) source: String,
    pub(super) exchange: String,
    pub(super) queue: Option<String>,
}

pub(super) async fn open_channel(
    target: &RabbitmqTarget,
    host: &DestinationHost,
    settings: &ExchangeSettings,
) -> Result<AmqpConnection, AmqpError> {
    let tls = target.tls.as_ref().map(DestinationTls::read).transpose()?;
    let mut amqp = AmqpConnection::new(host.connect(tls, TLS_FLAGS).await?);
    log_in(&mut amqp, target).await?;
    amqp.call(Channel(channel::AMQPMethod::Open(channel::Open {}))).await?;
    let exchange = |passive| {
        Exchange(exchange::AMQPMethod::Declare(exchange::Declare {
            exchange: settings.exchange.as_str().into(),
            kind: "topic".into(),
            durable: true,
            passive,
            ..Default::default()
        }))
    };
    declare_if_missing(&mut amqp, exchange(true), exchange(false)).await?;
    if let Some(name) = settings.queue.as_deref() {
        let queue = |passive| {
            Queue(queue::AMQPMethod::Declare(queue::Declare {
                queue: name.into(),
                durable: true,
                passive,
                arguments: text_table([("x-queue-type", "quorum")]),
                ..Default::default()
            }))
        };
        declare_if_missing(&mut amqp, queue(true), queue(false)).await?;
        let binding = queue::Bind {
            queue: name.into(),
            exchange: settings.exchange.as_str().into(),
            routing_key: "#".into(),
            ..Default::default()
        };
        amqp.call(Queue(queue::AMQPMethod::Bind(binding))).await?;
    }
    amqp.call(Confirm(confirm::AMQPMethod::Select(confirm::Select::default()))).await?;
    Ok(amqp)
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

async fn log_in(amqp: &mut AmqpConnection, target: &RabbitmqTarget) -> Result<(), AmqpError> {
    use connection::AMQPMethod::{Open, Start, StartOk, Tune, TuneOk};

    amqp.queue_frame(&AMQPFrame::ProtocolHeader(ProtocolVersion::amqp_0_9_1()));
    let Connection(Start(start)) = amqp.await_method().await? else {
        return Err(AmqpError::Protocol);
    };
    if !start.mechanisms.to_string().split(' ').any(|name| name == "PLAIN") {
        return Err(AmqpError::NoPlainLogin);
    }
    let mut capabilities = FieldTable::default();
    for name in ["authentication_failure_close", "basic.nack", "connection.blocked"] {
        capabilities.insert(name.into(), AMQPValue::Boolean(true));
    }
    let mut client_properties = text_table([("connection_name", "sluice relay")]);
    client_properties.insert("capabilities".into(), AMQPValue::FieldTable(capabilities));
    let login = connection::StartOk {
        client_properties,
        mechanism: "PLAIN".into(),
        response: target.plain_login()?.into(),
        locale: "en_US".into(),
    };
    let Connection(Tune(offer)) = amqp.call(Connection(StartOk(login))).await? else {
        return Err(AmqpError::Protocol);
    };
    let frame_max = match offer.frame_max {
        0 => FRAME_LEN_MAX,
        offered => offered.min(FRAME_LEN_MAX),
    };
    let limits =
        connection::TuneOk { channel_max: CHANNEL, frame_max, heartbeat: HEARTBEAT_SECONDS };
    amqp.queue_method(Connection(TuneOk(limits)));
    let virtual_host = target.virtual_host.as_str().into();
    amqp.call(Connection(Open(connection::Open { virtual_host }))).await?;
    Ok(())
}

/// Asks first, because a declaration needs the permission `configure`, and fails if the operator
/// has chosen other arguments.
async fn declare_if_missing(
    amqp: &mut AmqpConnection,
    question: AMQPClass,
    declaration: AMQPClass,
) -> Result<(), AmqpError> {
    let code = match amqp.call(question).await {
        Err(AmqpError::Closed { code: code @ (NOT_FOUND | ACCESS_REFUSED), .. }) => code,
        answer => return answer.map(drop),
    };
    amqp.queue_method(Channel(channel::AMQPMethod::CloseOk(channel::CloseOk {})));
    amqp.call(Channel(channel::AMQPMethod::Open(channel::Open {}))).await?;
    // A user who may not ask may still be allowed to publish.
    if code == NOT_FOUND {
        amqp.call(declaration).await?;
    }
    Ok(())
}
