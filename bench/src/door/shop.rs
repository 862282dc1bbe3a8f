//! The shop behind the doors. It notes when each request arrives, and sells to the account in the
//! header `Account`, with the checkout of the door's guide. It is also the captcha service.

use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use sluice_client::shop::{HoldResult, RefusalReason};
use sluice_client::{Cart, Shop};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

use super::site::PRODUCT;
use crate::error::BenchError;
use crate::purchases::settle;
use crate::runtime::runtime;

/// The accounts of honest visitors begin with this.
pub(super) const HONEST_ACCOUNT: &str = "buyer";

/// What has reached the shop.
#[derive(Debug, Default)]
pub(super) struct ShopLog {
    arrivals: Vec<Instant>,
    pub(super) script_requests: u64,
    /// Each of these accounts has bought one unit.
    pub(super) buyers: HashSet<String>,
    pub(super) last_purchase: Option<Instant>,
}

impl ShopLog {
    /// The most requests within any period of one second.
    pub(super) fn peak_per_second(&self) -> usize {
        let within_second = |(nth, first): (usize, &Instant)| {
            self.arrivals[nth..].partition_point(|next| *next - *first < Duration::from_secs(1))
        };
        self.arrivals.iter().enumerate().map(within_second).max().unwrap_or(0)
    }
}

/// Dropping it ends its thread.
pub(super) struct BenchShop {
    pub(super) address: SocketAddr,
    log: Arc<Mutex<ShopLog>>,
    _alive: oneshot::Sender<()>,
}

impl BenchShop {
    pub(super) fn start(url: &str) -> Result<Self, BenchError> {
        let runtime = runtime()?;
        let shop = runtime.block_on(Shop::connect(url))?.with_deadline(Duration::from_secs(60));
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"));
        let listener = listener.map_err(BenchError::io("opening the port of the shop"))?;
        let address = listener.local_addr().map_err(BenchError::io("reading its address"))?;
        let log = Arc::<Mutex<ShopLog>>::default();
        let shared = Arc::clone(&log);
        runtime.spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(serve(socket, shop.clone(), Arc::clone(&shared)));
            }
        });
        let (alive, ended) = oneshot::channel();
        std::thread::spawn(move || runtime.block_on(ended));
        Ok(Self { address, log, _alive: alive })
    }

    pub(super) fn log(&self) -> MutexGuard<'_, ShopLog> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Only the check of a captcha has a body. Nobody sends a wrong token.
async fn serve(socket: TcpStream, shop: Shop, log: Arc<Mutex<ShopLog>>) -> Option<()> {
    let log = || log.lock().unwrap_or_else(PoisonError::into_inner);
    let (reader, mut writer) = socket.into_split();
    let mut lines = BufReader::new(reader).lines();
    loop {
        let request_line = lines.next_line().await.ok()??;
        let mut headers = HashMap::new();
        while let Some((name, value)) = lines.next_line().await.ok()??.split_once(": ") {
            headers.insert(name.to_owned(), value.to_owned());
        }
        if request_line.contains("/siteverify") {
            let mut form = vec![0; headers.get("content-length")?.parse().ok()?];
            lines.get_mut().read_exact(&mut form).await.ok()?;
            let verdict = b"HTTP/1.1 200 OK\r\ncontent-length: 16\r\n\r\n{\"success\":true}";
            writer.write_all(verdict).await.ok()?;
            continue;
        }
        log().arrivals.push(Instant::now());
        let account = headers.get("account").map_or("", String::as_str);
        let is_probe = headers.get("user-agent").is_some_and(|it| it == "sluice-door-health");
        log().script_requests += u64::from(!is_probe && !account.starts_with(HONEST_ACCOUNT));
        let mut status = "200 OK";
        if request_line.starts_with("POST /checkout") {
            match sell(&shop, account, headers.get("sluice-tickets")).await {
                Ok(()) if log().buyers.insert(account.to_owned()) => {
                    log().last_purchase = Some(Instant::now());
                    status = "201 Created";
                }
                Ok(()) => {}
                Err(refusal) => status = refusal,
            }
        }
        let response = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n");
        writer.write_all(response.as_bytes()).await.ok()?;
    }
}

/// An error is the status of the response. With 303, the buyer returns to the waiting page.
async fn sell(shop: &Shop, account: &str, tickets: Option<&String>) -> Result<(), &'static str> {
    const FAILED: &str = "500 Internal Server Error";
    let mut cart = Cart::new(format!("cart-of-{account}"), account).item(PRODUCT, 1);
    if let Some(tickets) = tickets {
        cart = cart.with_tickets(tickets);
    }
    match shop.hold(cart).await.map_err(|_| FAILED)? {
        HoldResult::Held { reference, .. } => settle(shop, reference).await.map_err(|_| FAILED),
        HoldResult::Paid { .. } => Ok(()),
        HoldResult::Refused(it) if it.reason == RefusalReason::BadTicket => Err("303 See Other"),
        _ => Err("409 Conflict"),
    }
}
