//! The thread that runs the calls. It has a low priority, so that a large plan or upload takes time
//! neither from a sale nor from the probes of the ops port.

use std::fmt;
use std::io;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::Value as Json;
use sluice_access::role::Account;
use sluice_client::Client;
use sluice_drop::ShopZone;
use sluice_server::console::{ConsoleNode, ConsoleReply, NodeConsole};
use sluice_storage::events::EventReader;
use sluice_support::BanReasons;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::{LocalSet, spawn_local};

use crate::calls;
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::index::{StaffIndex, follower};
use crate::pages::CONSOLE_FILES;
use crate::priority::lower_priority;
use crate::session::StaffSession;
use crate::stage::RehearsalStage;
use crate::titles::TitleCache;

/// The most calls at once. A call goes on if its browser leaves, so the connections of the ops port
/// do not limit them.
const CALLS_MAX: usize = 64;

/// The console of one node. Its thread starts at the first call, and ends when this is dropped.
#[derive(Default)]
pub struct Console {
    /// Empty until the node has loaded its state.
    parts: OnceLock<ConsoleParts>,
    calls: Mutex<Option<mpsc::Sender<ConsoleCall>>>,
}

#[derive(Clone)]
struct ConsoleParts {
    node: Arc<ConsoleNode>,
    /// `None` if it is switched off.
    index: Option<Arc<StaffIndex>>,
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

impl NodeConsole for Console {
    fn files(&self) -> &'static [(&'static str, &'static str, &'static str)] {
        CONSOLE_FILES
    }

    fn large_body_limit(&self, call: &str, account: &Account) -> Option<usize> {
        calls::takes_large_body(call, account).then_some(calls::LARGE_BODY_BYTES_MAX)
    }

    fn connect(&self, node: ConsoleNode, events: EventReader) -> io::Result<()> {
        let node = Arc::new(node);
        let index = match node.index_bytes_max {
            0 => None,
            _ => Some(follower::start(&node, events)?),
        };
        assert!(self.parts.set(ConsoleParts { node, index }).is_ok(), "a console has one node");
        Ok(())
    }

    fn call(
        &self,
        account: Account,
        name: String,
        body: Vec<u8>,
    ) -> BoxFuture<'_, Option<ConsoleReply>> {
        Box::pin(async move {
            let Some(parts) = self.parts.get() else {
                // An operator can watch a node while it loads its state.
                let session = || StaffSession::new(&account, &BanReasons::default());
                return (name == "session").then(|| reply(200, &session()));
            };
            Some(match self.send(parts, account, name, body).await {
                Ok(json) => ConsoleReply { status: 200, json },
                Err(error) => reply(error.status, &error),
            })
        })
    }
}

impl Console {
    /// Returns the JSON of the call's result. A change is completed even if the caller stops
    /// waiting.
    async fn send(
        &self,
        parts: &ConsoleParts,
        account: Account,
        name: String,
        body: Vec<u8>,
    ) -> ConsoleResult<String> {
        let busy = || ConsoleError::unavailable("The console is busy. Try again in a moment.");
        let calls = self.queue(parts).map_err(ConsoleError::unavailable)?;
        let (reply, result) = oneshot::channel();
        calls.try_send(ConsoleCall { account, name, body, reply }).map_err(|_| busy())?;
        result.await.map_err(|_| busy())?
    }

    fn queue(&self, parts: &ConsoleParts) -> io::Result<mpsc::Sender<ConsoleCall>> {
        let mut calls = self.calls.lock();
        if let Some(calls) = &*calls {
            return Ok(calls.clone());
        }
        let (sender, receiver) = mpsc::channel(CALLS_MAX);
        // One stock file at a time is in memory.
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime =
            builder.max_blocking_threads(1).thread_name("uploads").enable_all().build()?;
        let parts = parts.clone();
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

fn reply(status: u16, body: &impl Serialize) -> ConsoleReply {
    ConsoleReply { status, json: serde_json::to_string(body).expect("a reply has only text keys") }
}

async fn serve(parts: ConsoleParts, mut calls: mpsc::Receiver<ConsoleCall>) {
    let state = Rc::new(ConsoleState {
        client: parts.node.client(),
        title_cache: TitleCache::default(),
        rehearsals: RehearsalStage::new(Arc::clone(&parts.node)),
    });
    let permits = Arc::new(Semaphore::new(CALLS_MAX));
    while let Some(ConsoleCall { account, name, body, reply }) = calls.recv().await {
        parts.index.iter().for_each(|index| index.record_call());
        let permit = Arc::clone(&permits).acquire_owned().await;
        let parts = parts.clone();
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
        node: &parts.node,
        ban_reasons: &parts.node.ban_reasons,
        metrics: parts.node.metrics(),
        published: parts.node.published(),
        zone,
    };
    calls::answer(&desk, name, input).await
}
