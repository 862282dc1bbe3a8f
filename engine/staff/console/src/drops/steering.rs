//! The changes of a drop that take effect at once, without a review.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{DropPhase, Status, UserKey};
use sluice_drop::{NewStart, explain_refusal, move_start};
use sluice_protocol::drops::{
    DropChange, DropRefusal, NEVER, PAUSE_MESSAGE_MAX, RoundView, SteerAction, TESTERS_MAX,
};
use sluice_support::return_trial_orders;

use super::figures::ShownDrop;
use super::overview::{DropName, has_lost_its_start};
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::wording::without_commands;

const MINUTE_MS: u32 = 60_000;

/// A cluster that is short of space takes no change. After this time, a drop ends without one.
const ENDING_TIME: Duration = Duration::from_secs(3);

#[derive(Debug, Deserialize)]
pub(crate) struct SteerDrop {
    sale: String,
    /// The revision and the slot that the page has shown. A start moves only if they still hold.
    revision: Option<u64>,
    slot_ms: Option<u64>,
    #[serde(flatten)]
    action: SteeringAction,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "action", rename_all = "snake_case")]
enum SteeringAction {
    Pause {
        #[serde(default)]
        message: String,
    },
    Resume,
    Start,
    Postpone {
        start: String,
    },
    Try {
        testers: Vec<String>,
        wait_minutes: u16,
        minutes: u16,
    },
    EndTrial {
        returns_orders: bool,
    },
    End,
    CallOff,
}

/// After a trial, the units that have come back, and those that could not.
#[derive(Default, Serialize, JsonSchema)]
pub(crate) struct SteeredDrop {
    #[serde(skip_serializing_if = "Option::is_none")]
    returned: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kept: Option<u64>,
}

struct DropSteering<'a> {
    desk: &'a StaffDesk<'a>,
    change: &'a SteerDrop,
    shown: ShownDrop,
}

pub(crate) async fn steer(desk: &StaffDesk<'_>, change: SteerDrop) -> ConsoleResult<SteeredDrop> {
    let make = async {
        let sale = DropName { sale: change.sale.clone() }.read(desk.client).await?;
        let shown = ShownDrop::read(desk.client, sale, None).await?;
        DropSteering { desk, change: &change, shown }.make().await
    };
    desk.audited(&change, make).await
}

