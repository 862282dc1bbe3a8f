//! The relay to a webhook as a subject.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::Value;
use sluice_testkit::proxy::Proxy;
use sluice_testkit::{WEBHOOK_SECRET, WebhookAnswer, WebhookReceiver, WebhookRequest};
use tempfile::NamedTempFile;

use crate::questions::QuestionSubject;
use crate::subject::{AfterFailover, AfterRefusal, Arrival, Arrivals, POISON_USER, Setup, Subject};

connector_suite!(start, #[ignore = "needs setpriv: apt-get install util-linux"]);

pub(crate) struct WebhookSubject {
    receiver: WebhookReceiver,
    /// The address that moves in a failover.
    front: Option<Proxy>,
    /// The requests that survive a failover.
    replicated: Vec<WebhookRequest>,
    secret: NamedTempFile,
}

fn start(setup: Setup<'_>) -> Box<dyn Subject> {
    Box::new(start_receiver(setup))
}

fn start_receiver(setup: Setup<'_>) -> WebhookSubject {
    let receiver = match setup {
        Setup::Tls(certificates) => WebhookReceiver::start_with_tls(certificates),
        Setup::Single | Setup::Replicated => WebhookReceiver::start(),
    };
    let front = matches!(setup, Setup::Replicated).then(|| Proxy::start(receiver.address()));
    let secret = NamedTempFile::new().unwrap();
    fs::write(&secret, format!("{WEBHOOK_SECRET}\n")).unwrap();
    WebhookSubject { receiver, front, replicated: Vec::new(), secret }
}

fn read_batch(request: &WebhookRequest) -> Vec<Arrival> {
    assert!(request.is_signed_with(WEBHOOK_SECRET) && !request.is_signed_with("whsec_AAAA"));
    let body: Value = serde_json::from_slice(&request.body).unwrap();
    let events = body["data"].as_array().unwrap();
    // A request has room for only one trace.
    let traces: BTreeSet<_> = events.iter().filter_map(|one| one["traceparent"].as_str()).collect();
    assert_eq!(
        request.header("traceparent"),
        traces.first().copied().filter(|_| traces.len() == 1)
    );
    let arrival = |event: &Value| Arrival {
        id: format!("{}-{}", body["source"].as_str().unwrap(), event["sequence"]),
        traceparent: event["traceparent"].as_str().map(String::from),
        event: event.clone(),
    };
    events.iter().map(arrival).collect()
}

impl Subject for WebhookSubject {
    fn arguments(&self, authority: Option<&Path>) -> Vec<String> {
        let moving = self.front.as_ref().map(|front| format!("http://{}/events", front.address()));
        let url = format!("--webhook={}", moving.unwrap_or_else(|| self.receiver.url()));
        let secret = format!("--webhook-secret-file={}", self.secret.path().display());
        let trust = authority.map(|file| format!("--webhook-trust={}", file.display()));
        let statuses = "--dead-letter-status=400,422".into();
        ["relay".into(), url, secret, statuses].into_iter().chain(trust).collect()
    }

    fn arrivals(&mut self) -> Arrivals {
        let requests = [self.replicated.clone(), self.receiver.requests()].concat();
        let accepted = requests.iter().filter(|request| request.status == 204);
        Arrivals::WithCopies(accepted.flat_map(read_batch).collect())
    }

    fn kill(&mut self) {
        self.receiver.kill();
    }

    fn restart(&mut self) {
        self.receiver.restart();
    }

    fn pause(&mut self) {
        self.receiver.pause();
    }

    fn resume(&mut self) {
        self.receiver.resume();
    }

    fn let_replica_lag(&mut self) {
        self.replicated = self.receiver.take_requests();
    }

    fn fail_over(&mut self) -> AfterFailover {
        self.receiver = WebhookReceiver::start();
        self.front.as_ref().unwrap().switch_to(self.receiver.address());
        AfterFailover::NeedsSeek
    }

    fn refuse_poison(&mut self) -> AfterRefusal {
        self.receiver.answer_with(|request| {
            let has_poison = String::from_utf8_lossy(&request.body).contains(POISON_USER);
            WebhookAnswer::status(if has_poison { 422 } else { 204 })
        });
        AfterRefusal::DeadLetter
    }

    fn accept_poison(&mut self) {
        self.receiver.answer_with(|_| WebhookAnswer::status(204));
    }
}

impl QuestionSubject for WebhookSubject {
    fn start_with_login() -> Self {
        start_receiver(Setup::Single)
    }
}

/// The changes for the table of questions.
impl WebhookSubject {
    pub(crate) fn answer<const STATUS: u16>(&mut self) {
        self.receiver.answer_with(|_| WebhookAnswer::status(STATUS));
    }

    pub(crate) fn take_single_events(&mut self) {
        self.receiver.answer_with(|request| {
            WebhookAnswer::status(if read_batch(request).len() > 1 { 413 } else { 204 })
        });
    }

    pub(crate) fn renew(&mut self) {
        self.receiver.take_requests();
        self.restart();
        self.answer::<204>();
    }
}
