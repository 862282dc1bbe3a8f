//! Tests of TLS: connection strings, and a real PostgreSQL that requires TLS.

use std::fs;
use std::process::Command;
use std::sync::{Arc, Mutex};

use sluice_access::test_certificates::TestCertificates;
use sluice_postgres::{
    PostgresSink, PostgresSinkError, PostgresTarget, PostgresTargetError, PostgresTlsError,
    SinkNotice,
};
use sluice_testkit::command::succeed;
use sluice_testkit::{PostgresServer, TIMEOUT, until};
use tempfile::TempDir;

use crate::fixture::{AuditedOrdersTable, GROUP, SinkFixture, start};

/// Only TLS is allowed. The name of the last role is the name in a test certificate.
const TLS_RULES: [&str; 3] = [
    "hostssl all postgres 127.0.0.1/32 trust",
    "hostssl all shop 127.0.0.1/32 scram-sha-256",
    "hostssl all \"Sluice test node\" 127.0.0.1/32 cert",
];

const ROLES: &str = "CREATE ROLE shop LOGIN SUPERUSER PASSWORD 's3cret'; \
                     CREATE ROLE \"Sluice test node\" LOGIN SUPERUSER";

const UNTRUSTED: &str =
    "no trusted authority has signed the certificate of the server. Set sslroot";

/// Returns the certificates of two unrelated authorities, and their folder.
fn two_authorities() -> (TempDir, TestCertificates, TestCertificates) {
    let folder = tempfile::tempdir().unwrap();
    let create = |name| TestCertificates::create(&folder.path().join(name), &[]).unwrap();
    let (first, second) = (create("first"), create("second"));
    (folder, first, second)
}

async fn start_postgres(certificates: &TestCertificates, rules: &[&str]) -> PostgresServer {
    let postgres = PostgresServer::start_with_tls(certificates, rules);
    let socket = postgres.url().parse::<PostgresTarget>().unwrap();
    socket.connect().await.unwrap().batch_execute(ROLES).await.unwrap();
    postgres
}

/// Returns a connection string for the TCP port. Later parameters replace the user.
fn over_tcp(postgres: &PostgresServer, parameters: &str) -> String {
    let port = postgres.port();
    format!("hostaddr=127.0.0.1 port={port} dbname=postgres user=postgres {parameters}")
}

fn trusting(certificates: &TestCertificates) -> String {
    format!("sslrootcert='{}'", certificates.ca.display())
}

fn client_certificate(certificates: &TestCertificates) -> String {
    let (certificate, key) = (certificates.certificate.display(), certificates.key.display());
    format!("user='Sluice test node' sslcert='{certificate}' sslkey='{key}'")
}

/// Connects. Returns whether the server reports TLS for this connection, or the error.
async fn is_encrypted(connection_string: &str) -> Result<bool, String> {
    let target: PostgresTarget = connection_string.parse().unwrap();
    let connected = tokio::time::timeout(TIMEOUT, target.connect()).await.unwrap();
    let client = connected.map_err(|error| error.to_string())?;
    let query = "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
    Ok(client.query_one(query, &[]).await.unwrap().get(0))
}

async fn assert_refused(connection_string: &str, words: &str) {
    let result = is_encrypted(connection_string).await;
    let has_words = result.as_ref().is_err_and(|error| error.contains(words));
    assert!(has_words, "{connection_string}: {result:?}");
}

#[test]
fn a_url_and_a_list_of_pairs_give_the_same_target() {
    let parse = |text: &str| format!("{:?}", text.parse::<PostgresTarget>().unwrap());
    let url = "postgres://shop:s3cret?sslmode=disable@db:5433/shop?sslmode=disable&\
               sslrootcert=my%20ca.pem&application_name=a%20sslkey%3Dx&sslcert=it's.pem&\
               sslkey=a%20b.key&sslmode=verify-full";
    let pairs = r"sslrootcert = 'my ca.pem' user=shop password=s3cret sslcert='it\'s.pem' host=db
                  port=5433 application_name='a sslkey=x'sslkey=a\ b.key dbname=shop
                  sslmode=verify-full";
    let target = parse(url);
    assert_eq!(target, parse(pairs));
    for part in ["VerifyFull", "\"my ca.pem\"", "s.pem\"", "\"a b.key\"", "\"a sslkey=x\""] {
        assert!(target.contains(part), "{part} is missing in {target}");
    }
    assert!(!target.contains("s3cret"), "{target}");
    assert!(parse("host=db sslrootcert=system").contains("VerifyFull"));
}

