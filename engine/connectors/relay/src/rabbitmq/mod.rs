//! Publishes events to an exchange of RabbitMQ with AMQP 0-9-1: persistent, mandatory and with
//! publisher confirms. `docs/reference/brokers.md` describes the messages.
//!
//! The frames come from `amq-protocol`, the codec of `lapin`. `lapin` itself gives a returned
//! message to whichever confirm completes next, but the relay must know which event no queue took.
//! `amqprs` brings two versions of `webpki-roots` for TLS. With both, the socket belongs to threads
//! or tasks in the background, whereas the relay drops it at once if a server is silent.
//!
//! - [`RabbitmqTarget`]: the servers, the login and TLS
//! - `connection`: frames and heartbeats
//! - `setup`: the login, and the declarations
//! - `queue`: the queue of `--queue`
//! - `publisher`: the messages in flight on one connection
//! - `exchange`: [`RabbitmqDestination`], which chooses a server

mod connection;
mod exchange;
mod publisher;
mod queue;
mod setup;
mod target;

pub use exchange::RabbitmqDestination;
pub use target::RabbitmqTarget;
