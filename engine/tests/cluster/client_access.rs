//! Tests of the client port that need real processes: the log of changes, the errors of the command
//! line, a broken certificate file, and thousands of TLS handshakes on the leader of a cluster.

use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::Value;
use sluice_access::accounts_file::{AccountEntry, AccountsFile};
use sluice_access::role::Role;
use sluice_access::test_certificates::TestCertificates;
use sluice_access::token::AccessToken;
use sluice_client::connector::{Connector, TcpConnector, Transport};
use sluice_client::{Builder, Client, ClientTls, KeySecret, ServerAddress};
use sluice_protocol::handshake::Hello;
use sluice_protocol::header::{HEADER_LEN, Header, complete_frame};
use sluice_protocol::{FrameType, PROTOCOL_VERSION_MAX};
use sluice_testkit::buying::{TestDrop, hold, new_cart};
use sluice_testkit::command::{expect_exit, sluice_command};
use sluice_testkit::harness::{ClusterHarness, ServerHarness, TIMEOUT, run, seed};
use sluice_testkit::raw_client::TERMS;
use sluice_testkit::until;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, timeout_at};

/// The number of clients that connect at once, and the time in which all must be connected.
const CROWD: u64 = 10_000;
const CROWD_TIMEOUT: Duration = Duration::from_secs(400);

fn patient_client() -> Builder {
    Client::builder().deadline(TIMEOUT).connect_deadline(TIMEOUT)
}

/// The flags of a node that uses these certificates.
fn tls_flags(files: &TestCertificates) -> Vec<&str> {
    let flags = ["--tls-certificate", "--tls-key", "--tls-ca"].into_iter();
    let paths = [&files.certificate, &files.key, &files.ca].map(|path| path.to_str().unwrap());
    flags.zip(paths).flat_map(<[&str; 2]>::from).collect()
}

/// Runs a command that must fail with exit code 2. Returns the code of its error.
fn error_of_command(url: &str, token: &str, line: &str) -> String {
    let mut command = sluice_command();
    command.args(line.split_whitespace()).args(["--json", "--deadline", "30s", "--server", url]);
    let error: Value = expect_exit(command.env("SLUICE_TOKEN", token), 2).parse().unwrap();
    error["error"].as_str().unwrap().to_owned()
}

#[test]
fn changes_are_logged_with_the_account_and_without_secrets() {
    run(async {
        let (directory, mut file) = (tempfile::tempdir().unwrap(), AccountsFile::default());
        let [alice, shop] = [("alice", Role::Operate), ("shop", Role::Buy)].map(|(name, role)| {
            let token = AccessToken::generate();
            let entry = AccountEntry {
                roles: vec![role],
                tokens: vec![token.hash()],
                ..AccountEntry::default()
            };
            file.entries.insert(name.to_owned(), entry);
            token.reveal().to_owned()
        });
        let path = directory.path().join("accounts.toml");
        std::fs::write(&path, file.to_text()).unwrap();
        let harness = ServerHarness::start(seed(), &["--accounts", path.to_str().unwrap()]).await;
        let client = patient_client().token(&alice).connect(&harness.url).await.unwrap();
        let secret = "ab".repeat(32);
        let _ = client.put_product(42, 100, TERMS).await.unwrap();
        let _ = client.restock(43, 5).await.unwrap();
        TestDrop::new("drop").product("SHOE", 1).apply(&client).await;
        let _ =
            client.add_sale_key("drop", 9, &secret.parse::<KeySecret>().unwrap()).await.unwrap();
        hold(&client, &new_cart(42, 1, 1)).await;
        let put = "product put 7 --stock 1";
        assert_eq!(error_of_command(&harness.url, &shop, put), "forbidden");
        assert_eq!(error_of_command(&harness.url, "", put), "token_refused");

        let log = std::fs::read_to_string(&harness.launch.log).unwrap();
        for [request, detail] in [
            ["PutProduct", "{ product: 42, stock: 100, "],
            ["PutProduct", "statuses=1 Done"],
            ["Restock", ", product: 43, quantity: 5, "],
            ["Restock", "statuses=1 UnknownProduct"],
            ["AddSaleKey", "{ name: \"drop\", key_id: 9, secret: hidden }"],
        ] {
            let start = format!("account=alice request={request} ");
            let is_match = |line: &str| line.contains(&start) && line.contains(detail);
            assert!(log.lines().any(is_match), "{request}: {detail}\n{log}");
        }
        for text in [&secret, "171, 171", &alice, "account=shop", "request=Hold"] {
            assert!(!log.contains(text), "{text}\n{log}");
        }
    });
}

