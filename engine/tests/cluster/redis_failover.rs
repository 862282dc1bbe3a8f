//! Redis clients buy through every node of a cluster while its leader is killed or paused. A client
//! that repeats its command must notice nothing but a delay.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use sluice_access::role::Role;
use sluice_client::connector::{Connector, TcpConnector};
use sluice_client::{ClientTls, new_reservation_id};
use sluice_testkit::harness::{ClusterHarness, run, seed};
use sluice_testkit::resp_client::{RespClient, RespValue};
use sluice_testkit::{TIMEOUT, http_request, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// What the buyers and the test share.
#[derive(Default)]
pub struct RedisSale {
    /// The Redis port of each node.
    pub addresses: Mutex<Vec<String>>,
    sold: [AtomicUsize; 6],
    is_over: AtomicBool,
}

/// A client that behaves like a Redis library behind a load balancer.
pub struct RepeatingClient {
    sale: Arc<RedisSale>,
    node: usize,
    connection: Option<RespClient>,
}

impl RepeatingClient {
    pub fn new(sale: &Arc<RedisSale>, node: usize) -> Self {
        Self { sale: Arc::clone(sale), node, connection: None }
    }

    /// Repeats a command until it has an outcome. Changes the node if the connection fails.
    pub fn call(&mut self, line: &str) -> RespValue {
        let started = Instant::now();
        loop {
            assert!(started.elapsed() < TIMEOUT, "{line} has no outcome");
            let addresses = self.sale.addresses.lock().unwrap().clone();
            let address = &addresses[self.node % addresses.len()];
            let connection =
                self.connection.take().map_or_else(|| RespClient::connect(address), Ok);
            let result = connection.and_then(|mut connection| {
                connection.socket().set_read_timeout(Some(Duration::from_secs(3)))?;
                Ok((connection.call(line)?, connection))
            });
            let Ok((reply, connection)) = result else {
                self.node += 1;
                continue;
            };
            self.connection = Some(connection);
            if !matches!(reply.status(), "UNAVAILABLE" | "OUTCOME_UNKNOWN") {
                return reply;
            }
        }
    }

    /// Holds one unit of product 7 in a new cart, and pays it. An error is the refused hold.
    pub fn buy(&mut self, user: usize) -> Result<(), RespValue> {
        let cart = new_reservation_id();
        let held = self.call(&format!("SLUICE.CART {cart} HOLD {user} ITEM 7 1"));
        if held.status() != "reserved" {
            return Err(held);
        }
        assert_eq!(
            held.field("order").text(),
            format!("{cart}#1"),
            "a repeat takes no second hold"
        );
        let reference = held.field("reference").text();
        let settled = self.call(&format!("SLUICE.PAYMENT {reference} SETTLE pay-{cart}"));
        assert_eq!(settled.status(), "sold", "{settled:?}");
        Ok(())
    }

    fn buy_until_over(mut self, buyer: usize) {
        while !self.sale.is_over.load(Ordering::Relaxed) {
            self.buy(buyer).unwrap();
            self.sale.sold[buyer].fetch_add(1, Ordering::Relaxed);
        }
    }
}

fn publish_addresses(harness: &ClusterHarness, sale: &RedisSale) {
    let address = |id| harness.cluster.node(id).process().unwrap().port_address("redis").to_owned();
    *sale.addresses.lock().unwrap() = harness.cluster.ids().map(address).collect();
}

/// Waits until each buyer has bought some more units.
async fn wait_for_sales(sale: &RedisSale) {
    for sold in &sale.sold {
        let goal = sold.load(Ordering::Relaxed) + 5;
        until("sales", async || sold.load(Ordering::Relaxed) >= goal).await;
    }
}

#[test]
fn a_fail_over_is_invisible_to_redis_clients_that_retry() {
    run(async {
        let mut harness = ClusterHarness::start(seed(), &[]).await;
        let sale = Arc::new(RedisSale::default());
        publish_addresses(&harness, &sale);
        let client = |node| RepeatingClient::new(&sale, node);
        assert_eq!(client(0).call("SLUICE.PRODUCT 7 PUT 100000000").status(), "done");
        // Each node answers by itself, and not only the leader.
        for node in 0..3 {
            let mut client = client(node);
            assert_eq!(client.call("SLUICE.PRODUCT 7 TERMS HOLD_MS 900000").status(), "done");
            assert_eq!(client.node, node);
        }
        let buyers: Vec<_> = (0..sale.sold.len())
            .map(|buyer| (client(buyer), buyer))
            .map(|(client, buyer)| std::thread::spawn(move || client.buy_until_over(buyer)))
            .collect();

        wait_for_sales(&sale).await;
        let killed = harness.leader().await;
        harness.kill(killed);
        wait_for_sales(&sale).await;
        harness.restart(killed).await;
        publish_addresses(&harness, &sale);
        let paused = harness.cluster.node(harness.leader().await).process().unwrap();
        paused.pause().unwrap();
        wait_for_sales(&sale).await;
        paused.resume().unwrap();
        wait_for_sales(&sale).await;

        sale.is_over.store(true, Ordering::Relaxed);
        buyers.into_iter().for_each(|buyer| buyer.join().unwrap());
        let sold: usize = sale.sold.iter().map(|sold| sold.load(Ordering::Relaxed)).sum();
        let product = client(0).call("SLUICE.PRODUCT 7 SHOW");
        let counts = ["sold", "held"].map(|name| product.field(name).status().to_owned());
        assert_eq!(counts, [sold.to_string(), "0".to_owned()]);
    });
}

/// Sends bytes over TLS, and reads until the node closes the connection.
pub async fn exchange(tls: &ClientTls, address: &str, request: &str) -> String {
    let connector = TcpConnector { tls: Some(tls.clone()) };
    let mut transport = connector.connect(&address.parse().unwrap()).await.unwrap();
    transport.writer.write_all(request.as_bytes()).await.unwrap();
    transport.writer.flush().await.unwrap();
    let mut response = String::new();
    transport.reader.read_to_string(&mut response).await.unwrap();
    response
}

#[test]
fn each_node_forwards_with_accounts_and_tls_and_logs_the_name_of_the_operator() {
    run(async {
        let flags = ["--adapter-deadline", "30s"];
        let (harness, security) = ClusterHarness::start_secured(seed(), &flags).await;
        let (operator, shop) = (security.token(Role::Operate), security.token(Role::Buy));
        for node in harness.cluster.ids() {
            let (process, id) =
                (harness.cluster.node(node).process().unwrap(), new_reservation_id());
            let commands = format!(
                "AUTH {operator}\nSLUICE.PRODUCT {node} PUT 1\nAUTH {shop}\n\
                 SLUICE.CART {id} HOLD 7 ITEM {node} 1\nSLUICE.PRODUCT {node} SEAL\nQUIT\n"
            );
            let replies =
                exchange(&security.client_tls, process.port_address("redis"), &commands).await;
            assert!(replies.contains("\nreserved\r") && replies.contains("-NOPERM"), "{replies}");
            let (tls, bearer) = (Some(security.client_tls.clone()), format!("Bearer {shop}"));
            let (address, request) = (process.port_address("http"), format!("GET /v1/carts/{id}"));
            let response =
                http_request::send(address, tls, &request, [("Authorization", &*bearer)]).text();
            assert!(response.contains(r#""status":"reserved""#), "{response}");
            let log = harness.node_log(node);
            let is_change = |line: &&str| line.contains("account=operate command=PutProduct");
            assert_eq!(log.lines().filter(is_change).count(), 2, "{log}");
            assert!(!log.contains(operator) && !log.contains("account=node"), "{log}");
        }
    });
}