#[test]
fn parameters_that_would_weaken_tls_are_errors() {
    let parse = |query| format!("postgres://shop:s3cret@db?{query}").parse::<PostgresTarget>();
    for (query, error) in [
        ("sslmode=allow", PostgresTargetError::Mode),
        ("sslmode=verify_full", PostgresTargetError::Mode),
        ("sslmode=verify-ca", PostgresTargetError::NoAuthorities),
        ("sslmode=verify-full&sslrootcert=", PostgresTargetError::NoAuthorities),
        ("sslmode=require&sslrootcert=system", PostgresTargetError::SystemWithoutHostCheck),
        ("sslcert=a.pem", PostgresTargetError::IncompleteClientCertificate),
        ("sslkey=a.key", PostgresTargetError::IncompleteClientCertificate),
    ] {
        assert_eq!(parse(query).unwrap_err(), error, "{query}");
    }
    let message = parse("sslcrl=revoked.pem").unwrap_err().to_string();
    assert!(message.contains("sslcrl") && !message.contains("s3cret"), "{message}");
    for text in ["host=db sslmode='require", "host=db sslmode=", "postgres://db?sslmode"] {
        assert!(text.parse::<PostgresTarget>().is_err(), "{text}");
    }
}

mod thorough {
    use super::*;

    #[tokio::test]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn each_mode_checks_what_it_promises() {
        let (_folder, right, wrong) = two_authorities();
        let postgres = start_postgres(&right, &TLS_RULES).await;
        let (right_ca, wrong_ca) = (trusting(&right), trusting(&wrong));
        let verified = format!("host=localhost sslmode=verify-full {right_ca}");
        for parameters in [
            String::new(),
            "sslmode=require".to_owned(),
            format!("host=other.example sslmode=require {right_ca}"),
            format!("host=other.example sslmode=verify-ca {right_ca}"),
            format!("sslmode=verify-full {right_ca}"),
            verified.clone(),
            format!("{verified} user=shop password=s3cret channel_binding=require"),
            format!("{verified} {}", client_certificate(&right)),
        ] {
            assert_eq!(
                is_encrypted(&over_tcp(&postgres, &parameters)).await,
                Ok(true),
                "{parameters}"
            );
        }
        let wrong_key = format!("{} sslkey='{}'", client_certificate(&right), wrong.key.display());
        for (parameters, words) in [
            ("sslmode=disable".to_owned(), "no pg_hba.conf entry"),
            (format!("sslmode=prefer {wrong_ca}"), UNTRUSTED),
            (format!("sslmode=require {wrong_ca}"), UNTRUSTED),
            (format!("sslmode=verify-ca {wrong_ca}"), UNTRUSTED),
            (format!("sslmode=verify-full {wrong_ca}"), UNTRUSTED),
            ("sslrootcert=system".to_owned(), UNTRUSTED),
            (format!("host=other.example sslmode=verify-full {right_ca}"), "is for another host"),
            (format!("{verified} user=shop password=wrong"), "password authentication failed"),
            ("user='Sluice test node'".to_owned(), "requires a valid client certificate"),
            (format!("{verified} {wrong_key}"), "it is not a valid key for"),
            ("sslmode=require sslrootcert=missing.pem".to_owned(), "cannot use missing.pem"),
            (
                format!("sslmode=require sslrootcert='{}'", right.key.display()),
                "no valid certificate",
            ),
        ] {
            assert_refused(&over_tcp(&postgres, &parameters), words).await;
        }
    }

    #[tokio::test]
    #[ignore = "needs PostgreSQL and openssl: apt-get install --no-install-recommends postgresql"]
    async fn the_default_certificates_of_openssl_are_accepted_without_a_check_of_the_host() {
        let folder = tempfile::tempdir().unwrap();
        // Both authorities have the same name. From 3.2 on, OpenSSL makes version 1 only on
        // request.
        let script = "for it in ca other; do openssl req -x509 -nodes -subj /CN=ca -newkey ec \
              -pkeyopt ec_paramgen_curve:P-256 -keyout $it.key -out $it.pem; done; \
            openssl req -new -nodes -subj /CN=localhost -keyout db.key -out db.csr; \
            sign='-in db.csr -CA ca.pem -CAkey ca.key -out db.pem'; \
            openssl req -x509v1 -config /dev/null $sign || openssl x509 -req $sign; \
            openssl x509 -text -in db.pem | grep 'Version: 1'";
        succeed(Command::new("sh").args(["-ec", script]).current_dir(&folder));
        let files = |ca: &str, own: &str| TestCertificates {
            ca: folder.path().join(format!("{ca}.pem")),
            certificate: folder.path().join(format!("{own}.pem")),
            key: folder.path().join(format!("{own}.key")),
        };
        let mut postgres = start_postgres(&files("ca", "db"), &TLS_RULES).await;
        let (right, wrong) = (trusting(&files("ca", "db")), trusting(&files("other", "db")));
        // The first has version 1, and the second is that of the authority itself.
        for own in ["db", "ca"] {
            postgres.restart_with_certificates(&files("ca", own));
            for parameters in ["sslmode=require".to_owned(), format!("sslmode=verify-ca {right}")] {
                assert_eq!(
                    is_encrypted(&over_tcp(&postgres, &parameters)).await,
                    Ok(true),
                    "{own}"
                );
            }
            assert_refused(&over_tcp(&postgres, &format!("sslmode=verify-ca {wrong}")), UNTRUSTED)
                .await;
            let strict = format!("host=localhost sslmode=verify-full {right}");
            assert_refused(&over_tcp(&postgres, &strict), "X.509 version 3").await;
        }
    }

    #[tokio::test]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn only_prefer_continues_without_tls() {
        let (_folder, right, wrong) = two_authorities();
        let postgres = start_postgres(&right, &["hostnossl all postgres 127.0.0.1/32 trust"]).await;
        assert_eq!(is_encrypted(&over_tcp(&postgres, "")).await, Ok(false));
        assert_refused(&over_tcp(&postgres, "sslmode=require"), "no pg_hba.conf entry").await;
        assert_refused(&over_tcp(&postgres, &trusting(&wrong)), UNTRUSTED).await;
        // On its Unix socket, the server declines TLS in the same way as with `ssl = off`.
        let ca = right.ca.display();
        for mode in ["require", "verify-ca", "verify-full"] {
            let url = format!("{}&sslmode={mode}&sslrootcert={ca}", postgres.url());
            assert_refused(&url, "does not offer TLS").await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn each_event_takes_effect_once_while_the_certificates_are_replaced() {
        let (_folder, old, new) = two_authorities();
        let mut shop = SinkFixture::open_with(start_postgres(&old, &TLS_RULES).await).await;
        let sink_trusting = |certificates| {
            let (ca, login) = (trusting(certificates), client_certificate(&old));
            let target = over_tcp(&shop.postgres, &format!("sslmode=verify-full {ca} {login}"));
            let consumer = shop.client.consume(GROUP);
            PostgresSink::new(consumer, target.parse().unwrap(), AuditedOrdersTable::default())
        };
        // A sink that has never had a connection ends.
        let error = start(sink_trusting(&new)).failure().await;
        assert!(
            matches!(error, PostgresSinkError::Tls(PostgresTlsError::Handshake(_))),
            "{error:?}"
        );

        let last_loss = Arc::new(Mutex::new(String::new()));
        let reported = Arc::clone(&last_loss);
        let running_sink = start(sink_trusting(&old).observe(move |notice| {
            if let SinkNotice::ConnectionLost { reason } = notice {
                reported.lock().unwrap().clone_from(reason);
            }
        }));
        shop.sell(400).await;
        shop.wait_until_caught_up().await;

        shop.postgres.restart_with_certificates(&new);
        shop.sell(400).await;
        let is_reported = async || last_loss.lock().unwrap().contains(UNTRUSTED);
        until("the sink to report the new certificate", is_reported).await;
        for (from, to) in [(new.certificate, old.certificate), (new.key, old.key), (new.ca, old.ca)]
        {
            fs::rename(from, to).unwrap();
        }
        shop.assert_orders_match().await;
        shop.assert_each_event_applied_once().await;
        assert!(running_sink.stop().await.connections >= 2);
    }
}
