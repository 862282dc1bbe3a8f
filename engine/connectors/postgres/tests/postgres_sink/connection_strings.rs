//! Tests of connection strings. Each one must lead to the same session as with `psql`, or to a
//! message that says what is accepted.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use sluice_access::test_certificates::TestCertificates;
use sluice_postgres::{PostgresSinkError, PostgresTarget};
use sluice_testkit::{PostgresServer, psql};

use crate::fixture::{LostConnections, SinkFixture, start};

/// Describes a session: its server, its login, and its name.
const SESSION: &str = "SELECT concat_ws(' ', pg_is_in_recovery(), current_user, current_database(), \
                       nullif(current_setting('application_name'), 'psql'), current_setting('work_mem'))";

/// Connection strings that work. `A` and `B` in braces are the ports of a primary and its standby,
/// `S` is the primary's socket folder, and `F` a password file. Nothing listens in `/nonexistent`.
const ACCEPTED: &[&str] = &[
    "postgres://shop:p%40s%3As%2F@127.0.0.1:{A}/postgres",
    "postgresql://shop:p%40s:s%2f@localhost:{A}/postgres?",
    "postgres://127.0.0.1:{A}/postgres?user=shop&password=p@s:s/",
    "postgres://postgres@127.0.0.1?port={A}",
    "postgres://postgres@127.0.0.1:{B}/template1?host={S}&port={A}&dbname=postgres",
    "postgres://postgres@:{A}?host={S}&options=-c%20work_mem%3D5MB&application_name=a%26b",
    "postgres:///?host=/nonexistent,127.0.0.1&port={A}&user=postgres",
    "postgres://postgres@127.0.0.1:{A}?ssl=true",
    "postgres://postgres@127.0.0.1:{B},127.0.0.1:{A}?target_session_attrs=primary",
    "postgres://postgres@%2Fnonexistent:1,[127.0.0.1]:{A}",
    "host=127.0.0.1 port={B},{A} host=127.0.0.1,localhost user=postgres target_session_attrs=any",
    "host=127.0.0.1,127.0.0.1 port={B},{A} user=postgres target_session_attrs=read-write",
    "host=127.0.0.1,127.0.0.1 port={A},{B} user=postgres target_session_attrs=read-only",
    "host=127.0.0.1,127.0.0.1 port={A},{B} user=postgres target_session_attrs=standby",
    "host=127.0.0.1,127.0.0.1 port={A},{B} user=postgres target_session_attrs=prefer-standby",
    "host=/nonexistent,127.0.0.1 port={A} user=postgres target_session_attrs=prefer-standby",
    "host=/nonexistent,name.invalid hostaddr=,127.0.0.1 port={A} user=postgres",
    "hostaddr=127.0.0.1 port={B} port = {A} user = 'postgres' dbname='' password=",
    "host=127.0.0.1 port={A} user=shop dbname=postgres password='p@s:s/' channel_binding=require",
    "host=127.0.0.1 port={A} user=shop dbname=postgres passfile={F}",
    "host=localhost port={B} user=shop dbname=postgres passfile={F}",
    "host=127.0.0.1 port={A} user=postgres passfile=/nonexistent",
    "host={S} port={A} user=postgres fallback_application_name=x application_name=y",
    "host={S} port={A} user=postgres client_encoding=UTF8 client_encoding=auto",
    "host=127.0.0.1 port={A} user=postgres keepalives=1 keepalives_idle=30 keepalives_interval=5 \
     keepalives_count=3 tcp_user_timeout=90000 connect_timeout=' 90 '",
    "host=127.0.0.1 port={A} user=postgres keepalives=0 keepalives_count=0 connect_timeout=-1",
    "host=127.0.0.1 port={A} user=postgres gssencmode=disable sslsni=1 sslcompression=0 \
     requiressl=1 replication=off ssl_min_protocol_version=TLSv1.2 krbsrvname=postgres",
];

