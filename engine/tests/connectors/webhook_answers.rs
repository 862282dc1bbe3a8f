//! What the relay does after each answer of a webhook, and what the official library says about its
//! requests.

use std::collections::HashMap;
use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use sluice_testkit::{
    ForeignProcess, PASSWORD, WEBHOOK_SECRET, WebhookAnswer, WebhookReceiver, WebhookRequest,
    fixed_address, installed_program, wait_until,
};
use tempfile::NamedTempFile;

use crate::connector::ConnectorProcess;
use crate::push_trial::{
    assert_refused, catch_up, restore, sell, sequences_of, shop_with_events, start_relay,
    wait_for_text,
};
use crate::shop::BusyShop;

const OTHER_SECRET: &str = "whsec_YW5vdGhlciBzZWNyZXQgZm9yIGEgcm90YXRpb24h";

struct WebhookTrial {
    shop: BusyShop,
    receiver: WebhookReceiver,
    secrets: NamedTempFile,
}

impl WebhookTrial {
    fn new() -> Self {
        let secrets = NamedTempFile::new().unwrap();
        fs::write(&secrets, WEBHOOK_SECRET).unwrap();
        Self { shop: shop_with_events(), receiver: WebhookReceiver::start(), secrets }
    }

    fn start(&self, flags: &str) -> ConnectorProcess {
        self.start_at(&format!("{} {flags}", self.receiver.url()))
    }

    fn start_at(&self, url: &str) -> ConnectorProcess {
        let file = self.secrets.path().display();
        start_relay(&self.shop, &format!("--webhook {url} --webhook-secret-file {file}"))
    }

    fn answer(&self, mut rule: impl FnMut(&[u64]) -> u16 + Send + 'static) {
        self.receiver.answer_with(move |request| WebhookAnswer::status(rule(&sequences(request))));
    }

    fn accepted(&self) -> Vec<u64> {
        let requests = self.receiver.requests();
        requests.iter().filter(|request| request.status == 204).flat_map(sequences).collect()
    }

    /// All other events must be accepted once and in order.
    fn finish(&self, relay: &mut ConnectorProcess, dead_letters: &[u64]) {
        catch_up(&self.shop, relay);
        let others = (1..=self.shop.last_sequence()).filter(|it| !dead_letters.contains(it));
        assert_eq!(self.accepted(), others.collect::<Vec<_>>());
        assert_eq!(self.shop.dead_letters(), dead_letters);
    }
}

