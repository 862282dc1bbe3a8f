//! Checks that a refusal follows from its figures, and that these were true at its log index.
//!
//! The log index of some events is unknown, and so are the start and the end of some holds. A
//! refusal is false only if none of the possible levels explains it.

use std::fmt::Debug;

use sluice_client::{ProductId, ReservationId, UserId};

use super::{SaleAudit, UnitAccount, UnitLevels};
use crate::findings::Findings;

/// A refusal that names figures, and its request.
#[derive(Clone, Copy, Debug)]
pub struct ClaimedRefusal {
    /// The id of the request.
    pub id: ReservationId,
    /// The log index at which the figures are said to be true.
    pub index: u64,
    /// The product that lacks units, or any product of the limit.
    pub product: ProductId,
    /// The user of the request.
    pub user: UserId,
    /// The units that the request would have added to those that were taken.
    pub wanted: i64,
    /// What the answer says.
    pub figures: RefusalFigures,
}

/// The reason that a refusal gives.
#[derive(Clone, Copy, Debug)]
pub enum RefusalFigures {
    /// The stock or the quota had too few units.
    TooFewUnits {
        /// The units that no order had taken.
        free: i64,
        /// The held units, if the answer has them.
        held: Option<i64>,
    },
    /// The user would have exceeded the limit.
    LimitReached {
        /// The limit, in units.
        limit: i64,
        /// The units that the user had taken.
        user_units: i64,
    },
}

impl SaleAudit {
    /// Checks and counts one refusal. `answer` is shown as the evidence.
    pub fn check_refusal(
        &self,
        refusal: &ClaimedRefusal,
        answer: &dyn Debug,
        findings: &mut Findings,
    ) {
        findings.refusals += 1;
        let account = self.account_of(refusal);
        let levels = self.levels_during(account, refusal.index);
        if let Some(description) = self.check_figures(refusal, account, levels) {
            findings.add(refusal.id, description, || {
                let latest = &levels[levels.len().saturating_sub(4)..];
                format!("{answer:?}\n    possible levels of {account:?}: {latest:?}")
            });
        }
    }

    fn account_of(&self, refusal: &ClaimedRefusal) -> UnitAccount {
        match refusal.figures {
            RefusalFigures::TooFewUnits { .. } => UnitAccount::Product(refusal.product),
            RefusalFigures::LimitReached { .. } => {
                let limit = self.bounds_of(refusal.product).limit;
                UnitAccount::User(limit.map_or(refusal.product, |(first, _)| first), refusal.user)
            }
        }
    }

    fn check_figures(
        &self,
        refusal: &ClaimedRefusal,
        account: UnitAccount,
        levels: &[(u64, UnitLevels)],
    ) -> Option<&'static str> {
        // Most refusals name the latest level.
        let mut levels = levels.iter().rev().map(|(_, level)| *level);
        match refusal.figures {
            RefusalFigures::TooFewUnits { free, held } => {
                if free >= refusal.wanted {
                    return Some("it was refused although enough units were free");
                }
                let was_true = levels.any(|level| {
                    let taken = self.units_max(account, level) - free;
                    level.can_have_taken(taken) && held.is_none_or(|it| it == taken - level.sold)
                });
                (!was_true)
                    .then_some("it was refused with figures that were never true at that index")
            }
            RefusalFigures::LimitReached { limit, user_units } => {
                let is_reached = user_units <= limit && user_units + refusal.wanted > limit;
                if !is_reached || limit != self.units_max(account, UnitLevels::NONE) {
                    return Some("it was refused for a limit that it did not reach");
                }
                let was_true = levels.any(|level| level.can_have_taken(user_units));
                (!was_true).then_some(
                    "it was refused at the limit with a unit count that its user never had",
                )
            }
        }
    }

    /// The levels from the last event that is known to precede the entry at `index`, up to the
    /// first event that is known to follow it.
    fn levels_during(&self, account: UnitAccount, index: u64) -> &[(u64, UnitLevels)] {
        let earlier = &self.indexes[..self.indexes.partition_point(|it| it.1 < index)];
        let later = &self.indexes[self.indexes.partition_point(|it| it.1 <= index)..];
        let from = earlier.last().map_or(0, |(sequence, _)| *sequence);
        let to = later.first().map_or(u64::MAX, |(sequence, _)| *sequence);
        let timeline = self.timeline(account);
        let first = timeline.partition_point(|(sequence, _)| *sequence <= from) - 1;
        let end = timeline.partition_point(|(sequence, _)| *sequence < to);
        &timeline[first..end.max(first + 1)]
    }
}
