//! The relay to NATS as a subject.

use std::path::Path;

use async_nats::jetstream::stream::Stream;
use async_nats::{ConnectOptions, jetstream};
use futures_util::stream::{StreamExt, iter};
use serde_json::{Value, json};
use sluice_access::test_certificates::TestCertificates;
use sluice_testkit::{NatsServer, PASSWORD, TIMEOUT, wait_until};

use crate::questions::QuestionSubject;
use crate::shop::block_on;
use crate::subject::{
    AfterFailover, AfterRefusal, Arrival, Arrivals, HEALTHY_BYTES_MAX, Setup, Subject,
};

mod thorough {
    use super::*;

    connector_suite!(start, #[ignore = "needs NATS: .ci/run only tools"]);
}

pub(crate) struct NatsSubject {
    servers: Vec<NatsServer>,
    certificates: Option<TestCertificates>,
}

fn start(setup: Setup<'_>) -> Box<dyn Subject> {
    let (servers, certificates) = match setup {
        Setup::Single => (vec![NatsServer::start()], None),
        Setup::Tls(files @ TestCertificates { ca, certificate, key }) => {
            let server = NatsServer::start_with(&format!(
                "tls {{ cert_file: {certificate:?}, key_file: {key:?}, ca_file: {ca:?}, \
                 verify: true, timeout: 60 }}\n\
                 authorization {{ user: shop, password: {PASSWORD:?}, timeout: 60 }}"
            ));
            (vec![server], Some(files.clone()))
        }
        Setup::Replicated => {
            let mut servers = NatsServer::stopped_cluster(3);
            servers.iter_mut().for_each(NatsServer::restart);
            (servers.into(), None)
        }
    };
    Box::new(NatsSubject { servers, certificates })
}

impl NatsSubject {
    async fn connect(&self) -> Result<async_nats::Client, async_nats::Error> {
        let mut options = ConnectOptions::with_user_and_password("shop".into(), PASSWORD.into());
        if let Some(TestCertificates { ca, certificate, key }) = self.certificates.clone() {
            options = options.add_root_certificates(ca).add_client_certificate(certificate, key);
        }
        Ok(options.request_timeout(Some(TIMEOUT)).connect(self.servers[0].url()).await?)
    }

    async fn stream(&self) -> Result<Stream, async_nats::Error> {
        Ok(jetstream::new(self.connect().await?).get_stream("SLUICE").await?)
    }

    async fn read(&self) -> Result<Vec<Arrival>, async_nats::Error> {
        let stream = self.stream().await?;
        let state = &stream.cached_info().state;
        let positions = state.first_sequence.max(1)..=state.last_sequence;
        let requests = positions.map(|position| stream.get_raw_message(position));
        let (mut messages, mut arrivals) = (iter(requests).buffered(64), Vec::new());
        while let Some(message) = messages.next().await.transpose()? {
            let header = |name: &str| message.headers.get(name).map(ToString::to_string);
            let event: Value = serde_json::from_slice(&message.payload).unwrap();
            let id = header("Sluice-Sequence").unwrap();
            assert_eq!(id.parse().ok(), event["sequence"].as_u64());
            arrivals.push(Arrival { id, traceparent: header("traceparent"), event });
        }
        Ok(arrivals)
    }

    /// Sends a request about the stream. `null` stands for no body.
    fn call(&self, verb: &str, body: &Value) -> Value {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let client = patiently(|| block_on(self.connect()));
        let reply = block_on(client.request(format!("$JS.API.STREAM.{verb}.SLUICE"), body.into()));
        let answer: Value = serde_json::from_slice(&reply.unwrap().payload).unwrap();
        assert_eq!(answer["error"], Value::Null);
        answer
    }

