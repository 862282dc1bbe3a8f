//! Front nodes as real processes: a sale while they and the leader fail, their start and their end,
//! and accounts, TLS, the audit log and tickets.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use sluice_access::role::Role;
use sluice_client::new_reservation_id;
use sluice_launcher::{FrontProcess, LaunchError, free_address};
use sluice_testkit::cluster_security::ClusterSecurity;
use sluice_testkit::harness::{ClusterHarness, ServerHarness, TIMEOUT, run, seed};
use sluice_testkit::http_client::HttpClient;
use sluice_testkit::launch::start_front;
use sluice_testkit::resp_client::RespClient;
use sluice_testkit::{http_request, until};
use tokio::task::spawn_blocking;

use crate::redis_failover::{RedisSale, RepeatingClient, exchange};
use crate::sales::apply;

pub async fn start(dir: &Path, server: &str, flags: &str) -> Result<FrontProcess, LaunchError> {
    start_front(dir, server, &Vec::from_iter(flags.split_whitespace())).await
}

fn front_log(dir: &Path) -> String {
    fs::read_to_string(dir.join("front.log")).unwrap()
}

/// How many units are sold, and at which number the buyers pause.
#[derive(Default)]
struct SellOutProgress {
    sold: AtomicUsize,
    allowed: AtomicUsize,
}

fn buy_until_refused(mut client: RepeatingClient, progress: &SellOutProgress) {
    loop {
        while progress.sold.load(Relaxed) >= progress.allowed.load(Relaxed) {
            std::thread::sleep(Duration::from_millis(5));
        }
        if let Err(refusal) = client.buy(1) {
            assert!(matches!(refusal.status(), "insufficient" | "sold_out"), "{refusal:?}");
            return assert_eq!(client.call("SLUICE.PRODUCT 7 SHOW").field("free").status(), "0");
        }
        progress.sold.fetch_add(1, Relaxed);
    }
}

#[test]
fn a_sale_sells_out_exactly_while_front_nodes_come_and_go_and_the_leader_is_killed() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &[]).await;
        let (dir, url) = (harness.dir.path().to_owned(), harness.url.clone());
        let (sale, progress) = (Arc::<RedisSale>::default(), Arc::<SellOutProgress>::default());
        let add_front = async || {
            // No other test gets this port after the kill.
            let address = free_address().unwrap();
            let front = start(&dir, &url, &format!("--redis-listen {address}")).await.unwrap();
            sale.addresses.lock().unwrap().push(address.to_string());
            front
        };
        // It returns while the buyers are busy, and they cannot finish before the next fault.
        let sell = async |units| {
            progress.allowed.store(units + 200, Relaxed);
            until("sales", async || progress.sold.load(Relaxed) >= units).await;
        };
        let (first, second) = (add_front().await, add_front().await);
        let client = |node| RepeatingClient::new(&sale, node);
        assert_eq!(client(0).call("SLUICE.PRODUCT 7 PUT 1000 HOLD_MS 900000").status(), "done");
        let buyers: Vec<_> = (0..16)
            .map(|buyer| (client(buyer), Arc::clone(&progress)))
            .map(|(client, all)| std::thread::spawn(move || buy_until_refused(client, &all)))
            .collect();

        sell(100).await;
        first.kill().unwrap();
        let _third = add_front().await;
        let leader = harness.leader().await;
        sell(400).await;
        harness.kill(leader);
        sell(700).await;
        assert!(second.terminate(TIMEOUT).unwrap().success());
        progress.allowed.store(usize::MAX, Relaxed);

        buyers.into_iter().for_each(|buyer| buyer.join().unwrap());
        assert_eq!(progress.sold.load(Relaxed), 1000);
        let product = client(2).call("SLUICE.PRODUCT 7 SHOW");
        assert_eq!(["sold", "held"].map(|name| product.field(name).status()), ["1000", "0"]);
    });
}

