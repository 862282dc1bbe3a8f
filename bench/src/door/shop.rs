//! The shop behind the doors. It notes when each request arrives, and sells to the account in the
//! header `Account`.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use sluice_client::{Client, NamedReserve};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

use super::site::PRODUCT;
use crate::error::BenchError;
use crate::runtime::runtime;

/// The accounts of honest visitors begin with this.
pub(super) const HONEST_ACCOUNT: &str = "buyer";

/// What has reached the shop.
#[derive(Clone, Debug, Default)]
pub(super) struct ShopLog {
    arrivals: Vec<Instant>,
    pub(super) script_requests: u64,
    pub(super) sold_to_scripts: u64,
    pub(super) sold: u64,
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
        let client = runtime.block_on(Client::connect(url))?.with_deadline(Duration::from_secs(60));
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"));
        let listener = listener.map_err(BenchError::io("opening the port of the shop"))?;
        let address = listener.local_addr().map_err(BenchError::io("reading its address"))?;
        let log = Arc::<Mutex<ShopLog>>::default();
        let shared = Arc::clone(&log);
        runtime.spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(serve(socket, client.clone(), Arc::clone(&shared)));
            }
        });
        let (alive, ended) = oneshot::channel();
        std::thread::spawn(move || runtime.block_on(ended));
        Ok(Self { address, log, _alive: alive })
    }

    pub(super) fn log(&self) -> ShopLog {
        self.log.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// No request that the shop gets has a body.
async fn serve(socket: TcpStream, client: Client, log: Arc<Mutex<ShopLog>>) -> Option<()> {
    let log = || log.lock().unwrap_or_else(PoisonError::into_inner);
    let (reader, mut writer) = socket.into_split();
    let mut lines = BufReader::new(reader).lines();
    loop {
        let request_line = lines.next_line().await.ok()??;
        log().arrivals.push(Instant::now());
        let mut headers = HashMap::new();
        while let Some((name, value)) = lines.next_line().await.ok()??.split_once(": ") {
            headers.insert(name.to_owned(), value.to_owned());
        }
        let is_script = !headers.get("account").is_some_and(|it| it.starts_with(HONEST_ACCOUNT));
        log().script_requests += u64::from(is_script);
        let mut status = "200 OK";
        if request_line.starts_with("POST /checkout") {
            match sell(&client, &headers).await {
                Some(()) => {
                    let mut log = log();
                    log.sold += 1;
                    log.sold_to_scripts += u64::from(is_script);
                }
                None => status = "409 Conflict",
            }
        }
        let response = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n");
        writer.write_all(response.as_bytes()).await.ok()?;
    }
}

async fn sell(client: &Client, headers: &HashMap<String, String>) -> Option<()> {
    let account = headers.get("account")?.as_str();
    let ticket = headers.get("sluice-ticket")?.parse().ok()?;
    let ticket = client.bind_ticket(&ticket, account).await.ok()?.ticket()?;
    let order = NamedReserve::new(PRODUCT, account, 1).with_ticket(ticket);
    client.reserve_order(&order).await.ok()?.is_reserved().then_some(())?;
    client.confirm_order(order.key()).await.ok()?.is_confirmed().then_some(())
}
