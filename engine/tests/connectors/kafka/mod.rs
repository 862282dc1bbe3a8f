//! `sluice relay --kafka` against three kinds of broker. These tests need the feature `kafka`, so
//! only the slow checks run them.
//!
//! - `apache`: Apache Kafka. The others are reached through a `gateway`, and make faults that a
//!   real broker cannot be told to make.
//! - `subject`: the brokers and their faults. `client`: what another program does with a topic.
//! - `model`: a broker with transactions. `wire`: the protocol.
//! - `transactions`, `losses`, `settings`, `kinds`: the tests that only Kafka needs

mod apache;
mod client;
mod gateway;
mod kinds;
mod losses;
mod model;
mod settings;
mod subject;
mod transactions;
mod wire;

pub(crate) use apache::ApacheKafka;

mod on_the_model {
    connector_suite!(super::subject::start_model, #[ignore = "takes many seconds"]);
}

/// The mock fences no relay, and has no logins and no settings. It gets the other scenarios.
mod on_the_mock {
    use super::subject::start_mock;
    use crate::scenarios;
    use crate::subject::Setup;
    use crate::trial::Trial;

    #[test]
    fn each_event_arrives_despite_kills_and_a_pause() {
        let mut trial = Trial::new(start_mock, Setup::Single, 1);
        trial.begin();
        scenarios::trace(&mut trial);
        scenarios::kill_the_connector(&mut trial, 1);
        scenarios::kill_the_server(&mut trial);
        scenarios::pause_the_server(&mut trial, std::time::Duration::from_secs(1));
    }

    #[test]
    fn each_event_arrives_after_a_failover_to_a_replica_that_lags() {
        scenarios::failover(start_mock);
    }
}