#[test]
fn a_node_keeps_its_certificate_if_the_changed_file_is_broken() {
    run(async {
        let directory = tempfile::tempdir().unwrap();
        let files = TestCertificates::create(directory.path(), &[]).unwrap();
        let harness = ServerHarness::start(seed(), &tls_flags(&files)).await;
        std::fs::write(&files.certificate, "broken").unwrap();
        let log = || std::fs::read_to_string(&harness.launch.log).unwrap();
        until("the failed reload", async || log().contains("keeps the previous version")).await;
        let tls = ClientTls::from_ca_file(&files.ca).unwrap();
        patient_client().tls(tls).connect(&harness.url).await.unwrap();
        let without_tls = format!("sluice://{}", harness.launch.listen);
        assert_eq!(error_of_command(&without_tls, "", "product put 7 --stock 1"), "tls");
    });
}

/// Completes both handshakes.
async fn try_connect(
    connector: &TcpConnector,
    address: &ServerAddress,
    hello: &[u8],
) -> Option<Transport> {
    let (mut transport, mut header) = (connector.connect(address).await.ok()?, [0; HEADER_LEN]);
    transport.writer.write_all(hello).await.ok()?;
    transport.writer.flush().await.ok()?;
    transport.reader.read_exact(&mut header).await.ok()?;
    (Header::parse(&header).unwrap().unwrap().kind == FrameType::Welcome).then_some(transport)
}

/// Connects all clients at once, and keeps them connected until the last one has its welcome.
async fn connect_crowd(tls: ClientTls, address: ServerAddress, token: String) {
    let (mut hello, credentials) = (vec![0; HEADER_LEN], token.as_bytes());
    let version = PROTOCOL_VERSION_MAX;
    Hello { version_min: version, version_max: version, name: "crowd", credentials }
        .encode(&mut hello);
    complete_frame(&mut hello, FrameType::Hello, 0, 0, 0, 0);
    let (connector, mut clients) = (Arc::new(TcpConnector { tls: Some(tls) }), JoinSet::new());
    for _ in 0..CROWD {
        let (connector, address, hello) = (Arc::clone(&connector), address.clone(), hello.clone());
        clients.spawn(async move {
            // The kernel drops connections while the backlog of the port is full.
            loop {
                match try_connect(&connector, &address, &hello).await {
                    Some(transport) => return transport,
                    None => tokio::time::sleep(Duration::from_secs(1)).await,
                }
            }
        });
    }
    let (deadline, mut connected) = (Instant::now() + CROWD_TIMEOUT, Vec::new());
    while let Ok(Some(transport)) = timeout_at(deadline, clients.join_next()).await {
        connected.push(transport.unwrap());
    }
    assert_eq!(connected.len() as u64, CROWD, "not all clients were connected in time");
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "opens 10,000 connections"]
    fn the_leader_keeps_its_leadership_while_ten_thousand_clients_connect_with_tls() {
        let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
        let needed = CROWD + 1_000;
        setrlimit(Resource::Nofile, Rlimit { current: maximum.or(Some(needed)), maximum }).unwrap();
        assert!(
            maximum.is_none_or(|limit| limit >= needed),
            "run this test with `ulimit -n {needed}`"
        );
        run(async {
            let flags = ["--handshake-timeout", "1m"];
            // On one disk, all nodes would stall together while the kernel writes other files. That
            // causes an election too.
            let dir = sluice_testkit::memory_dir();
            let (harness, security) = ClusterHarness::start_secured_in(dir, seed(), &flags).await;
            let (tls, token) = (security.client_tls.clone(), security.token(Role::Buy).to_owned());
            let buyer = harness.client().await;
            let _ = buyer.put_product(1, 1 << 40, TERMS).await.unwrap();
            let id = harness.leader().await;
            let term = harness.wait_for_status(id, "the term", |_| true).await.term;
            let leader = buyer.leader().unwrap();
            // The clients have their own thread, so that their handshakes do not delay the buyer.
            let crowd = spawn_blocking(|| run(connect_crowd(tls, leader, token)));
            let mut purchases = 0_u64;
            while !crowd.is_finished() {
                purchases += 1;
                hold(&buyer, &new_cart(1, purchases, 1)).await;
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            crowd.await.unwrap();
            eprintln!("{purchases} purchases while the clients connected");
            assert!(purchases > 1, "the buyer had to wait for the handshakes");
            assert_eq!(harness.leader().await, id, "{}", harness.log_output());
            let status = harness.wait_for_status(id, "the term", |_| true).await;
            assert_eq!(status.term, term, "{}", harness.log_output());
        });
    }
}
