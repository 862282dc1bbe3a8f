//! Tests with a real NATS that requires TLS and a certificate of the client.

use std::fs;

use async_nats::{ConnectOptions, jetstream};
use sluice_access::test_certificates::TestCertificates;
use sluice_relay::nats::{NatsDestination, NatsTarget};
use sluice_relay::{Destination, DestinationError, GROUP_DEFAULT, Relay};
use sluice_testkit::{NatsServer, TIMEOUT, until};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::fixture::{RelayFixture, RunningRelay, assert_is_copy, messages};

const UNTRUSTED: &str = "no trusted authority has signed the certificate of the server. Set --nats";

fn create_certificates() -> (TempDir, TestCertificates) {
    let folder = tempfile::tempdir().unwrap();
    let certificates = TestCertificates::create(folder.path(), &[]).unwrap();
    (folder, certificates)
}

fn copy_certificates(from: &TestCertificates, to: &TestCertificates) {
    fs::copy(&from.certificate, &to.certificate).unwrap();
    fs::copy(&from.key, &to.key).unwrap();
    fs::copy(&from.ca, &to.ca).unwrap();
}

fn target(url: &str, trusted: &TestCertificates, client: &TestCertificates) -> NatsTarget {
    let target = NatsTarget::parse(url).unwrap().trust(&trusted.ca);
    target.client_certificate(&client.certificate, &client.key)
}

/// Connects until there is a connection or a permanent error. An attempt may time out on a busy
/// machine, and the server may reset a connection before its alert arrives.
async fn connect(target: NatsTarget) -> Result<(), String> {
    let mut destination = NatsDestination::new(target, "shop").unwrap();
    let mut result = Ok(());
    until("a connection or a permanent error", async || {
        match destination.resume().await {
            Ok(_) => {}
            Err(DestinationError::Permanent(error)) => result = Err(error.to_string()),
            Err(DestinationError::Transient(error)) => {
                eprintln!("{error}");
                return false;
            }
        }
        true
    })
    .await;
    result
}

mod thorough {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn both_sides_refuse_wrong_certificates() {
        let ((_first, right), (_second, wrong)) = (create_certificates(), create_certificates());
        let nats = NatsServer::start_with_tls(&right);
        let port = nats.address().port();
        let url = format!("tls://127.0.0.1:{port}");
        // Linux connects 0.0.0.0 to the loopback address, but the certificate does not name it.
        let other_host = format!("tls://0.0.0.0:{port}");
        let anonymous = || NatsTarget::parse(&url).unwrap().trust(&right.ca);
        for (target, words) in [
            (target(&url, &wrong, &right), UNTRUSTED),
            (anonymous().trust("missing.pem"), "cannot use missing.pem"),
            (target(&format!("{url},{url}"), &wrong, &right), UNTRUSTED),
            (NatsTarget::parse(&url).unwrap(), UNTRUSTED),
            (NatsTarget::parse(&nats.url()).unwrap(), UNTRUSTED),
            (target(&other_host, &right, &right), "is for another host"),
            (anonymous(), "check --nats-certificate and --nats-key"),
            (target(&url, &right, &wrong), "the server ended the handshake"),
            (anonymous().client_certificate(&right.certificate, &wrong.key), "not a valid key for"),
        ] {
            let result = connect(target).await;
            assert!(
                result.as_ref().is_err_and(|error| error.contains(words)),
                "{words}: {result:?}"
            );
        }
        // The relay skips a server that is down, and a server with a wrong certificate.
        let three_servers = format!("tls://127.0.0.1:1,{other_host},{url}");
        assert_eq!(connect(target(&three_servers, &right, &right)).await, Ok(()));

        let mut plaintext = TcpStream::connect(nats.address()).await.unwrap();
        plaintext.write_all(b"CONNECT {}\r\nPING\r\n").await.unwrap();
        let mut reply = Vec::new();
        // The server closes or resets the connection.
        let _ = tokio::time::timeout(TIMEOUT, plaintext.read_to_end(&mut reply)).await.unwrap();
        assert!(!String::from_utf8_lossy(&reply).contains("PONG"));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn a_relay_that_requires_tls_does_not_use_a_server_without_it() {
        let ((_folder, certificates), nats) = (create_certificates(), NatsServer::start());
        let by_scheme = NatsTarget::parse(&format!("tls://{}", nats.address())).unwrap();
        let by_file = NatsTarget::parse(&nats.url()).unwrap().trust(&certificates.ca);
        for target in [by_scheme, by_file] {
            let error = connect(target).await.unwrap_err();
            assert!(error.contains("it does not offer TLS"), "{error}");
        }
        assert_eq!(connect(NatsTarget::parse(&nats.url()).unwrap()).await, Ok(()));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    async fn the_stream_is_an_exact_copy_while_the_certificates_are_replaced() {
        let [(_first, of_server), (_second, of_relay), (_third, new)] =
            [(); 3].map(|()| create_certificates());
        copy_certificates(&of_server, &of_relay);
        let (shop, mut nats) = (RelayFixture::open().await, NatsServer::start_with_tls(&of_server));
        let url = format!("tls://{}", nats.address());
        let destination = NatsDestination::new(target(&url, &of_relay, &of_relay), "shop").unwrap();
        let relay = RunningRelay::start(Relay::new(shop.client.clone(), destination));
        let is_caught_up = async || shop.cursor(GROUP_DEFAULT).await == shop.last().await;
        shop.sell(100).await;
        until("the first events to be stored", &is_caught_up).await;

        copy_certificates(&new, &of_server);
        nats.restart();
        shop.sell(100).await;
        until("the relay to report the new certificate", async || relay.has_reported(UNTRUSTED))
            .await;
        copy_certificates(&new, &of_relay);
        until("all events to be stored", &is_caught_up).await;
        relay.task.stop().await;

        let options =
            ConnectOptions::new().connection_timeout(TIMEOUT).add_root_certificates(new.ca);
        let reader = options.add_client_certificate(new.certificate, new.key).connect(url).await;
        let stream = jetstream::new(reader.unwrap()).get_stream("SLUICE").await.unwrap();
        assert_is_copy(&messages(&stream).await, &shop.events().await);
    }
}