/// Connection strings that fail with `psql` too, each with words of the message here.
const REFUSED: &[(&str, &str)] = &[
    ("host=127.0.0.1 port={B} user=postgres target_session_attrs=primary", "is a standby"),
    ("host=127.0.0.1 port={A} user=postgres target_session_attrs=standby", "is not a standby"),
    ("host=127.0.0.1 port={A} user=postgres target_session_attrs=master", "primary, standby"),
    ("host=/nonexistent,localhost port={A} user=shop password=no", "authentication failed"),
    ("host=localhost,/nonexistent port={A} user=shop password=no", "authentication failed"),
    ("host=127.0.0.1 port={A} user=shop dbname=postgres", "neither password nor passfile"),
    ("host=127.0.0.1 port={A} user=shop dbname=template1 passfile={F}", "has no line for"),
    ("host=127.0.0.1 port={A} user=shop passfile=/nonexistent", "cannot read the passfile"),
    ("host=127.0.0.1 port={A},{B} user=postgres", "one for each host"),
    ("host=127.0.0.1 port=65536 user=postgres", "1 to 65535"),
    ("host=127.0.0.1 port={A} user=postgres connect_timeout=2s", "whole number of seconds"),
    ("host=127.0.0.1 port={A} user=postgres tcp_user_timeout=1.5", "of milliseconds"),
    ("host=127.0.0.1 port={A} user=postgres pgbouncer=true", "Accepted are host, hostaddr"),
    ("host=127.0.0.1 port={A} user=postgres dbname", "key=value"),
    ("postgres:///?host=127.0.0.1&port={A}&user=postgres&ssl=false", "Accepted are host"),
];

async fn session(connection_string: &str) -> Result<String, String> {
    let target = connection_string.parse::<PostgresTarget>().map_err(|error| error.to_string())?;
    let client = target.connect().await.map_err(|error| error.to_string())?;
    Ok(client.query_one(SESSION, &[]).await.unwrap().get::<_, String>(0).replace("  ", " "))
}

/// Starts a server on a TCP port, on which the user `shop` needs a password.
fn start_with_password() -> PostgresServer {
    let folder = tempfile::tempdir().unwrap();
    let certificates = TestCertificates::create(&folder.path().join("tls"), &[]).unwrap();
    let rules = [
        "local replication all trust",
        "host all postgres 127.0.0.1/32 trust",
        "host all shop 127.0.0.1/32 scram-sha-256",
    ];
    let postgres = PostgresServer::start_with_tls(&certificates, &rules);
    postgres.sql("CREATE ROLE shop LOGIN SUPERUSER PASSWORD 'p@s:s/'");
    postgres
}

mod thorough {
    use super::*;

    #[tokio::test]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn each_connection_string_gives_the_same_session_as_with_psql() {
        let primary = start_with_password();
        let (standby, passfile) =
            (primary.start_standby(), tempfile::NamedTempFile::new().unwrap());
        let fill = |text: &str| {
            let text = text.replace("{A}", &primary.port().to_string());
            let text = text.replace("{B}", &standby.port().to_string());
            text.replace("{S}", &primary.host()).replace("{F}", passfile.path().to_str().unwrap())
        };
        let lines = "#*:*:*:*:no\n127.0.0.1:{B}:*:*:no\n\\*:*:*:*:no\n\n\
                     127.0.0.1:{A}:postgres:shop:p@s\\:s/\r\nlocalhost:*:*:sh\\op:p@s\\:s/:rest\n";
        fs::write(&passfile, fill(lines)).unwrap();
        for text in ACCEPTED.iter().map(|text| fill(text)) {
            let expected = psql(&text, SESSION).unwrap_or_else(|error| panic!("{text}: {error}"));
            assert_eq!(session(&text).await, Ok(expected), "{text}");
        }
        let assert_refused = async |text: &str, words: &str| {
            assert!(psql(text, SESSION).is_err(), "{text}");
            let result = session(text).await;
            assert!(
                result.as_ref().is_err_and(|error| error.contains(words)),
                "{text}: {result:?}"
            );
        };
        for (text, words) in REFUSED {
            assert_refused(&fill(text), words).await;
        }
        fs::set_permissions(&passfile, Permissions::from_mode(0o640)).unwrap();
        let text = fill("host=127.0.0.1 port={A} user=shop dbname=postgres passfile={F}");
        assert_refused(&text, "chmod 0600").await;

