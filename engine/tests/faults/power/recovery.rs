//! Starts the real server on a disk image and compares its state with the expected one.
//!
//! A recovered server must return an allowed state for every id, and product counters that match
//! these states. It must repeat the earlier outcome to a client that retries, and must continue to
//! sell. Deliberately not here: how the images are made.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use std::{env, thread};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sluice_client::Client;
use sluice_protocol::handshake::Hello;
use sluice_protocol::header::write_header;
use sluice_protocol::request::{
    ProductIdItem, RequestItem, ReservationIdItem, ReserveItem, StockChangeItem,
};
use sluice_protocol::response::{self, ProductReply, ReservationReply};
use sluice_protocol::{
    Answer, FrameKind, HEADER_LEN, PROTOCOL_VERSION, ProductId, ReservationId, ReservationState,
    Status, UserId,
};
use sluice_storage::wal::Backend;
use sluice_testkit::command::sluice_command;
use sluice_testkit::harness::checkout::audit::audit;
use sluice_testkit::harness::checkout::log::CheckoutLog;
use sluice_testkit::harness::run;

use super::clients::DROP;
use super::oracle::{FirstUse, Oracle, RecoveredState};
use super::traffic::take_frame;

/// Timeout for a server that hangs. It is far longer than any start or answer takes.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Number of earlier requests that are sent again.
const RETRIES: usize = 24;

/// Exit code of a server that refuses its data directory.
const REFUSED: i32 = 4;

/// Flags of the recorded server and of the recovering ones, in addition to the log backend.
pub const FLAGS: &[&str] = &[
    "--disk-free-min",
    "0",
    // With io_uring, the bytes of requests and answers pass through no system call, so strace could
    // not show them.
    "--io",
    "epoll",
    "--net-threads",
    "1",
    "--records-expected",
    "1000",
    "--snapshot-every-bytes",
    "1MiB",
    "--log-filter",
    "error",
];

/// The log backend under test: SLUICE_TEST_BACKEND, or the server's default.
pub fn backend() -> Backend {
    env::var("SLUICE_TEST_BACKEND").map_or(Backend::DEFAULT, |name| name.parse().unwrap())
}

/// The file with the newest log entries. The tests that damage the log or ignore its syncs need
/// this name.
pub fn log_file() -> &'static str {
    match backend() {
        Backend::Sled => "wal/db",
        // A run is so short that it writes only one segment.
        Backend::Segments => "segments/0000000000000001.segment",
    }
}
pub const SYNC_MARK: &str = "wal.mark";

/// The data directory within a tree.
pub const DATA: &str = "data";

/// Result of starting a server on an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecoveryResult {
    Recovered,
    /// The server refused to serve and gave a reason.
    Refused(String),
    /// Data was lost or wrong, or the server neither served nor gave a reason.
    Failed(String),
}

