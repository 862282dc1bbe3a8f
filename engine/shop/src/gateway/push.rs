//! Pushes the state of an order to the buyer's page, as server-sent events.
//!
//! The gateway follows the events of Sluice once, for all buyers. An event only wakes the pages of
//! its user, which then get their whole state. So a missed event delays a page, and misleads none.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::extract::State;
use axum::response::sse::{Event, KeepAlive, Sse};
use futures_util::Stream;
use sluice_client::{Error, Start, UserId};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::checkout::reply;
use super::session::ShopBuyer;
use super::{GatewayState, ShopGateway};

/// How soon a page gets what no event announces: the rows, the messages and the provider's word.
const SETTLING_INTERVAL: Duration = Duration::from_millis(500);

/// How soon it gets a change whose event the gateway has missed.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The users whose pages listen.
#[derive(Default)]
pub(super) struct OrderListeners(Mutex<HashMap<UserId, watch::Sender<()>>>);

impl OrderListeners {
    fn lock(&self) -> MutexGuard<'_, HashMap<UserId, watch::Sender<()>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) async fn stream(
    State(gateway): GatewayState,
    buyer: ShopBuyer,
) -> Sse<impl Stream<Item = Result<Event, Infallible>>> {
    let changes = gateway.listeners.lock().entry(buyer.user.id()).or_default().subscribe();
    let page =
        ListeningPage { gateway, buyer, changes, sent: String::new(), pause: Duration::ZERO };
    let states = futures_util::stream::unfold(page, |mut page| async {
        page.await_change().await;
        Some((Ok(Event::default().data(&page.sent)), page))
    });
    Sse::new(states).keep_alive(KeepAlive::default())
}

/// Wakes the pages of each user who has an event.
pub(super) async fn follow_events(gateway: Arc<ShopGateway>) {
    loop {
        let Err(error) = wake_listeners(&gateway).await;
        tracing::warn!(%error, "cannot read the events; pages get their changes later");
        sleep(SETTLING_INTERVAL).await;
    }
}

async fn wake_listeners(gateway: &ShopGateway) -> Result<Infallible, Error> {
    let mut tail = gateway.engine.tail(Start::End).await?;
    loop {
        let events = tail.next(CHECK_INTERVAL).await?.events;
        let mut listeners = gateway.listeners.lock();
        listeners.retain(|_, pages| !pages.is_closed());
        for pages in events.iter().filter_map(|event| listeners.get(&event.user)) {
            pages.send_replace(());
        }
    }
}

struct ListeningPage {
    gateway: Arc<ShopGateway>,
    buyer: ShopBuyer,
    changes: watch::Receiver<()>,
    /// The last state that the page has got, as JSON.
    sent: String,
    pause: Duration,
}

impl ListeningPage {
    async fn await_change(&mut self) {
        loop {
            _ = timeout(self.pause, self.changes.changed()).await;
            self.pause = SETTLING_INTERVAL;
            let Ok(state) = self.gateway.state_of(&self.buyer).await else { continue };
            if !state.is_settling() {
                self.pause = CHECK_INTERVAL;
            }
            let text = serde_json::to_string(&reply(self.buyer.clone(), state).0);
            let text = text.expect("a state is JSON");
            if text != self.sent {
                self.sent = text;
                return;
            }
        }
    }
}
