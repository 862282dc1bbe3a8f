//! What the suite needs to know about a connector and the servers to which it writes.

use std::path::Path;

use serde_json::Value;
use sluice_access::test_certificates::TestCertificates;

/// The user of the poison event. This event is a reservation, and the only one with more than
/// [`HEALTHY_BYTES_MAX`] bytes.
pub(crate) const POISON_USER: &str = "poison@example.com";

/// No other message is longer, even with its headers.
pub(crate) const HEALTHY_BYTES_MAX: usize = 1_200;

/// The servers that a test needs.
#[derive(Clone, Copy)]
pub(crate) enum Setup<'a> {
    /// One server, which is killed and paused.
    Single,
    /// One server that accepts only TLS. If it has logins, it requires `sluice_testkit::PASSWORD`.
    Tls(&'a TestCertificates),
    /// Enough servers for a failover.
    Replicated,
}

/// Starts the servers of a subject.
pub(crate) type StartSubject = fn(Setup<'_>) -> Box<dyn Subject>;

/// The servers of a connector. Each method blocks until it has taken effect.
pub(crate) trait Subject {
    /// The command and its own flags. With [`Setup::Tls`], it trusts only `authority`.
    fn arguments(&self, authority: Option<&Path>) -> Vec<String>;

    /// Called once, when the connector has delivered its first orders, and so has created its
    /// tables or its stream.
    fn prepare(&mut self) {}

    /// Everything that a reader has got since the start.
    fn arrivals(&mut self) -> Arrivals;

    fn kill(&mut self);
    fn restart(&mut self);
    fn pause(&mut self);
    fn resume(&mut self);

    /// From now on, one replica gets nothing.
    fn let_replica_lag(&mut self);

    /// Kills the server that leads, and brings in the replica that lags.
    fn fail_over(&mut self) -> AfterFailover;

    /// Lets the server refuse the event of [`POISON_USER`].
    fn refuse_poison(&mut self) -> AfterRefusal;

    fn accept_poison(&mut self);
}

/// What the connector's guide promises after a failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AfterFailover {
    /// Nobody has to act.
    Continues,
    /// It exits with 2, and prints the `sluice group seek` that brings back the lost events.
    PrintsSeek,
    /// It cannot see the loss, so the operator moves the group back.
    NeedsSeek,
}

/// What the connector's guide promises for an event that the server refuses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AfterRefusal {
    /// Later events arrive, and this one arrives after a redrive.
    DeadLetter,
    /// It prints this text, and tries until the server accepts the event.
    Retries(&'static str),
    /// It exits with 2, and names the event.
    #[allow(dead_code, reason = "only Kafka does this, which needs a feature")]
    Exits,
}

#[derive(Clone, Debug)]
pub(crate) enum Arrivals {
    /// The results of the queries in [`crate::tables`].
    Rows(Vec<String>),
    /// Each event once, in the order of the sequences.
    OneSequence(Vec<Arrival>),
    /// Each event once, in the order of its product.
    #[allow(dead_code, reason = "only Kafka does this, which needs a feature")]
    OncePerEvent(Vec<Arrival>),
    /// The same, after a reader has dropped the messages whose id it knows.
    WithCopies(Vec<Arrival>),
}

/// One event in a message.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Arrival {
    /// What tells a reader that two messages are copies.
    pub(crate) id: String,
    /// The header of this name.
    pub(crate) traceparent: Option<String>,
    pub(crate) event: Value,
}
