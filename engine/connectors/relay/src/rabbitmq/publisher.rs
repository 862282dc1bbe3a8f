//! Publishes the messages of the queue on one connection, and records RabbitMQ's answers.
//!
//! RabbitMQ also confirms a message that no queue has taken, but returns it first. After a return
//! or a rejection, nothing is sent until all answers have arrived. So the delivery tags always
//! ascend along the queue.

use std::time::Duration;

use amq_protocol::frame::{AMQPContentHeader, AMQPFrame, FRAME_OVERHEAD};
use amq_protocol::protocol::{AMQPClass, basic, connection};
use tokio::time::{Instant, timeout};

use super::connection::{AmqpConnection, AmqpError, CHANNEL, text_table};
use super::queue::QueueCheck;
use super::setup::ExchangeSettings;
use crate::message::{Message, PayloadFormat};
use crate::push_queue::{PushQueue, PushState, QUEUE_LEN_MAX};

/// If a server that is not blocked confirms nothing for this long, the relay tries the next one.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(30);

/// Each server accepts frames of 4,096 bytes.
const BODY_FRAME_LEN: usize = 4_096 - FRAME_OVERHEAD;

/// The most messages that are encoded before a write, so that the server does not wait for them.
const WRITE_BATCH_MAX: usize = 256;

const DELIVERY_MODE_PERSISTENT: u8 = 2;

/// The code of a returned message.
const NO_ROUTE: u16 = 312;

#[derive(Debug)]
pub(super) struct AmqpPublisher {
    amqp: AmqpConnection,
    queue_check: Option<QueueCheck>,
    last_tag: u64,
    pub(super) in_flight: usize,
    /// The limit of `in_flight`. It is 1 at the start and after a failure, and grows with each
    /// confirm. So a message that keeps failing is soon alone, and causes few copies of others.
    window: usize,
    /// The routing keys that were used. Nothing follows the first message of a key until it is
    /// confirmed, so that no event overtakes one whose key is not bound.
    used_keys: Vec<&'static str>,
    is_draining: bool,
    /// The first return or rejection. It is reported when all answers have arrived.
    failure: Option<AmqpError>,
}

impl AmqpPublisher {
    pub(super) fn new(amqp: AmqpConnection, queue_check: Option<QueueCheck>) -> Self {
        Self {
            amqp,
            queue_check,
            last_tag: 0,
            in_flight: 0,
            window: 1,
            used_keys: Vec::new(),
            is_draining: false,
            failure: None,
        }
    }

    /// Exchanges heartbeats while no message is in flight, without waiting.
    pub(super) async fn keep_alive(&mut self) -> Result<(), AmqpError> {
        if self.in_flight == 0 {
            if let Some(check) = &mut self.queue_check {
                check.ask_if_idle(&mut self.amqp, self.last_tag);
            }
            self.transfer_without_waiting().await?;
            while self.take_answer()?.is_some() {}
        }
        Ok(())
    }

    /// Returns the next method from the server. A confirm waits for the check of the queue.
    fn take_answer(&mut self) -> Result<Option<AMQPClass>, AmqpError> {
        let Some(check) = &mut self.queue_check else { return self.amqp.take_method() };
        loop {
            if let Some(method) = check.release() {
                return Ok(Some(method));
            }
            let Some(method) = self.amqp.take_method()? else { return Ok(None) };
            check.receive(method);
        }
    }

    /// Ends the connection in order, so that the server logs no warning.
    pub(super) async fn close(mut self) {
        let close = connection::Close { reply_code: 200, ..Default::default() };
        let closing = self.amqp.call(AMQPClass::Connection(connection::AMQPMethod::Close(close)));
        let _ = timeout(Duration::from_millis(500), closing).await;
    }

    /// Sends what the window allows, and waits for at least one answer.
    pub(super) async fn push(
        &mut self,
        queue: &mut PushQueue,
        settings: &ExchangeSettings,
    ) -> Result<(), AmqpError> {
        self.send_waiting(queue, settings).await?;
        let started = Instant::now();
        let in_flight_before = self.in_flight;
        loop {
            while let Some(method) = self.take_answer()? {
                self.record(&method, queue);
            }
            if self.in_flight == 0 {
                self.is_draining = false;
                let Some(failure) = self.failure.take() else { return Ok(()) };
                self.window = 1;
                self.used_keys.clear();
                return Err(failure);
            }
            match &self.amqp.blocked_by {
                _ if self.in_flight < in_flight_before => return Ok(()),
                Some(reason) if started.elapsed() > Duration::from_millis(500) => {
                    return Err(AmqpError::Blocked(reason.clone()));
                }
                None if started.elapsed() > CONFIRM_TIMEOUT => {
                    return Err(AmqpError::Unconfirmed(CONFIRM_TIMEOUT));
                }
                _ => self.amqp.transfer().await?,
            }
        }
    }

