//! The relay to RabbitMQ as a subject, with a quorum queue.

use std::path::Path;

use serde_json::{Value, json};
use sluice_testkit::{PASSWORD, RabbitmqServer};

use crate::questions::QuestionSubject;
use crate::subject::{
    AfterFailover, AfterRefusal, Arrival, Arrivals, HEALTHY_BYTES_MAX, Setup, Subject,
};

// The three nodes of the failover start slowly.
mod thorough {
    use super::*;

    connector_suite!(
        start,
        #[ignore = "needs RabbitMQ: .ci/run only connector_servers"]
    );
}

const QUEUE: &str = "orders";

pub(crate) struct RabbitmqSubject {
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

impl QuestionSubject for RabbitmqSubject {
    fn start_with_login() -> Self {
        // This is the default in each container with the host name `rabbitmq`.
        let node = RabbitmqServer::start_with("cluster_name = rabbit@rabbitmq");
        node.declare_queue(QUEUE, "sluice", "#", json!({}));
        Self { nodes: vec![node], taken: Vec::new() }
    }

    fn login(&self) -> Vec<String> {
        [self.arguments(None), vec![format!("--queue={QUEUE}")]].concat()
    }
}

/// The changes for the table of questions. A loss also takes the messages that the test has read.
impl RabbitmqSubject {
    pub(crate) fn revoke(&mut self) {
        self.permit_writes("^$");
        // An open channel remembers its permissions.
        self.nodes[0].control(&["close_all_connections", "new permissions"]);
    }

    pub(crate) fn grant(&mut self) {
        self.permit_writes(".*");
    }

    pub(crate) fn keep_few(&mut self) {
        let policy = json!({ "pattern": QUEUE, "definition": { "max-length": 5 } });
        self.nodes[0].api(&format!("PUT /api/policies/%2f/short {policy}"));
    }

    pub(crate) fn lift_limit(&mut self) {
        self.nodes[0].api("DELETE /api/policies/%2f/short");
    }

    pub(crate) fn add_queue(&mut self) {
        self.nodes[0].declare_queue("audit", "sluice", "#", json!({}));
    }

    pub(crate) fn purge(&mut self) {
        self.nodes[0].api(&format!("DELETE /api/queues/%2f/{QUEUE}/contents"));
        self.taken.clear();
    }

    pub(crate) fn delete(&mut self) {
        self.nodes[0].api(&format!("DELETE /api/queues/%2f/{QUEUE}"));
        self.taken.clear();
    }

    pub(crate) fn renew(&mut self) {
        self.delete();
        self.nodes[0].declare_queue(QUEUE, "sluice", "#", json!({}));
    }

    fn permit_writes(&self, pattern: &str) {
        let rights = json!({ "configure": ".*", "write": pattern, "read": ".*" });
        self.nodes[0].api(&format!("PUT /api/permissions/%2f/shop {rights}"));
    }
}
