//! The requests of a [`Client`] about drops. `sluice apply` and the console create them.

use std::sync::Arc;
use std::time::Duration;

use sluice_protocol::drops::SteerAction;
use sluice_protocol::schedule::Schedule;

use crate::client::Client;
use crate::drop_calls::DropCalls;
use crate::entrances::EntranceCache;
use crate::error::Error;
use crate::outcome::{CallOffOutcome, Outcome, SaleOutcome};
use crate::read_cache::ReadCache;
use crate::sales::parse_sale_name;
use crate::view::{DropSales, DropState};

impl Client {
    /// Returns the state of a drop or a sale, with its current and its next slot. `None` if it does
    /// not exist. A page should ask a [`DropCache`] instead.
    ///
    /// # Errors
    /// As [`Client::sale`].
    pub async fn drop_state(&self, name: &str) -> Result<Option<DropState>, Error> {
        let Some((status, at)) = self.drop_calls(name)?.status().await? else { return Ok(None) };
        if status.round.is_some() {
            return Ok(Some(DropState::new(&status, Schedule::default(), at)));
        }
        Ok(self.sale(name).await?.map(|sale| DropState::new(&status, sale.settings.schedule(), at)))
    }

    /// Returns what a drop has sold in the round or the trial with this `slot_ms`, or else in all
    /// rounds without the trials. `None` if there is no such drop, or it lists no such round.
    ///
    /// The client reads page by page, and the pages may describe different moments.
    ///
    /// # Errors
    /// As [`Client::drop_state`].
    pub async fn drop_results(
        &self,
        name: &str,
        slot_ms: Option<u64>,
    ) -> Result<Option<DropSales>, Error> {
        let calls = self.drop_calls(name)?;
        let mut rounds = calls.rounds().await?;
        rounds.retain(|view| slot_ms.is_none_or(|slot_ms| slot_ms == view.round.slot_ms));
        let Some(first) = rounds.first() else { return Ok(None) };
        let products = calls.products(slot_ms.and(Some(first.round))).await?;
        Ok(Some(DropSales::new(products, &rounds)))
    }

    /// Stops the new orders of a drop or a sale, or replaces the message of its pause. The message
    /// has up to 200 bytes, and can be empty. The schedule, the places and the tickets stay, and
    /// holds can still be paid.
    ///
    /// # Errors
    /// As [`Client::put_sale`].
    pub async fn pause_sale(&self, name: &str, message: &str) -> Result<SaleOutcome, Error> {
        self.steer_sale(name, SteerAction::Pause { message: message.to_owned() }).await
    }

    /// Ends the pause of a drop or a sale. Its schedule then applies again.
    ///
    /// # Errors
    /// As [`Client::pause_sale`].
    pub async fn resume_sale(&self, name: &str) -> Result<SaleOutcome, Error> {
        self.steer_sale(name, SteerAction::Resume).await
    }

    /// Ends a drop for good, and cancels its holds with
    /// [`REASON_CALLED_OFF`](crate::REASON_CALLED_OFF). Paid orders stay.
    ///
    /// # Errors
    /// As [`Client::pause_sale`].
    pub async fn call_off_drop(&self, name: &str) -> Result<CallOffOutcome, Error> {
        self.steer_sale(name, SteerAction::CallOff).await
    }

    #[doc(hidden)]
    pub fn drop_calls(&self, name: &str) -> Result<DropCalls<'_>, Error> {
        Ok(DropCalls { client: self, name: parse_sale_name(name)? })
    }

    async fn steer_sale<O: Outcome>(&self, name: &str, action: SteerAction) -> Result<O, Error> {
        O::from_answer(&self.drop_calls(name)?.steer(&action).await?).ok_or(Error::Unanswered)
    }
}

/// Shares the state of drops between all tasks of a process, as a [`LineCache`](crate::LineCache)
/// does for lines.
#[derive(Debug)]
pub struct DropCache {
    client: Client,
    states: ReadCache<Option<Arc<DropState>>>,
    entrances: EntranceCache,
}

impl DropCache {
    /// Creates a cache that reuses a result for `age_max`, such as 250 ms.
    pub fn new(client: Client, age_max: Duration) -> Self {
        Self { client, states: ReadCache::new(age_max), entrances: EntranceCache::new(age_max) }
    }

    #[doc(hidden)]
    pub fn entrances(&self) -> &EntranceCache {
        &self.entrances
    }

    /// Returns a recent result of [`Client::drop_state`].
    ///
    /// # Errors
    /// As [`Client::drop_state`].
    pub async fn get(&self, name: &str) -> Result<Option<Arc<DropState>>, Error> {
        self.get_unless(name, |_| false).await
    }

    /// Like [`Self::get`], but reads again if the caller knows that the state has changed.
    #[doc(hidden)]
    pub async fn get_unless(
        &self,
        name: &str,
        is_outdated: impl FnOnce(&DropState) -> bool,
    ) -> Result<Option<Arc<DropState>>, Error> {
        let read = async { Ok(self.client.drop_state(name).await?.map(Arc::new)) };
        self.states
            .get(parse_sale_name(name)?, |it| it.as_deref().is_some_and(is_outdated), read)
            .await
    }
}