    /// The client's type for the settings would drop those of newer servers.
    fn configure(&self, settings: &Value) {
        let mut config = self.call("INFO", &Value::Null)["config"].take();
        config.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
        self.call("UPDATE", &config);
    }
}

/// NATS does not answer while it elects a leader.
fn patiently<T>(request: impl Fn() -> Result<T, async_nats::Error>) -> T {
    let mut answer = None;
    wait_until("an answer of NATS", || {
        answer = request().inspect_err(|error| eprintln!("{error}")).ok();
        answer.is_some()
    });
    answer.unwrap()
}

impl Subject for NatsSubject {
    fn arguments(&self, authority: Option<&Path>) -> Vec<String> {
        let hosts: Vec<_> = self.servers.iter().map(|host| host.address().to_string()).collect();
        let mut arguments = vec![
            "relay".to_owned(),
            format!("--nats=nats://shop:{PASSWORD}@{}", hosts.join(",")),
            format!("--replicas={}", hosts.len()),
            // So NATS cannot hide a relay that publishes an event twice.
            "--duplicate-window=100ms".to_owned(),
        ];
        if let Some((trust, own)) = authority.zip(self.certificates.as_ref()) {
            let files = [("trust", trust), ("certificate", &own.certificate), ("key", &own.key)];
            arguments.extend(files.map(|(name, file)| format!("--nats-{name}={}", file.display())));
        }
        arguments
    }

    fn arrivals(&mut self) -> Arrivals {
        Arrivals::OneSequence(patiently(|| block_on(self.read())))
    }

    fn kill(&mut self) {
        self.servers[0].kill();
    }

    fn restart(&mut self) {
        self.servers[0].restart();
    }

    fn pause(&mut self) {
        self.servers[0].pause();
    }

    fn resume(&mut self) {
        self.servers[0].resume();
    }

    fn let_replica_lag(&mut self) {
        let stream = patiently(|| block_on(self.stream()));
        let leader = stream.cached_info().cluster.clone().unwrap().leader;
        self.servers.sort_by_key(|server| Some(server.name()) != leader);
        self.servers[1].kill();
    }

    fn fail_over(&mut self) -> AfterFailover {
        self.servers.remove(0).kill();
        self.servers[0].restart();
        AfterFailover::Continues
    }

    fn refuse_poison(&mut self) -> AfterRefusal {
        self.configure(&json!({ "max_msg_size": HEALTHY_BYTES_MAX }));
        AfterRefusal::Retries("size exceeds")
    }

    fn accept_poison(&mut self) {
        self.configure(&json!({ "max_msg_size": -1 }));
    }
}

impl QuestionSubject for NatsSubject {
    fn start_with_login() -> Self {
        let login = format!("authorization {{ user: shop, password: {PASSWORD:?}, timeout: 60 }}");
        Self { servers: vec![NatsServer::start_with(&login)], certificates: None }
    }
}

/// The changes for the table of questions.
impl NatsSubject {
    pub(crate) fn take_no_more(&mut self) {
        let count = self.call("INFO", &Value::Null)["state"]["messages"].take();
        self.configure(&json!({ "max_msgs": count, "discard": "new" }));
    }

    pub(crate) fn set_high_limit(&mut self) {
        self.configure(&json!({ "max_msgs": 100_000 }));
    }

    pub(crate) fn keep_few(&mut self) {
        self.configure(&json!({ "max_msgs": 5 }));
    }

    pub(crate) fn lift_limit(&mut self) {
        self.configure(&json!({ "max_msgs": -1, "discard": "old" }));
    }

    pub(crate) fn purge(&mut self) {
        self.call("PURGE", &Value::Null);
    }

    pub(crate) fn reset(&mut self) {
        self.lift_limit();
        self.purge();
    }

    pub(crate) fn delete(&mut self) {
        self.call("DELETE", &Value::Null);
    }

    pub(crate) fn renew(&mut self) {
        let config = self.call("INFO", &Value::Null)["config"].take();
        self.delete();
        self.call("CREATE", &config);
        // The new stream is no longer unused when the relay sees it.
        let client = patiently(|| block_on(self.connect()));
        block_on(client.request("sluice.of-another-program", "hello".into())).unwrap();
    }
}
