//! The totals of a connector. Those that all connectors have are declared once, for the JSON of the
//! progress and for the metrics.

use serde_json::{Value as Json, json};
use sluice_postgres::SinkCounts;
use sluice_relay::RelayCounts;

use crate::command::output::count_of;

/// The name and the meaning of each total, in the order of [`ConnectorCounts::totals`].
pub(super) const TOTALS: [(&str, &str); 5] = [
    ("events", "Events that the destination has stored."),
    ("duplicates", "Deliveries that were skipped, because the destination had their events."),
    ("gaps", "Ranges of events that the destination will never get."),
    ("dead_letters", "Events that have become dead letters."),
    ("restarts", "Failures after which the connector has started again."),
];

/// The totals of one group since the start of the process.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum ConnectorCounts {
    Sink(SinkCounts),
    Relay(RelayCounts),
}

impl ConnectorCounts {
    pub(super) fn totals(self) -> [u64; TOTALS.len()] {
        match self {
            Self::Sink(it) => [it.events, it.repeated, it.gaps, it.parked, it.connection_losses],
            Self::Relay(it) => [it.events, it.duplicates, it.gaps, it.dead_letters, it.restarts],
        }
    }

    pub(super) fn json(self) -> Json {
        let mut object = match self {
            Self::Sink(it) => json!({
                "batches": it.batches, "connections": it.connections,
                "connection_losses": it.connection_losses, "consumer_errors": it.consumer_errors,
                "refused_deliveries": it.refused_deliveries,
            }),
            Self::Relay(it) => json!({ "stored_upto": it.stored_upto }),
        };
        for ((name, _), total) in TOTALS.iter().zip(self.totals()) {
            object[name] = total.into();
        }
        object
    }

    pub(super) fn text(self) -> String {
        match self {
            Self::Sink(it) => {
                let events = count_of(it.events, "event");
                let batches = count_of(it.batches, "transaction");
                let text = format!("{events} in {batches}, {} repeated", it.repeated);
                let problems = [
                    (it.gaps, "gap"),
                    (it.connection_losses, "restart"),
                    (it.parked, "dead letter"),
                ];
                let problems = problems.into_iter().filter(|(count, _)| *count > 0);
                problems
                    .fold(text, |text, (count, noun)| format!("{text}, {}", count_of(count, noun)))
            }
            Self::Relay(it) => it.to_string(),
        }
    }
}

impl From<SinkCounts> for ConnectorCounts {
    fn from(counts: SinkCounts) -> Self {
        Self::Sink(counts)
    }
}

impl From<RelayCounts> for ConnectorCounts {
    fn from(counts: RelayCounts) -> Self {
        Self::Relay(counts)
    }
}
