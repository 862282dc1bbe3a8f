//! Binds the group of a sink to its table, so that no other connector takes its events.
//!
//! A database with another name or host may be a restored copy. It may follow the old one if it
//! passes the consistency check, which proves that it has all acknowledged events.

use sluice_connector_base::{BindingChange, BindingError, DestinationIdentity};
use tokio::time::{sleep, timeout};

use super::SinkRunner;
use crate::consistency::CHECK_INTERVAL;
use crate::database::DatabaseLocation;
use crate::error::SinkError;
use crate::failure::{SinkFailure, within};
use crate::notice::SinkNotice;

impl SinkRunner<'_> {
    /// Connects, checks the database, and binds the group. A sink of another table creates nothing.
    pub(super) async fn claim_group(&mut self) -> Result<(), SinkError> {
        let Some(name) = self.sink.destination.clone() else { return self.ensure_ready().await };
        let mut own = DestinationIdentity { label: name.clone(), name, ..Default::default() };
        while let Err(error) = self.binder.check_name(&own).await {
            self.pause_after(error).await?;
        }
        loop {
            self.ensure_ready().await?;
            match self.locate(&mut own).await {
                Ok(()) => break,
                Err(failure) => self.handle_failure(failure).await?,
            }
        }
        let change = loop {
            match self.binder.claim(&own).await {
                Ok(change) => break change,
                Err(error) => self.pause_after(error).await?,
            }
        };
        if let BindingChange::Moved(message) = change {
            self.notify(&SinkNotice::Warning { message });
        }
        self.identity = Some(own);
        Ok(())
    }

    /// Fails if the group has got another destination.
    pub(super) async fn confirm_binding(&mut self) -> Result<(), SinkError> {
        let Some(own) = self.identity.clone() else { return Ok(()) };
        match timeout(CHECK_INTERVAL / 2, self.binder.confirm(&own)).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(BindingError::Refused(_))) => {}
            // This waits for the servers in a way that a catch-up can see in the database.
            _ => self.ensure_ready().await?,
        }
        while let Err(error) = self.binder.confirm(&own).await {
            self.pause_after(error).await?;
        }
        Ok(())
    }

    async fn locate(&mut self, own: &mut DestinationIdentity) -> Result<(), SinkFailure> {
        let DatabaseLocation { hosts, database, server } =
            within(self.sink.transaction_timeout, self.db.locate()).await?;
        own.hosts = hosts.iter().map(|host| format!("{host}/{database}")).collect();
        own.server = server.map(|server| format!("{server}/{database}"));
        // Before the first event, each database passes the consistency check.
        let bounds = self.sink.consumer.client().stream_bounds().await;
        own.is_server_unique = bounds.is_ok_and(|bounds| bounds.last == 0);
        Ok(())
    }

    async fn pause_after(&mut self, error: BindingError) -> Result<(), SinkError> {
        match error {
            BindingError::Refused(message) => return Err(SinkError::OtherDestination { message }),
            BindingError::Consume(error) if !error.is_transient() => return Err(error.into()),
            BindingError::Consume(error) => self.notify(&SinkNotice::ConsumerError(error)),
        }
        sleep(self.backoff.next_pause()).await;
        Ok(())
    }
}