    async fn transfer_without_waiting(&mut self) -> Result<(), AmqpError> {
        tokio::select! {
            biased;
            result = self.amqp.transfer() => Ok(result?),
            () = std::future::ready(()) => Ok(()),
        }
    }

    async fn send_waiting(
        &mut self,
        queue: &mut PushQueue,
        settings: &ExchangeSettings,
    ) -> Result<(), AmqpError> {
        let tag_before = self.last_tag;
        // At least as many messages as are in flight stand before the first one that waits.
        for entry in queue.range_mut(self.in_flight..) {
            if self.is_draining || self.in_flight >= self.window {
                break;
            }
            if entry.state != PushState::Waiting {
                continue;
            }
            if let Some(check) = self.queue_check.as_mut()
                && self.last_tag == tag_before
            {
                check.bind_if_due(&mut self.amqp, self.last_tag);
            }
            self.encode(&entry.message, settings);
            self.last_tag += 1;
            self.in_flight += 1;
            entry.state = PushState::Sent { tag: self.last_tag, is_returned: false };
            if !self.used_keys.contains(&entry.message.kind_name()) {
                self.used_keys.push(entry.message.kind_name());
                self.is_draining = true;
            }
            if self.in_flight.is_multiple_of(WRITE_BATCH_MAX) {
                self.transfer_without_waiting().await?;
            }
        }
        if let Some(check) = self.queue_check.as_mut()
            && self.last_tag > tag_before
        {
            check.ask(&mut self.amqp, self.last_tag);
        }
        Ok(())
    }

    fn encode(&mut self, message: &Message, settings: &ExchangeSettings) {
        self.amqp.queue_method(AMQPClass::Basic(basic::AMQPMethod::Publish(basic::Publish {
            exchange: settings.exchange.as_str().into(),
            routing_key: message.kind_name().into(),
            mandatory: true,
            immediate: false,
        })));
        let body = PayloadFormat::Json.encode(message);
        let properties = basic::AMQPProperties::default()
            .with_content_type("application/json".into())
            .with_delivery_mode(DELIVERY_MODE_PERSISTENT)
            .with_message_id(message.id(&settings.source).into())
            .with_headers(text_table(message.headers(&settings.source)));
        let body_size = body.len() as u64;
        let header = AMQPContentHeader { class_id: basic::CLASS_ID, body_size, properties };
        self.amqp.queue_frame(&AMQPFrame::Header(CHANNEL, header));
        for part in body.chunks(BODY_FRAME_LEN) {
            self.amqp.queue_frame(&AMQPFrame::Body(CHANNEL, part.to_vec()));
        }
    }

    fn record(&mut self, method: &AMQPClass, queue: &mut PushQueue) {
        use basic::AMQPMethod::{Ack, Nack, Return};
        let (last, is_multiple, is_rejected) = match method {
            AMQPClass::Basic(Ack(it)) => (it.delivery_tag, it.multiple, false),
            AMQPClass::Basic(Nack(it)) => (it.delivery_tag, it.multiple, true),
            AMQPClass::Basic(Return(it)) => return self.record_return(it, queue),
            _ => return,
        };
        for entry in queue {
            let PushState::Sent { tag, is_returned } = entry.state else { continue };
            if tag > last {
                break;
            } else if tag < last && !is_multiple {
                continue;
            }
            self.in_flight -= 1;
            if is_returned && entry.message.event().is_none() {
                // A shop that has bound only kinds must not stand still after a restore.
                entry.state = PushState::Refused(NO_ROUTE);
            } else if is_returned || is_rejected {
                let sequence = entry.message.sequence();
                let kind = entry.message.kind_name();
                self.failure.get_or_insert(if is_rejected {
                    AmqpError::Rejected { sequence }
                } else {
                    AmqpError::Unroutable { sequence, kind }
                });
                entry.state = PushState::Waiting;
                self.is_draining = true;
            } else {
                entry.state = PushState::Stored;
                self.window = QUEUE_LEN_MAX.min(self.window + 1);
            }
        }
    }

    /// A return has no delivery tag. All messages in flight with its routing key count as returned,
    /// which at worst causes copies while a binding changes.
    fn record_return(&mut self, returned: &basic::Return, queue: &mut PushQueue) {
        self.is_draining = true;
        let key = returned.routing_key.as_str();
        for entry in queue.iter_mut().rev().filter(|entry| entry.message.kind_name() == key) {
            if let PushState::Sent { is_returned, .. } = &mut entry.state
                && std::mem::replace(is_returned, true)
            {
                // An earlier return has marked the others too.
                break;
            }
        }
    }
}