impl DropSteering<'_> {
    async fn make(&self) -> ConsoleResult<SteeredDrop> {
        let client = self.desk.client;
        match &self.change.action {
            SteeringAction::EndTrial { returns_orders } => {
                self.send(SteerAction::EndTrial).await?;
                if *returns_orders {
                    let units = return_trial_orders(client, self.shown.sale.name).await?;
                    return Ok(SteeredDrop {
                        returned: Some(units.returned),
                        kept: Some(units.kept),
                    });
                }
            }
            SteeringAction::CallOff => self.send(SteerAction::CallOff).await?,
            _ if self.shown.phase().is_over() => {
                return Err(ConsoleError::refused("The drop has ended already."));
            }
            SteeringAction::Pause { message } => self.pause(message.trim()).await?,
            SteeringAction::Resume => self.resume().await?,
            SteeringAction::Start => self.start().await?,
            SteeringAction::Postpone { start } => self.postpone(start).await?,
            SteeringAction::Try { testers, wait_minutes, minutes } => {
                self.begin_trial(testers, *wait_minutes, *minutes).await?;
            }
            SteeringAction::End => self.end().await?,
        }
        Ok(SteeredDrop::default())
    }

    fn is_paused(&self) -> bool {
        self.shown.status.as_ref().is_some_and(|status| status.pause.is_some())
    }

    async fn pause(&self, message: &str) -> ConsoleResult<()> {
        if message.len() > PAUSE_MESSAGE_MAX || message.contains(sluice_input::is_unprintable) {
            return Err(ConsoleError::invalid(format_args!(
                "The message must be one line of up to {PAUSE_MESSAGE_MAX} bytes."
            )));
        }
        self.send(SteerAction::Pause { message: message.to_owned() }).await
    }

    async fn resume(&self) -> ConsoleResult<()> {
        if self.is_paused() {
            return self.send(SteerAction::Resume).await;
        }
        if has_lost_its_start(&self.shown, &self.shown.figures(self.desk.client).await?) {
            return self.start().await;
        }
        Ok(())
    }

    async fn start(&self) -> ConsoleResult<()> {
        let has_opened = |round: &RoundView| round.opens_ms <= self.shown.sale.at.time_ms;
        if self.shown.present().map_or(self.shown.phase() == DropPhase::Open, has_opened) {
            return Ok(());
        }
        if self.shown.is_drop() {
            return self.move_round(NewStart::Now).await;
        }
        ConsoleError::check(&self.desk.client.open_sale(&self.change.sale).await?)
    }

    /// Only a change has an author. The close after it ends the drop even if the change has failed.
    async fn end(&self) -> ConsoleResult<()> {
        let StaffDesk { client, account, .. } = self.desk;
        if let Some(status) = &self.shown.status
            && let Some(mut terms) = status.terms.clone()
        {
            let calendar = &mut terms.calendar;
            calendar.closes_ms = self.shown.sale.at.time_ms;
            if calendar.opens_ms >= calendar.closes_ms {
                calendar.opens_ms = NEVER;
            }
            let change = DropChange::from(terms);
            let send = self.shown.calls(client).change_as(&account.name, status.revision, &change);
            let _ = tokio::time::timeout(ENDING_TIME, send).await;
        }
        ConsoleError::check(&client.close_sale(&self.change.sale).await?)
    }

    async fn postpone(&self, start: &str) -> ConsoleResult<()> {
        let start_ms = self.desk.zone.read(start).map_err(ConsoleError::invalid)?;
        if start_ms <= self.shown.sale.at.time_ms {
            return Err(ConsoleError::invalid("This time has passed. Choose a later one."));
        }
        // The answer to an earlier attempt may have been lost.
        if self.shown.present().is_some_and(|round| round.opens_ms == start_ms) {
            return Ok(());
        }
        self.move_round(NewStart::At(start_ms)).await
    }

    async fn move_round(&self, start: NewStart) -> ConsoleResult<()> {
        let SteerDrop { revision, slot_ms, .. } = *self.change;
        if slot_ms.is_some() && slot_ms != self.shown.round().map(|round| round.slot_ms) {
            return Err(ConsoleError::refused("This slot is no longer the next one."));
        }
        move_start(
            self.desk.client,
            self.shown.sale.name,
            start,
            revision,
            &self.desk.account.name,
        )
        .await?;
        Ok(())
    }

    async fn begin_trial(
        &self,
        names: &[String],
        wait_minutes: u16,
        minutes: u16,
    ) -> ConsoleResult<()> {
        // The ledger would open a trial without testers to everybody.
        if !(1..=TESTERS_MAX).contains(&names.len()) || minutes == 0 {
            return Err(ConsoleError::invalid(format_args!(
                "A trial has 1 to {TESTERS_MAX} testers, and lasts at least a minute."
            )));
        }
        if self.shown.status.as_ref().is_some_and(|status| status.trial.is_some()) {
            return Err(ConsoleError::refused("A trial is running already. End it first."));
        }
        let mut testers = Vec::new();
        for name in names {
            let user: UserKey = name.parse().map_err(ConsoleError::invalid)?;
            testers.push(self.desk.client.stored_user(&user).await?.id());
        }
        let wait_ms = u32::from(wait_minutes) * MINUTE_MS;
        let length_ms = u32::from(minutes) * MINUTE_MS;
        self.send(SteerAction::BeginTrial { testers, wait_ms, length_ms }).await
    }

    async fn send(&self, action: SteerAction) -> ConsoleResult<()> {
        let StaffDesk { client, zone, .. } = self.desk;
        let answer = self.shown.calls(client).steer_as(&self.desk.account.name, &action).await?;
        if answer.status() == Some(Status::Done) {
            return Ok(());
        }
        Err(ConsoleError::refused(match DropRefusal::of(&answer) {
            Some(refusal) => without_commands(&explain_refusal(client, refusal, zone).await),
            None => "The drop no longer exists.".to_owned(),
        }))
    }
}
