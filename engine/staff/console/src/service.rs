//! The thread that runs the calls. It has a low priority, so that a large plan or upload takes time
//! neither from a sale nor from the probes of the ops port.

use std::fmt;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::Value as Json;
use sluice_access::role::Account;
use sluice_client::{Client, ProductId};
use sluice_drop::ShopZone;
use sluice_support::BanReasons;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::{LocalSet, spawn_local};

use crate::calls;
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::index::StaffIndex;
use crate::stage::{NodeProbes, RehearsalStage};
use crate::titles::TitleCache;

/// On a core that a sale keeps busy, a thread with this `nice` value gets about 3 % of the time.
const NICENESS: i32 = 15;

/// The most calls at once. A call goes on if its browser leaves, so the connections of the ops port
/// do not limit them.
const CALLS_MAX: usize = 64;

/// What the console needs from its node.
pub struct ConsoleParts {
    /// Starts a client with the account of the node, on the runtime of the caller.
    pub start_client: Box<dyn Fn() -> Client + Send + Sync>,
    /// The products that the list of all products begins with.
    pub busiest_products: Box<dyn Fn() -> Vec<ProductId> + Send + Sync>,
    /// `None` if it is switched off.
    pub index: Option<Arc<StaffIndex>>,
    /// The words for the reasons of bans.
    pub ban_reasons: Arc<BanReasons>,
    /// The load of the node.
    pub probes: Arc<NodeProbes>,
}

/// The console of one node. Its thread starts at the first call, and ends when this is dropped.
pub struct Console {
    parts: Arc<ConsoleParts>,
    calls: Mutex<Option<mpsc::Sender<ConsoleCall>>>,
}

/// What the calls share on their thread.
struct ConsoleState {
    client: Client,
    title_cache: TitleCache,
    rehearsals: RehearsalStage,
}

struct ConsoleCall {
    account: Account,
    name: String,
    body: Vec<u8>,
    reply: oneshot::Sender<ConsoleResult<String>>,
}

impl Console {
    /// Creates the console.
    pub fn new(parts: ConsoleParts) -> Self {
        Self { parts: Arc::new(parts), calls: Mutex::new(None) }
    }

    /// Runs a call for an account, and returns the JSON of its result. A change is completed even
    /// if the caller stops waiting.
    ///
    /// # Errors
    /// [`ConsoleError`], also if the account lacks the role.
    pub async fn call(
        &self,
        account: Account,
        name: String,
        body: Vec<u8>,
    ) -> Result<String, ConsoleError> {
        let busy = || ConsoleError::unavailable("The console is busy. Try again in a moment.");
        let calls = self.queue().map_err(ConsoleError::unavailable)?;
        let (reply, result) = oneshot::channel();
        calls.try_send(ConsoleCall { account, name, body, reply }).map_err(|_| busy())?;
        result.await.map_err(|_| busy())?
    }

    fn queue(&self) -> io::Result<mpsc::Sender<ConsoleCall>> {
        let mut calls = self.calls.lock();
        if let Some(calls) = &*calls {
            return Ok(calls.clone());
        }
        let (sender, receiver) = mpsc::channel(CALLS_MAX);
        // One stock file at a time is in memory.
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime =
            builder.max_blocking_threads(1).thread_name("uploads").enable_all().build()?;
        let parts = Arc::clone(&self.parts);
        std::thread::Builder::new().name("console".to_owned()).spawn(move || {
            lower_priority();
            LocalSet::new().block_on(&runtime, serve(parts, receiver));
        })?;
        Ok(calls.insert(sender).clone())
    }
}

impl fmt::Debug for Console {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Console").finish_non_exhaustive()
    }
}

/// Lets the calling thread, and those that it starts, yield to the threads that sell.
pub fn lower_priority() {
    if let Err(error) = sluice_os::system().lower_thread_priority(NICENESS) {
        tracing::warn!(%error, "cannot lower the priority of a thread of the console");
    }
}

async fn serve(parts: Arc<ConsoleParts>, mut calls: mpsc::Receiver<ConsoleCall>) {
    let state = Rc::new(ConsoleState {
        client: (parts.start_client)(),
        title_cache: TitleCache::default(),
        rehearsals: RehearsalStage::new(Arc::clone(&parts.probes)),
    });
    let permits = Arc::new(Semaphore::new(CALLS_MAX));
    while let Some(ConsoleCall { account, name, body, reply }) = calls.recv().await {
        parts.index.iter().for_each(|index| index.record_call());
        let permit = Arc::clone(&permits).acquire_owned().await;
        let parts = Arc::clone(&parts);
        let state = Rc::clone(&state);
        spawn_local(async move {
            // The browser may have left.
            let _ = reply.send(run(&parts, &state, &account, &name, body).await);
            drop(permit);
        });
    }
}

async fn run(
    parts: &ConsoleParts,
    ConsoleState { client, title_cache, rehearsals }: &ConsoleState,
    account: &Account,
    name: &str,
    body: Vec<u8>,
) -> ConsoleResult<String> {
    let input: Json = serde_json::from_slice(&body).map_err(ConsoleError::invalid)?;
    drop(body);
    let zone = input.get("zone").and_then(Json::as_str).map_or(Ok(ShopZone::default()), str::parse);
    let zone = zone.map_err(|why| ConsoleError::invalid(why).at(vec!["zone".to_owned()]))?;
    let index = parts.index.as_deref();
    let desk = StaffDesk {
        client,
        title_cache,
        rehearsals,
        account,
        index,
        ban_reasons: &parts.ban_reasons,
        busiest_products: &*parts.busiest_products,
        zone,
    };
    calls::answer(&desk, name, input).await
}
