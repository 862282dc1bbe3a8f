//! The relay to RabbitMQ as a subject, with a quorum queue.

use std::path::Path;

use serde_json::{Value, json};
use sluice_testkit::{PASSWORD, RabbitmqServer};

use crate::subject::{
    AfterFailover, AfterRefusal, Arrival, Arrivals, HEALTHY_BYTES_MAX, Setup, Subject,
};

// The three nodes of the failover start slowly.
connector_suite!(
    start,
    #[ignore = "needs RabbitMQ: .ci/run only connector_servers"],
    failover in thorough
);

const QUEUE: &str = "orders";

struct RabbitmqSubject {
    /// The first one leads the queue.
    nodes: Vec<RabbitmqServer>,
    taken: Vec<Arrival>,
}

fn start(setup: Setup<'_>) -> Box<dyn Subject> {
    let nodes = match setup {
        Setup::Single => vec![RabbitmqServer::start()],
        Setup::Tls(certificates) => vec![RabbitmqServer::start_with_tls(certificates)],
        Setup::Replicated => RabbitmqServer::start_cluster().into(),
    };
    nodes[0].declare_queue(QUEUE, "sluice", "#", json!({}));
    Box::new(RabbitmqSubject { nodes, taken: Vec::new() })
}

impl RabbitmqSubject {
    /// Has the effect of a restart with another `max_message_size`, but takes less time.
    fn limit_messages(&self, bytes: usize) {
        let close = r#"rabbit_networking:close_all_connections("new limit")"#;
        let program = format!("persistent_term:put(max_message_size, {bytes}), {close}.");
        self.nodes[0].control(&["eval", &program]);
    }
}

impl Subject for RabbitmqSubject {
    fn arguments(&self, authority: Option<&Path>) -> Vec<String> {
        let hosts: Vec<_> = self.nodes.iter().map(|node| node.address().to_string()).collect();
        let scheme = if authority.is_some() { "amqps" } else { "amqp" };
        let url = format!("--rabbitmq={scheme}://shop:{PASSWORD}@{}/%2f", hosts.join(","));
        let trust = authority.map(|file| format!("--rabbitmq-trust={}", file.display()));
        ["relay".into(), url].into_iter().chain(trust).collect()
    }

    fn arrivals(&mut self) -> Arrivals {
        for message in self.nodes[0].take_messages(QUEUE) {
            let event: Value = serde_json::from_str(message["payload"].as_str().unwrap()).unwrap();
            let properties = &message["properties"];
            assert_eq!(properties["delivery_mode"], 2, "not persistent: {message}");
            assert_eq!(message["routing_key"], event["kind"]);
            let id = properties["message_id"].as_str().unwrap().to_owned();
            let traceparent = properties["headers"]["traceparent"].as_str().map(String::from);
            self.taken.push(Arrival { id, traceparent, event });
        }
        Arrivals::WithCopies(self.taken.clone())
    }

    fn kill(&mut self) {
        self.nodes[0].kill();
    }

    fn restart(&mut self) {
        self.nodes[0].restart();
    }

    fn pause(&mut self) {
        self.nodes[0].pause();
    }

    fn resume(&mut self) {
        self.nodes[0].resume();
    }

    fn let_replica_lag(&mut self) {
        self.nodes[1].pause();
    }

    fn fail_over(&mut self) -> AfterFailover {
        self.nodes.remove(0).kill();
        self.nodes[0].resume();
        AfterFailover::Continues
    }

    fn refuse_poison(&mut self) -> AfterRefusal {
        self.limit_messages(HEALTHY_BYTES_MAX);
        AfterRefusal::DeadLetter
    }

    fn accept_poison(&mut self) {
        self.limit_messages(1 << 20);
    }
}
