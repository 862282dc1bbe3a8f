//! Stops a relay while its broker fails. The broker is a fake, so that the test can choose the
//! moment of the error.

use std::future::pending;
use std::sync::atomic::{AtomicBool, Ordering};

use sluice_relay::{Destination, DestinationError, GROUP_DEFAULT, Message, Relay};
use tokio::sync::Notify;

use crate::fixture::RelayFixture;

/// A broker that stores nothing, and loses its connection after the relay was asked to stop.
struct FailingBroker<'a> {
    outstanding: usize,
    published: &'a Notify,
    is_stopping: &'a AtomicBool,
}

impl Destination for FailingBroker<'_> {
    async fn resume(&mut self) -> Result<Option<u64>, DestinationError> {
        Ok(None)
    }

    async fn publish(&mut self, _: &Message) -> Result<(), DestinationError> {
        self.outstanding += 1;
        self.published.notify_one();
        Ok(())
    }

    async fn wait_stored(&mut self) -> Result<u64, DestinationError> {
        if self.is_stopping.load(Ordering::Relaxed) {
            return Err(DestinationError::Transient("the connection was lost".into()));
        }
        pending().await
    }

    fn outstanding(&self) -> usize {
        self.outstanding
    }
}

#[tokio::test]
async fn a_relay_stops_if_the_broker_fails_while_the_last_messages_are_in_flight() {
    let shop = RelayFixture::open().await;
    let (published, is_stopping) = (Notify::new(), AtomicBool::new(false));
    let broker = FailingBroker { outstanding: 0, published: &published, is_stopping: &is_stopping };
    let stop = async {
        published.notified().await;
        is_stopping.store(true, Ordering::Relaxed);
    };
    let counts = Relay::new(shop.client.clone(), broker).run(stop, |_| ()).await.unwrap();
    assert_eq!((counts.events, shop.cursor(GROUP_DEFAULT).await), (0, 0));
}

#[tokio::test]
async fn a_relay_stops_although_the_broker_stores_nothing() {
    let shop = RelayFixture::open().await;
    let (published, is_stopping) = (Notify::new(), AtomicBool::new(false));
    let broker = FailingBroker { outstanding: 0, published: &published, is_stopping: &is_stopping };
    let run = Relay::new(shop.client.clone(), broker).run(published.notified(), |_| ());
    let counts = tokio::time::timeout(sluice_testkit::TIMEOUT, run).await.unwrap().unwrap();
    assert_eq!((counts.events, shop.cursor(GROUP_DEFAULT).await), (0, 0));
}
