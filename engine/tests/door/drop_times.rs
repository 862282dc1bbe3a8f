//! A site with a drop whose times are days away, until a test moves them.

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, SaleName, UserKey};
use sluice_protocol::Status;
use sluice_protocol::drops::{RoomTerms, RoundTimes, SteerAction};
use sluice_testkit::harness::run;

use crate::guarded_shop::GuardedShop;

const HOUR_MS: u64 = 3_600_000;

/// A line of the file that lets the tier 1 buy one unit a day before the public.
pub const PRESALE: &str = "products.SHOE.presale = 1\nproducts.SHOE.tiers.1.early = '1d'";
pub const SLOTS: &str = "slots = ['10:00-12:00']";

impl GuardedShop {
    /// Each round of the drop `drop` offers 2 of the 9 units of `SHOE`, one for each user.
    pub fn before_the_drop(more_lines: &str) -> Self {
        Self::without_drop().with_drop(more_lines)
    }

    pub fn with_drop(self, more_lines: &str) -> Self {
        let text = format!(
            "drop = 'drop'\ntime_zone = 'UTC'\nopens = '2037-01-15 10:00'\n{more_lines}
            products.SHOE.stock = 9\nproducts.SHOE.quota = 2
            products.SHOE.limit = 1\nproducts.SHOE.hold = '1h'
            waiting_room.wave = '500ms'\nwaiting_room.ticket_time = '1h'"
        );
        self.ok(&format!("apply {} --accept offers", self.write("drop.toml", text).display()));
        self
    }

    /// Moves the public start of the present round, which then lasts a day. Returns this start.
    pub fn open_in(&self, hours: u64) -> u64 {
        self.move_round(|round, now_ms| {
            round.opens_ms = now_ms + hours * HOUR_MS;
            round.closes_ms = round.opens_ms + 24 * HOUR_MS;
        })
    }

    pub fn end_round(&self) {
        self.move_round(|round, now_ms| round.closes_ms = now_ms);
    }

    pub fn begin_trial(&self, testers: &[&str]) {
        let testers = testers.iter().map(|name| UserKey::from(*name).id()).collect();
        self.steer(&SteerAction::BeginTrial { testers, wait_ms: 0, length_ms: HOUR_MS as u32 });
    }

    pub fn steer(&self, action: &SteerAction) {
        let answer = self.call_drop(async |drop| drop.steer(action).await.unwrap());
        assert_eq!(answer.status(), Some(Status::Done));
    }

    /// Changes the settings of the waiting room, as a changed file would.
    pub fn change_room(&self, edit: impl FnOnce(&mut RoomTerms)) {
        self.call_drop(async |drop| {
            let (status, _) = drop.status().await.unwrap().unwrap();
            let mut terms = status.terms.unwrap();
            edit(terms.room.as_mut().unwrap());
            drop.change(status.revision, &terms.into()).await.unwrap().unwrap();
        });
    }

    fn move_round(&self, edit: impl FnOnce(&mut RoundTimes, u64)) -> u64 {
        self.call_drop(async |drop| {
            let (status, at) = drop.status().await.unwrap().unwrap();
            let mut terms = status.terms.unwrap();
            let calendar = &mut terms.calendar;
            let mut round = calendar.round_at(at.time_ms).unwrap();
            edit(&mut round, at.time_ms);
            if calendar.slots.is_empty() {
                calendar.opens_ms = round.opens_ms;
                calendar.closes_ms = round.closes_ms;
            } else {
                calendar.opens_ms = round.slot_ms;
                calendar.moved = Some(round);
            }
            drop.change(status.revision, &terms.into()).await.unwrap().unwrap();
            round.opens_ms
        })
    }

    fn call_drop<T>(&self, call: impl AsyncFnOnce(DropCalls<'_>) -> T) -> T {
        run(async {
            let client = Client::connect(&self.node.url)
                .await
                .unwrap()
                .with_deadline(sluice_testkit::TIMEOUT);
            call(DropCalls { client: &client, name: SaleName::new("drop").unwrap() }).await
        })
    }
}