/// Adds the arguments of `sluice serve` to a command that starts the real binary.
pub fn serve(mut command: Command, tree: &Path) -> Command {
    command
        .args([
            "serve",
            "--json",
            "--listen",
            "127.0.0.1:0",
            "--ops-listen",
            "127.0.0.1:0",
            "--data",
        ])
        .arg(tree.join(DATA))
        .args(FLAGS)
        // A disk image can be minutes old, so the server sees an outage when it starts. With these
        // flags, it neither waits for its clock nor starts a grace period.
        .args(["--clock-sync-wait", "0s", "--outage-grace", "0s"])
        .args(["--log-backend", backend().name()])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

/// Starts the server on the tree below `path` and compares its state with the oracle.
pub fn check_recovery(path: &Path, oracle: &Oracle, more_flags: &[&str]) -> RecoveryResult {
    let mut server = serve(sluice_command(), path).args(more_flags).spawn().unwrap();
    let timeout = ProcessTimeout::start(&server);
    let result = match wait_for_address(&mut server) {
        Some(address) => match compare(&address, oracle) {
            Ok(()) => RecoveryResult::Recovered,
            Err(error) => {
                let _ = server.kill();
                RecoveryResult::Failed(format!("{error}\n{}", stderr_text(&mut server)))
            }
        },
        None => {
            let code = server.wait().unwrap().code();
            let stderr = stderr_text(&mut server);
            match code {
                Some(REFUSED) if stderr.contains("sluice: ") => RecoveryResult::Refused(stderr),
                _ => RecoveryResult::Failed(format!(
                    "neither served nor refused: code {code:?}: {stderr:?}"
                )),
            }
        }
    };
    let _ = server.kill();
    let _ = server.wait();
    if timeout.ended_in_time() {
        result
    } else {
        RecoveryResult::Failed("the server hangs".to_owned())
    }
}

fn compare(address: &str, oracle: &Oracle) -> Result<(), String> {
    FrameClient::connect(address)?.compare(oracle)?;
    if oracle.checkouts.orders.is_empty() {
        return Ok(());
    }
    let log = CheckoutLog { drop: DROP.to_owned(), ..oracle.checkouts.clone() };
    run(async {
        let client = Client::builder().connections(1).deadline(TIMEOUT).connect(address).await;
        audit(&client.map_err(|error| error.to_string())?, &log).await.map(drop)
    })
}

/// Waits until the server serves and returns its address, or `None` if it ends before.
pub fn wait_for_address(server: &mut Child) -> Option<String> {
    let mut line = String::new();
    BufReader::new(server.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
    let fields: Value = serde_json::from_str(&line).ok()?;
    Some(fields["url"].as_str().unwrap().trim_start_matches("sluice://").to_owned())
}

fn stderr_text(server: &mut Child) -> String {
    let mut bytes = Vec::new();
    server.stderr.take().unwrap().read_to_end(&mut bytes).unwrap();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Kills a process that runs longer than [`TIMEOUT`].
struct ProcessTimeout(mpsc::Sender<()>, thread::JoinHandle<bool>);

impl ProcessTimeout {
    fn start(child: &Child) -> Self {
        let pid = Pid::from_child(child);
        let (sender, receiver) = mpsc::channel();
        let guard = thread::spawn(move || {
            let hangs = receiver.recv_timeout(TIMEOUT) == Err(mpsc::RecvTimeoutError::Timeout);
            if hangs {
                let _ = kill_process(pid, Signal::KILL);
            }
            !hangs
        });
        Self(sender, guard)
    }

    fn ended_in_time(self) -> bool {
        drop(self.0);
        self.1.join().unwrap()
    }
}

/// A client with one frame in flight at a time.
pub struct FrameClient {
    stream: TcpStream,
    bytes: Vec<u8>,
    frames_sent: u64,
}

impl FrameClient {
    pub fn connect(address: &str) -> Result<Self, String> {
        let stream = TcpStream::connect(address).map_err(|error| error.to_string())?;
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        // The connection is closed with a reset. Otherwise thousands of connections in the state
        // TIME_WAIT would use up the ports.
        socket2::SockRef::from(&stream).set_linger(Some(Duration::ZERO)).unwrap();
        let mut client = Self { stream, bytes: Vec::new(), frames_sent: 0 };
        let mut hello = vec![0; HEADER_LEN];
        Hello { version_min: 1, version_max: 1, name: "judge", credentials: b"" }
            .encode(&mut hello);
        write_header(&mut hello, FrameKind::Hello, 0, 0, 0, 0);
        client.exchange(&hello)?;
        Ok(client)
    }

    fn exchange(&mut self, frame: &[u8]) -> Result<Vec<u8>, String> {
        self.stream.write_all(frame).map_err(|error| format!("cannot send a request: {error}"))?;
        loop {
            if let Some((_, body)) = take_frame(&mut self.bytes) {
                return Ok(body);
            }
            let mut part = [0; 16384];
            match self.stream.read(&mut part) {
                Ok(0) => return Err("the server closed the connection".to_owned()),
                Ok(len) => self.bytes.extend_from_slice(&part[..len]),
                Err(error) => return Err(format!("no answer: {error}")),
            }
        }
    }

    fn request<T: RequestItem>(&mut self, kind: FrameKind, items: &[T]) -> Result<Vec<u8>, String> {
        self.frames_sent += 1;
        let mut frame = vec![0; HEADER_LEN];
        items.iter().for_each(|item| frame.extend_from_slice(item.as_bytes()));
        write_header(
            &mut frame,
            kind,
            PROTOCOL_VERSION,
            items.len() as u16,
            10_000,
            self.frames_sent,
        );
        self.exchange(&frame)
    }

    fn request_answers<T: RequestItem>(
        &mut self,
        kind: FrameKind,
        items: &[T],
    ) -> Result<Vec<Answer>, String> {
        if items.is_empty() {
            return Ok(Vec::new());
        }
        Ok(response::parse_items::<Answer>(&self.request(kind, items)?)
            .ok_or("not answers")?
            .to_vec())
    }

    /// Queries all ids and products that the oracle knows.
    fn read_state(&mut self, oracle: &Oracle) -> Result<RecoveredState, String> {
        let mut found = RecoveredState::default();
        let ids: Vec<_> = oracle.ids().map(ReservationIdItem::new).collect();
        for ids in ids.chunks(1024) {
            let body = self.request(FrameKind::QueryReservation, ids)?;
            for (id, reply) in ids
                .iter()
                .zip(response::parse_items::<ReservationReply>(&body).ok_or("not replies")?)
            {
                match reply.answer.status() {
                    Some(Status::Done) => {
                        let reservation = (reply.answer.state(), reply.record.into());
                        found.reservations.insert(id.id().0, reservation);
                    }
                    Some(Status::UnknownReservation) => {}
                    _ => return Err(format!("unexpected answer to a query: {:?}", reply.answer)),
                }
            }
        }
        let products: Vec<_> = oracle.products().map(ProductIdItem::new).collect();
        if products.is_empty() {
            return Ok(found);
        }
        let body = self.request(FrameKind::QueryProduct, &products)?;
        for (product, reply) in
            products.iter().zip(response::parse_items::<ProductReply>(&body).ok_or("not replies")?)
        {
            match reply.answer.status() {
                Some(Status::Done) => {
                    found.products.insert(product.product().0, reply.record.into());
                }
                Some(Status::UnknownProduct) => {}
                _ => return Err(format!("unexpected answer to a query: {:?}", reply.answer)),
            }
        }
        Ok(found)
    }

    fn compare(&mut self, oracle: &Oracle) -> Result<(), String> {
        let found = self.read_state(oracle)?;
        oracle.check(&found)?;
        self.check_retries(oracle)?;
        let Some(product) = found.products.values().find(|product| product.free > 0) else {
            return Ok(());
        };
        let item = ReserveItem::new(ReservationId(u128::MAX), product.product, UserId(u64::MAX), 1);
        match self.request_answers(FrameKind::Reserve, &[item])?[0].status() {
            Some(Status::Reserved) => Ok(()),
            other => Err(format!("the server does not continue to sell: {other:?}")),
        }
    }

    /// Sends earlier requests again. Each id has one outcome, so the answer must repeat it.
    fn check_retries(&mut self, oracle: &Oracle) -> Result<(), String> {
        let settled = oracle.final_outcomes(RETRIES);
        let (mut reserves, mut restocks, mut write_offs) = (Vec::new(), Vec::new(), Vec::new());
        let mut expected: [Vec<ReservationState>; 3] = Default::default();
        for (id, what, state) in settled {
            match what {
                FirstUse::Reserve { product, user, quantity } => {
                    let mut item = ReserveItem::new(id, ProductId(product), UserId(user), quantity);
                    item.attempt = 1;
                    reserves.push(item);
                    expected[0].push(state);
                }
                FirstUse::Restock { product, quantity } => {
                    restocks.push(retry_item(id, product, quantity));
                    expected[1].push(state);
                }
                FirstUse::WriteOff { product, quantity } => {
                    write_offs.push(retry_item(id, product, quantity));
                    expected[2].push(state);
                }
            }
        }
        let answers = [
            self.request_answers(FrameKind::Reserve, &reserves)?,
            self.request_answers(FrameKind::Restock, &restocks)?,
            self.request_answers(FrameKind::WriteOff, &write_offs)?,
        ];
        for (answer, state) in answers.iter().flatten().zip(expected.iter().flatten()) {
            if answer.status() != Some(Status::Already) || answer.state() != *state {
                return Err(format!(
                    "wrong: state was {state:?}, but the retry is answered with {answer:?}"
                ));
            }
        }
        Ok(())
    }
}

fn retry_item(id: ReservationId, product: u64, quantity: u32) -> StockChangeItem {
    let mut item = StockChangeItem::new(id, ProductId(product), quantity);
    item.attempt = 1;
    item
}
