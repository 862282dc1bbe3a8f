//! Buyers who hold and settle through a balancer without a pause. An HTTP buyer never repeats a
//! request. A Redis buyer repeats a command only after its connection has ended.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::thread::JoinHandle;
use std::time::Instant;

use rustls::{ClientConnection, StreamOwned};
use serde_json::Value;
use sluice_access::role::Role;
use sluice_client::{ClientTls, ReservationId, new_reservation_id};
use sluice_testkit::http_request::agent;
use sluice_testkit::{TIMEOUT, until};

use super::balancer::{BalancedCluster, BalancerProcess};

const HTTP_BUYERS: usize = 16;
const REDIS_BUYERS: usize = 6;

type RedisStream = BufReader<StreamOwned<ClientConnection, TcpStream>>;

/// The buyers of product 7, the HTTP buyers first.
pub struct BalancedBuyers(Vec<(Arc<BalancedBuyer>, JoinHandle<()>)>);

struct BalancedBuyer {
    address: SocketAddr,
    tls: ClientTls,
    token: String,
    sold: AtomicU64,
    longest_ms: AtomicU64,
    is_over: AtomicBool,
}

impl BalancedBuyers {
    pub async fn start(site: &BalancedCluster, balancer: &BalancerProcess) -> Self {
        site.client(balancer.http).done(r#"PUT /v1/products/7 {"stock":"100000000"}"#);
        let start = |is_http: bool| {
            let buyer = Arc::new(BalancedBuyer {
                address: if is_http { balancer.http } else { balancer.redis },
                tls: site.security.client_tls.clone(),
                token: site.security.token(Role::Buy).to_owned(),
                sold: 0.into(),
                longest_ms: 0.into(),
                is_over: false.into(),
            });
            let own = Arc::clone(&buyer);
            let buy = move || if is_http { own.buy_with_http() } else { own.buy_with_redis() };
            (buyer, std::thread::spawn(buy))
        };
        let buyers =
            Self((0..HTTP_BUYERS + REDIS_BUYERS).map(|n| start(n < HTTP_BUYERS)).collect());
        buyers.report("first connections").await;
        buyers.report("no fault").await;
        buyers
    }

    /// Waits for more sales of each buyer, and prints the longest waits since the last call.
    pub async fn report(&self, step: &str) {
        let goals: Vec<_> = self.0.iter().map(|(buyer, _)| buyer.sold.load(Relaxed) + 10).collect();
        for ((buyer, thread), goal) in self.0.iter().zip(goals) {
            until("sales", async || buyer.sold.load(Relaxed) >= goal || thread.is_finished()).await;
            assert!(!thread.is_finished(), "{step}: a request has failed");
        }
        let [http, redis] = [&self.0[..HTTP_BUYERS], &self.0[HTTP_BUYERS..]]
            .map(|all| all.iter().map(|(it, _)| it.longest_ms.swap(0, Relaxed)).max().unwrap());
        println!("  {step}: longest wait {http} ms on HTTP, {redis} ms on Redis");
    }

    /// Ends the buyers, and compares their purchases with the stock.
    pub fn finish(mut self, site: &BalancedCluster, balancer: &BalancerProcess) {
        let mut sold = 0;
        while let Some((buyer, thread)) = self.0.pop() {
            buyer.is_over.store(true, Relaxed);
            thread.join().unwrap();
            sold += buyer.sold.load(Relaxed);
        }
        let product = site.client(balancer.http).done("GET /v1/products/7");
        assert!(
            product["sold"] == *sold.to_string() && product["held"] == "0",
            "{sold}: {product}"
        );
        println!("  {sold} units sold");
    }
}

impl Drop for BalancedBuyers {
    fn drop(&mut self) {
        self.0.iter().for_each(|(buyer, _)| buyer.is_over.store(true, Relaxed));
    }
}

impl BalancedBuyer {
    fn expect(&self, status: &str, call: impl FnOnce() -> String) -> Value {
        let started = Instant::now();
        let reply = call();
        assert!(reply.contains(&format!(r#""status":"{status}""#)), "not {status}: {reply}");
        self.longest_ms.fetch_max(started.elapsed().as_millis() as u64, Relaxed);
        reply.parse().unwrap()
    }

    /// Returns the reference. A request that the balancer has repeated must take no second hold.
    fn expect_hold(&self, cart: ReservationId, call: impl FnOnce() -> String) -> String {
        let held = self.expect("reserved", call);
        assert_eq!(held["order"], format!("{cart}#1"));
        held["reference"].as_str().unwrap().to_owned()
    }

    fn buy_with_http(&self) {
        let agent = agent(Some(self.tls.clone()), TIMEOUT, TIMEOUT);
        let (api, token) =
            (format!("http://{}/v1", self.address), format!("Bearer {}", self.token));
        while !self.is_over.load(Relaxed) {
            let cart = new_reservation_id();
            let send = |path: &str, body: &str| {
                let url = format!("{api}/{path}");
                let request =
                    if path.starts_with("carts") { agent.put(url) } else { agent.post(url) };
                let request = request.header("Authorization", &token);
                let response = request.content_type("application/json").send(body).unwrap();
                response.into_body().read_to_string().unwrap()
            };
            let items = r#"{"user":"1","items":[{"product":"7","quantity":1}]}"#;
            let reference = self.expect_hold(cart, || send(&format!("carts/{cart}"), items));
            let payment = format!(r#"{{"reference":"{reference}","payment":"pay-{cart}"}}"#);
            self.expect("sold", || send("payments/settle", &payment));
            // A read takes the other path through the port.
            self.expect("done", || {
                let request =
                    agent.get(format!("{api}/products/7")).header("Authorization", &token);
                request.call().unwrap().into_body().read_to_string().unwrap()
            });
            self.sold.fetch_add(1, Relaxed);
        }
    }

    fn buy_with_redis(&self) {
        let mut kept = None;
        let mut call = |line: String| loop {
            match self.try_redis(&mut kept, &line) {
                Ok(reply) => break reply,
                Err(error) => assert!(!self.is_over.load(Relaxed), "{error}"),
            }
        };
        while !self.is_over.load(Relaxed) {
            let cart = new_reservation_id();
            let hold = format!("SLUICE.CART {cart} HOLD 1 ITEM 7 1 JSON\r\n");
            let reference = self.expect_hold(cart, || call(hold));
            let settle = format!("SLUICE.PAYMENT {reference} SETTLE pay-{cart} JSON\r\n");
            self.expect("sold", || call(settle));
            self.sold.fetch_add(1, Relaxed);
        }
    }

    fn try_redis(&self, kept: &mut Option<RedisStream>, line: &str) -> io::Result<String> {
        let mut stream = kept.take().map_or_else(|| self.log_in(), Ok)?;
        let reply = exchange(&mut stream, line)?;
        *kept = Some(stream);
        Ok(reply)
    }

    fn log_in(&self) -> io::Result<RedisStream> {
        let socket = TcpStream::connect(self.address)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        let session = ClientConnection::new(self.tls.config(), self.address.ip().into()).unwrap();
        let mut stream = BufReader::new(StreamOwned::new(session, socket));
        assert_eq!(exchange(&mut stream, &format!("AUTH {}\r\n", self.token))?, "+OK");
        Ok(stream)
    }
}

/// Returns the line of the reply, without the length of a bulk string.
fn exchange(stream: &mut RedisStream, line: &str) -> io::Result<String> {
    stream.get_mut().write_all(line.as_bytes())?;
    stream.get_mut().flush()?;
    let reply = stream.lines().find(|line| !line.as_ref().is_ok_and(|it| it.starts_with('$')));
    reply.ok_or(io::ErrorKind::UnexpectedEof)?
}