#[test]
fn a_front_node_starts_before_its_cluster_and_is_ready_only_while_the_cluster_answers() {
    run(async {
        let mut harness = ServerHarness::start(seed(), &[]).await;
        harness.kill();
        let front =
            start(harness.dir.path(), &harness.url, "--adapter-deadline 300ms").await.unwrap();
        let get = |path: &str| {
            http_request::send(front.port_address("ops"), None, &format!("GET {path}"), [])
        };
        let mut redis = RespClient::connect(front.port_address("redis")).unwrap();
        let mut put = || redis.call("SLUICE.PRODUCT 7 PUT 1").unwrap().status().to_owned();
        assert_eq!(put(), "UNAVAILABLE");
        assert_eq!(["/healthz", "/readyz", "/stats"].map(|path| get(path).status), [200, 503, 404]);
        let metrics = get("/metrics").text();
        assert!(metrics.contains("\nsluice_redis_connections 1\n"), "{metrics}");
        assert!(!metrics.contains("sluice_log_bytes"), "{metrics}");

        harness.restart();
        until("readiness", async || get("/readyz").status == 200).await;
        until("a change", async || put() == "done").await;
        harness.kill();
        until("the reason", async || get("/readyz").text().contains("cannot use the cluster"))
            .await;
    });
}

#[test]
fn a_front_node_names_the_mistake_in_its_flags() {
    run(async {
        let (dir, server) = (tempfile::tempdir().unwrap(), free_address().unwrap().to_string());
        let token = dir.path().join("token");
        fs::write(&token, "secret").unwrap();
        for (server, flags, cause) in [
            (&*format!("redis://{server}"), "", "redis"),
            (&server, "--redis-listen off --http-listen off", "both ports are off"),
            (&server, &format!("--token-file {}", token.display()), "add --accounts FILE"),
        ] {
            let error = start(dir.path(), server, flags).await.unwrap_err();
            let is_usage =
                matches!(error, LaunchError::Exited { status, .. } if status.code() == Some(2));
            let log = front_log(dir.path());
            assert!(is_usage && log.contains(cause), "{error}: {log}");
        }
    });
}

/// A server with accounts and TLS, and a front node whose own account has this role. Only the
/// front node knows the operator as `alice`.
async fn start_secured(role: Role) -> (ServerHarness, ClusterSecurity, FrontProcess) {
    let mut harness = ServerHarness::new(seed(), &[]);
    let dir = harness.dir.path().to_owned();
    let security = ClusterSecurity::create(&dir.join("security")).unwrap();
    harness.launch.flags.extend(security.flags());
    harness.serve().await;
    let accounts = dir.join("front.toml");
    let text = fs::read_to_string(&security.accounts).unwrap();
    fs::write(&accounts, text.replace("[operate]", "[alice]")).unwrap();
    let files = [
        ("accounts", &accounts),
        ("tls-certificate", &security.certificates.certificate),
        ("tls-key", &security.certificates.key),
        ("trust", &security.certificates.ca),
        ("token-file", &security.token_file(role)),
    ];
    let flags = files.map(|(flag, path)| format!("--{flag} {} ", path.display())).concat();
    let front = start(&dir, &harness.url, &format!("{flags}--adapter-deadline 30s")).await.unwrap();
    (harness, security, front)
}

fn http_as(front: &FrontProcess, security: &ClusterSecurity, role: Role) -> HttpClient {
    let mut http = HttpClient::new(front.port_address("http").parse().unwrap());
    http.tls = Some(security.client_tls.clone());
    http.with("Authorization", &format!("Bearer {}", security.token(role)))
}

