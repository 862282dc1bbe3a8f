//! One suite for all connectors. It runs the binary `sluice` against real servers during a sale,
//! and compares what arrives with Sluice's own events.
//!
//! - `subject`: the trait that each connector's module implements
//! - `scenarios`: the faults, and what must hold after each
//! - `questions`: the table of what each connector does if its destination changes
//! - `trial`: a `shop`, a `connector` and its subject together
//! - `comparison`, `tables`: what must arrive
//!
//! `SLUICE_TEST_BINARY` names another binary. `SLUICE_TEST_SEED` repeats the random choices of a
//! run, but not its timing.

#![allow(clippy::unwrap_used, reason = "test helpers may panic, like the tests themselves")]

/// Declares the tests of a subject. Each has several scenarios, because some servers start slowly.
/// To leave all of them to the slow checks, call this in a module `thorough`.
macro_rules! connector_suite {
    ($start:expr, #[$ignore:meta]) => {
        const START: crate::subject::StartSubject = $start;

        #[test]
        #[$ignore]
        fn each_event_arrives_despite_kills_pauses_and_a_second_connector() {
            crate::scenarios::faults(START, crate::scenarios::Depth::Brief);
        }

        #[test]
        #[$ignore]
        fn each_event_arrives_after_a_failover_to_a_replica_that_lags() {
            crate::scenarios::failover(START);
        }

        mod thorough {
            #[test]
            #[$ignore]
            fn tls_metrics_exit_codes_traces_and_poison_events_work_as_documented() {
                crate::scenarios::operation(super::START);
            }

            #[test]
            #[$ignore]
            fn each_event_arrives_despite_many_kills_and_long_pauses() {
                crate::scenarios::faults(super::START, crate::scenarios::Depth::Thorough);
            }
        }
    };
}

mod comparison;
mod connector;
mod questions;
mod scenarios;
mod shop;
mod subject;
mod tables;
mod trial;

#[cfg(feature = "kafka")]
mod kafka;
mod mysql;
mod nats;
mod postgres;
mod rabbitmq;
mod rocketmq;
#[cfg(feature = "mysql")]
mod sinks;
mod webhook;

mod bindings;
mod nats_dead_letter;
mod push_trial;
mod rabbitmq_answers;
mod rabbitmq_queue;
mod refused_gap;
mod rocketmq_answers;
mod webhook_answers;