        // Each host is the first in half of the attempts.
        let text =
            fill("host=127.0.0.1,127.0.0.1 port={A},{B} user=postgres load_balance_hosts=random");
        let first = session(&text).await.unwrap();
        sluice_testkit::until("the other host", async || session(&text).await.unwrap() != first)
            .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
    async fn a_refused_login_ends_the_sink_unless_a_host_that_has_worked_may_come_back() {
        let mut shop = SinkFixture::open_with(start_with_password()).await;
        let (host, port) = (shop.postgres.host(), shop.postgres.port());
        for parameters in ["password=no", ""] {
            let database =
                format!("host=localhost,/nonexistent port={port} user=shop {parameters}");
            let error = start(shop.sink_at(&database)).failure().await;
            assert!(matches!(error, PostgresSinkError::Postgres(_)), "{error:?}");
        }
        let database = format!("host={host} port={port} user=shop target_session_attrs=standby");
        let error = start(shop.sink_at(&database)).failure().await;
        assert!(matches!(error, PostgresSinkError::InvalidSetting { .. }), "{error:?}");

        // This server does not know the user.
        let (other, losses) = (PostgresServer::start(), LostConnections::default());
        let database =
            format!("host={host},{} port={port},5432 user=shop dbname=postgres", other.host());
        let running_sink = start(shop.sink_at(&database).observe(losses.observer()));
        shop.wait_until_caught_up().await;
        shop.postgres.kill();
        losses.wait_for("does not exist").await;
        shop.postgres.restart();
        shop.hold(1, 1, 1).await;
        shop.assert_orders_match().await;
        running_sink.stop().await;
    }
}

#[test]
fn times_have_the_units_of_libpq() {
    let text = "host=db tcp_user_timeout=1500 connect_timeout=3 keepalives_count=4";
    let target = format!("{:?}", text.parse::<PostgresTarget>().unwrap());
    for part in ["user_timeout: Some(1.5s)", "connect_timeout: Some(3s)", "retries: Some(4)"] {
        assert!(target.contains(part), "{part} is missing in {target}");
    }
}

#[test]
fn what_the_releases_accept_beyond_libpq_still_works() {
    let parse = |text: &str| format!("{:?}", text.parse::<PostgresTarget>().unwrap());
    assert_eq!(parse("postgres://shop:a/b@db/shop"), parse("postgres://shop:a%2Fb@db/shop"));
    assert_eq!(parse("host=db tcp_user_timeout=30"), parse("host=db tcp_user_timeout=30000"));
    assert_eq!(parse("host=db keepalives_retries=4"), parse("host=db keepalives_count=4"));
}

#[test]
fn what_cannot_work_as_in_libpq_is_refused_with_what_is_accepted_and_without_the_password() {
    for (text, words) in [
        ("host=db password=s3cret service=shop", "Accepted are host, hostaddr, port"),
        ("host=db sslpassword=s3cret", "Accepted are host, hostaddr, port"),
        ("host=db require_auth=scram-sha-256", "Accepted are host, hostaddr, port"),
        ("host=db gssencmode=require", "gssencmode accepts only disable, prefer"),
        ("host=db ssl_min_protocol_version=TLSv1.3", "accepts only TLSv1, TLSv1.1, TLSv1.2"),
        ("host=db sslnegotiation=direct", "needs sslmode require"),
        ("host=db passfile=file", "passfile needs user"),
        ("dbname=shop password=s3cret", "host=/var/run/postgresql"),
        ("host=db password=my s3cret", "single quotes"),
        ("postgres://shop:my@s3cret@db", "write @ as %40"),
        ("postgres://shop:s3cret", "NAME:PORT"),
        ("jdbc:postgresql://shop:s3cret@db?user=shop", "starts with postgres://"),
    ] {
        let message = text.parse::<PostgresTarget>().unwrap_err().to_string();
        assert!(message.contains(words) && !message.contains("s3cret"), "{text}: {message}");
    }
}