#[test]
fn a_front_node_checks_and_reloads_accounts_and_logs_the_name_of_the_operator() {
    run(async {
        let (harness, security, front) = start_secured(Role::Operate).await;
        let (operator, shop) = (security.token(Role::Operate), security.token(Role::Buy));
        let commands = format!(
            "SLUICE.PRODUCT 7 SHOW\nAUTH {operator}\nSLUICE.PRODUCT 7 PUT 1\nAUTH {shop}\n\
             SLUICE.CART {} HOLD 1 ITEM 7 1\nSLUICE.PRODUCT 7 SEAL\nQUIT\n",
            new_reservation_id()
        );
        let replies = exchange(&security.client_tls, front.port_address("redis"), &commands).await;
        for part in ["-NOAUTH", "\nreserved\r", "-NOPERM"] {
            assert!(replies.contains(part), "{replies}");
        }
        let log = front_log(harness.dir.path());
        assert_eq!(log.matches("account=alice command=PutProduct").count(), 2, "{log}");
        assert!(!log.contains(operator), "{log}");
        let log = fs::read_to_string(&harness.launch.log).unwrap();
        assert!(log.contains("account=operate request=PutProduct"), "{log}");

        let http = http_as(&front, &security, Role::Buy);
        http.done("GET /v1/products/7");
        let accounts = harness.dir.path().join("front.toml");
        let text = fs::read_to_string(&accounts).unwrap();
        fs::write(accounts, text.replace("['buy']", "['observe']")).unwrap();
        until("the reload", async || http.send("GET /v1/products/7").status == 403).await;
    });
}

#[test]
fn the_account_of_a_front_node_limits_its_clients() {
    run(async {
        let (_harness, security, front) = start_secured(Role::Buy).await;
        let http = http_as(&front, &security, Role::Operate);
        http.expect("GET /v1/products/7", 404, "unknown_product");
        let problem = http.expect(r#"PUT /v1/products/7 {"stock":"5"}"#, 403, "forbidden");
        assert!(problem.to_string().contains("the account of this front node"), "{problem}");
    });
}

#[test]
fn a_front_node_issues_tickets_and_delivers_events() {
    run(async {
        let (harness, security, front) = start_secured(Role::Operate).await;
        let [operator, gateway, shop, orders] =
            [Role::Operate, Role::Issue, Role::Buy, Role::Consume]
                .map(|role| http_as(&front, &security, role));
        let issue = r#"POST /v1/sales/drop/tickets {"user":"5","single_use":true}"#;
        operator.done("PUT /v1/groups/orders {}");
        let drop = "drop = 'drop'\nopens = '2026-01-01T00:00Z'\nneeds_ticket = true
            products.7.stock = 5";
        apply(&harness.url, Some(&security), drop);
        gateway.expect(issue, 409, "no_key");
        operator.done(&format!(r#"PUT /v1/sales/drop/keys/3 {{"secret":"{}"}}"#, "a".repeat(64)));
        shop.expect(issue, 403, "forbidden");

        let ticket = &gateway.done(issue)["ticket"];
        let items = r#""items":[{"product":"7","quantity":1}]"#;
        let hold = format!(r#"PUT /v1/carts/A {{"user":"5",{items},"ticket":{ticket}}}"#);
        shop.expect(&hold, 200, "reserved");
        let batch = orders.done("POST /v1/groups/orders/members/1/poll");
        assert!(batch.to_string().contains("A#1"), "{batch}");
    });
}

#[test]
fn a_stopping_front_node_answers_the_requests_that_it_has_started() {
    run(async {
        let (harness, security, front) = start_secured(Role::Operate).await;
        let (server, log) = (harness.server.as_ref().unwrap(), || front_log(harness.dir.path()));
        let (http, redis) =
            (http_as(&front, &security, Role::Operate), front.port_address("redis").to_owned());
        server.pause().unwrap();
        let put = spawn_blocking(move || http.done(r#"PUT /v1/products/7 {"stock":"5"}"#));
        let commands = format!("AUTH {}\nSLUICE.PRODUCT 8 PUT 1\n", security.token(Role::Operate));
        let stop = async {
            until("both requests", async || log().matches("sent a change").count() == 2).await;
            let exit = spawn_blocking(|| front.terminate(TIMEOUT));
            until("the signal", async || log().contains("stopping")).await;
            server.resume().unwrap();
            exit.await.unwrap().unwrap()
        };
        let (replies, exit) = tokio::join!(exchange(&security.client_tls, &redis, &commands), stop);
        assert!(replies.contains("\ndone\r") && exit.success(), "{exit}: {replies}");
        put.await.unwrap();
    });
}
