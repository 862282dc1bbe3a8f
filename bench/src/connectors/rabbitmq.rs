//! A producer of persistent messages with publisher confirms. It writes frames that are already
//! encoded, so that the broker sets the pace and no client library does.

use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use amq_protocol::frame::{AMQPContentHeader, AMQPFrame, ProtocolVersion, gen_frame, parse_frame};
use amq_protocol::protocol::AMQPClass::{Basic, Channel, Confirm, Connection};
use amq_protocol::protocol::{basic, channel, confirm, connection};
use amq_protocol::types::{AMQPValue, FieldTable};
use async_nats::Error;
use sluice_relay::{Message, PayloadFormat};
use sluice_testkit::PASSWORD;

use super::destination::{SILENCE_MAX, SOURCE, TOPIC};

const MESSAGES_PER_WRITE: usize = 128;

/// Returns the time until all messages are confirmed.
pub(super) fn publish(
    address: SocketAddr,
    messages: &[Message],
    in_flight_max: usize,
) -> Result<Duration, Error> {
    let batches = messages.chunks(MESSAGES_PER_WRITE);
    let batches: Vec<_> = batches.map(|batch| encode(batch.iter().flat_map(frames))).collect();
    let mut socket = open_channel(address)?;
    let (began, mut sent, mut confirmed) = (Instant::now(), 0, 0);
    while confirmed < messages.len() {
        while sent < batches.len() && (sent + 1) * MESSAGES_PER_WRITE <= confirmed + in_flight_max {
            socket.get_mut().write_all(&batches[sent])?;
            sent += 1;
        }
        // One queue confirms in order.
        confirmed = match receive(&mut socket)? {
            AMQPFrame::Method(_, Basic(basic::AMQPMethod::Ack(ack))) => ack.delivery_tag as usize,
            other => return Err(format!("RabbitMQ has answered {other:?}").into()),
        };
    }
    Ok(began.elapsed())
}

fn open_channel(address: SocketAddr) -> Result<BufReader<TcpStream>, Error> {
    use connection::AMQPMethod::{Open, StartOk, TuneOk};
    let mut socket = BufReader::new(TcpStream::connect(address)?);
    socket.get_ref().set_nodelay(true)?;
    socket.get_ref().set_read_timeout(Some(SILENCE_MAX))?;
    socket.get_ref().set_write_timeout(Some(SILENCE_MAX))?;
    let (mechanism, response) = ("PLAIN".into(), format!("\0shop\0{PASSWORD}").into());
    let login = StartOk(connection::StartOk { mechanism, response, ..Default::default() });
    let limits = TuneOk(connection::TuneOk { channel_max: 1, frame_max: 128 << 10, heartbeat: 0 });
    let open = Open(connection::Open { virtual_host: "/".into() });
    let [login, limits, open] =
        [login, limits, open].map(|it| AMQPFrame::Method(0, Connection(it)));
    for request in [
        vec![AMQPFrame::ProtocolHeader(ProtocolVersion::amqp_0_9_1())],
        vec![login],
        vec![limits, open],
        vec![AMQPFrame::Method(1, Channel(channel::AMQPMethod::Open(channel::Open {})))],
        vec![AMQPFrame::Method(1, Confirm(confirm::AMQPMethod::Select(Default::default())))],
    ] {
        socket.get_mut().write_all(&encode(request.into_iter()))?;
        receive(&mut socket)?;
    }
    Ok(socket)
}

fn frames(message: &Message) -> [AMQPFrame; 3] {
    let (exchange, routing_key) = (TOPIC.into(), message.kind_name().into());
    let publish = basic::Publish { exchange, routing_key, mandatory: true, immediate: false };
    let (body, mut headers) = (PayloadFormat::Json.encode(message), FieldTable::default());
    for (name, text) in message.headers(SOURCE) {
        headers.insert(name.into(), AMQPValue::LongString(text.into()));
    }
    let properties = basic::AMQPProperties::default()
        .with_content_type("application/json".into())
        .with_delivery_mode(2)
        .with_message_id(message.id(SOURCE).into())
        .with_headers(headers);
    let (class_id, body_size) = (basic::CLASS_ID, body.len() as u64);
    [
        AMQPFrame::Method(1, Basic(basic::AMQPMethod::Publish(publish))),
        AMQPFrame::Header(1, AMQPContentHeader { class_id, body_size, properties }),
        AMQPFrame::Body(1, body.to_vec()),
    ]
}

fn encode(frames: impl Iterator<Item = AMQPFrame>) -> Vec<u8> {
    frames.fold(Vec::new(), |bytes, frame| {
        gen_frame(&frame)(bytes.into()).expect("the names are short").write
    })
}

/// A frame has a type, a channel, the length of its payload, the payload, and one more byte.
fn receive(socket: &mut impl Read) -> Result<AMQPFrame, Error> {
    let mut frame = vec![0; 7];
    socket.read_exact(&mut frame)?;
    let len = u32::from_be_bytes(frame[3..].try_into()?);
    socket.take(u64::from(len) + 1).read_to_end(&mut frame)?;
    Ok(parse_frame(&frame[..]).map_err(|_| "RabbitMQ has sent an invalid frame")?.1)
}
