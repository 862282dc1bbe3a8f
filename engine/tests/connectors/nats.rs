//! The relay to NATS as a subject.

use std::path::Path;

use async_nats::ConnectOptions;
use async_nats::jetstream::stream::Stream;
use async_nats::jetstream::{self, Context};
use futures_util::stream::{StreamExt, iter};
use serde_json::{Value, json};
use sluice_access::test_certificates::TestCertificates;
use sluice_testkit::{NatsServer, PASSWORD};

use crate::connector::wait_until;
use crate::shop::block_on;
use crate::subject::{
    AfterFailover, AfterRefusal, Arrival, Arrivals, HEALTHY_BYTES_MAX, Setup, Subject,
};

connector_suite!(start, #[ignore = "needs NATS: .ci/run only tools"]);

struct NatsSubject {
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
    async fn stream(&self) -> Result<(Context, Stream), async_nats::Error> {
        let mut options = ConnectOptions::with_user_and_password("shop".into(), PASSWORD.into());
        if let Some(TestCertificates { ca, certificate, key }) = self.certificates.clone() {
            options = options.add_root_certificates(ca).add_client_certificate(certificate, key);
        }
        let context = jetstream::new(options.connect(self.servers[0].url()).await?);
        let stream = context.get_stream("SLUICE").await?;
        Ok((context, stream))
    }

    async fn read(&self) -> Result<Vec<Arrival>, async_nats::Error> {
        let (_, stream) = self.stream().await?;
        let positions = 1..=stream.cached_info().state.last_sequence;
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

    fn limit_messages(&self, max_message_size: i32) {
        let (context, _) = patiently(|| block_on(self.stream()));
        // The client's type for the settings would drop those of newer servers.
        let mut info: Value = block_on(context.request("STREAM.INFO.SLUICE", &json!({}))).unwrap();
        info["config"]["max_msg_size"] = max_message_size.into();
        info = block_on(context.request("STREAM.UPDATE.SLUICE", &info["config"])).unwrap();
        assert_eq!(info["config"]["max_msg_size"], max_message_size, "{info}");
    }
}

/// NATS does not answer while it elects a leader.
fn patiently<T>(request: impl Fn() -> Result<T, async_nats::Error>) -> T {
    let mut answer = None;
    wait_until("an answer of NATS", &mut || {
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
        let (_, stream) = patiently(|| block_on(self.stream()));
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
        self.limit_messages(HEALTHY_BYTES_MAX as i32);
        AfterRefusal::Retries("size exceeds")
    }

    fn accept_poison(&mut self) {
        self.limit_messages(-1);
    }
}