fn sequences(request: &WebhookRequest) -> Vec<u64> {
    let body: Value = serde_json::from_slice(&request.body).unwrap();
    body["data"].as_array().unwrap().iter().map(|it| it["sequence"].as_u64().unwrap()).collect()
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs the Python package standardwebhooks: .ci/run only connector_servers"]
    fn the_receiver_of_the_guide_stores_each_event_once_while_the_secret_is_rotated() {
        let (mut trial, folder) = (WebhookTrial::new(), tempfile::tempdir().unwrap());
        let guide = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/guides/webhooks.md");
        let (guide, address) = (fs::read_to_string(guide).unwrap(), fixed_address());
        let program = guide.split("```").find_map(|block| block.strip_prefix("python")).unwrap();
        let program = program.replace("8080", &address.port().to_string());
        let python = installed_program("python/bin/python");
        let serve = |secret| {
            let mut command = ForeignProcess::command(&python);
            command
                .args(["-c", &program])
                .env("SLUICE_WEBHOOK_SECRET", secret)
                .current_dir(&folder);
            let mut process = ForeignProcess::spawn(&mut command, &folder.path().join("log"));
            process.wait_until("the receiver", || TcpStream::connect(address).is_ok());
            process
        };
        let receiver = serve(OTHER_SECRET);
        assert_refused(trial.start_at(&format!("http://{address}")), "401");
        fs::write(&trial.secrets, OTHER_SECRET).unwrap();
        let mut relay = trial.start_at(&format!("http://{address}"));
        catch_up(&trial.shop, &mut relay);
        let both = format!("\u{feff}# new\r\n{WEBHOOK_SECRET}\r\n{OTHER_SECRET}\r\n");
        fs::write(&trial.secrets, both).unwrap();
        let last = sell(&mut trial.shop);
        catch_up(&trial.shop, &mut relay);
        drop(receiver);
        trial.shop.command("group seek orders --to 3 --yes");
        let _receiver = serve(WEBHOOK_SECRET);
        catch_up(&trial.shop, &mut relay);
        relay.wait_until("the copies", &|relay| relay.metric("events_total") >= 2 * last - 3);
        let count = "import sqlite3; print(*sqlite3.connect('events.db').execute(\
            'SELECT count(*), max(sequence) FROM events'))";
        let output =
            Command::new(&python).args(["-c", count]).current_dir(&folder).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), format!("({last}, {last})"));
    }

    #[test]
    #[ignore = "needs setpriv: apt-get install util-linux"]
    fn requests_share_an_id_exactly_if_they_have_the_same_events() {
        let trial = WebhookTrial::new();
        let (mut by_id, mut by_events) = (HashMap::new(), HashMap::new());
        for batch in ["1", "4", "4", "5", "4 --kinds reserved,returned"] {
            trial.shop.command("group seek orders --to beginning --yes");
            trial.receiver.take_requests();
            let mut relay = trial.start(&format!("--source shop.eu --webhook-batch {batch}"));
            catch_up(&trial.shop, &mut relay);
            relay.stop();
            for request in trial.receiver.requests() {
                let (id, events) = (request.header("webhook-id").unwrap(), sequences(&request));
                assert_eq!(*by_id.entry(id.to_owned()).or_insert(events.clone()), events);
                assert_eq!(by_events.entry(events).or_insert(id.to_owned()), id);
            }
        }
        assert_eq!(by_id["shop~eu-7"], [7]);
        assert_eq!(trial.accepted(), sequences_of(&trial.shop, &["reserved", "returned"]));
    }

    #[test]
    #[ignore = "needs setpriv: apt-get install util-linux"]
    fn a_retry_keeps_its_id_and_waits_as_long_as_the_endpoint_asks() {
        let mut trial = WebhookTrial::new();
        trial.receiver.answer_with(|_| WebhookAnswer::status(429).header("Retry-After", "1"));
        let mut relay = trial.start("--webhook-batch 1000");
        wait_for_text(&mut relay, r#""retry_in_ms":1000"#, 1);
        sell(&mut trial.shop);
        let date = "Fri, 01 Jan 2100 00:00:00 GMT";
        trial.receiver.answer_with(move |_| WebhookAnswer::status(503).header("Retry-After", date));
        wait_for_text(&mut relay, r#""retry_in_ms":3600000"#, 1);
        relay.stop();
        let [first, .., last] = &trial.receiver.requests()[..] else { panic!("no retry") };
        assert_eq!(
            (first.header("webhook-id"), &first.body),
            (last.header("webhook-id"), &last.body)
        );
        assert_ne!(first.header("webhook-timestamp"), last.header("webhook-timestamp"));
        assert!(last.is_signed_with(WEBHOOK_SECRET) && trial.shop.cursor() == 0);
    }

    #[test]
    #[ignore = "needs setpriv: apt-get install util-linux"]
    fn a_batch_that_is_too_slow_or_too_large_is_halved() {
        let trial = WebhookTrial::new();
        trial.answer(|batch| match batch.len() {
            11.. => 504,
            4.. => 413,
            _ => 204,
        });
        trial.finish(&mut trial.start("--webhook-batch 20"), &[]);
    }

    #[test]
    #[ignore = "needs setpriv: apt-get install util-linux"]
    fn an_outage_or_a_wrong_secret_makes_no_dead_letter() {
        let trial = WebhookTrial::new();
        let rules: [fn(&[u64], usize) -> u16; 4] = [
            // The secret is wrong: on all servers, and on one of two.
            |_, _| 400,
            |batch, nth| if batch.is_empty() && nth % 3 == 2 { 204 } else { 400 },
            // The database of the receiver is down.
            |batch, _| if batch.is_empty() { 204 } else { 500 },
            // A deployment has removed the path.
            |batch, _| if batch == [1] { 204 } else { 404 },
        ];
        for rule in rules {
            let mut count = 1..;
            trial.answer(move |batch| rule(batch, count.next().unwrap()));
            let mut relay = trial.start("--webhook-batch 1 --dead-letter-status 400");
            wait_for_text(&mut relay, "it answers", 4);
            relay.stop();
        }
        // Some frameworks answer so if a handler throws.
        trial.answer(|batch| if batch.is_empty() { 204 } else { 422 });
        let mut relay = trial.start("--webhook-batch 1");
        wait_for_text(&mut relay, "it answers 422", 4);
        relay.stop();
        trial.answer(|_| 204);
        trial.finish(&mut trial.start(""), &[]);
    }

    #[test]
    #[ignore = "needs setpriv: apt-get install util-linux"]
    fn only_the_refused_events_become_dead_letters_and_can_be_sent_again() {
        let trial = WebhookTrial::new();
        let poison = [1, 2, trial.shop.last_sequence()];
        trial.answer(
            move |batch| if poison.iter().any(|it| batch.contains(it)) { 500 } else { 204 },
        );
        let mut relay = trial.start("--dead-letter-status 422,500");
        trial.finish(&mut relay, &poison);
        let listed = trial.shop.command("dead list orders")[0].to_string();
        assert!(listed.contains(r#""cause":500"#), "{listed}");
        trial.receiver.take_requests();
        trial.answer(|batch| if batch.contains(&2) { 422 } else { 204 });
        trial.shop.command("dead redrive orders --all");
        wait_for_text(&mut relay, r#""attempts":2"#, 1);
        wait_until("the redrive", || trial.shop.dead_letters() == [2]);
        assert_eq!(trial.accepted(), [poison[0], poison[2]]);
    }

    #[test]
    #[ignore = "needs setpriv: apt-get install util-linux"]
    fn wrong_settings_and_410_end_the_relay_without_a_loss() {
        let (trial, elsewhere) = (WebhookTrial::new(), WebhookReceiver::start());
        let (location, address) = (elsewhere.url(), trial.receiver.address());
        trial
            .receiver
            .answer_with(move |_| WebhookAnswer::status(307).header("Location", &location));
        assert_refused(trial.start(""), "Redirects are not followed");
        assert!(elsewhere.requests().is_empty());
        trial.answer(|_| 404);
        assert_refused(trial.start_at(&format!("http://a:%40@{address}?code={PASSWORD}")), "404");
        let request = trial.receiver.requests().pop().unwrap();
        assert_eq!(request.target, format!("/?code={PASSWORD}"));
        assert_eq!(request.header("authorization"), Some("Basic YTpA"));
        assert_refused(trial.start_at(&format!("{address}")), "write https://");
        assert_refused(trial.start("--webhook-trust ca.pem"), "need TLS");
        assert_refused(trial.start("--dead-letter-status 429"), "except");
        assert_refused(trial.start(&format!("--nats {address}")), "one destination");
        trial.answer(|batch| if batch == [1] { 204 } else { 410 });
        assert_refused(trial.start("--webhook-batch 1"), "410");
        trial.answer(|_| 204);
        trial.finish(&mut trial.start(""), &[]);
        fs::write(&trial.secrets, PASSWORD).unwrap();
        assert_refused(trial.start(""), "24 to 64 bytes");
    }

    #[test]
    #[ignore = "needs setpriv: apt-get install util-linux"]
    fn after_a_restore_the_source_stays_and_the_gap_has_its_own_request() {
        let mut trial = WebhookTrial::new();
        let (source, last) = (trial.shop.client.cluster_id().unwrap(), trial.shop.last_sequence());
        restore(&mut trial.shop);
        let mut relay = trial.start("");
        catch_up(&trial.shop, &mut relay);
        let gap = || trial.receiver.requests().into_iter().find(|it| sequences(it).is_empty());
        relay.wait_until("the gap", &|_| gap().is_some());
        let body: Value = serde_json::from_slice(&gap().unwrap().body).unwrap();
        assert!(body["type"] == "sluice.gap" && body["gap"]["from"] == last + 1, "{body}");
        assert_eq!(body["source"], source.to_string());
        assert_eq!(trial.accepted(), (1..=last).collect::<Vec<_>>());
    }
}
