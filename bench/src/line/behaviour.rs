//! What a waiting user does, and the counts of what the users have got.
//!
//! The behaviour depends only on the user id. So no measurement needs a record of it.

use serde::Serialize;

use super::percent;
use crate::workload::scatter;

/// What a user does when the line calls the user's position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UserBehaviour {
    /// The user has left: 30 % of all users.
    Absent,
    /// The user takes a ticket, and does not use it: 7 %.
    DropsTicket,
    /// The user reserves a unit, and cancels the hold: 4 %.
    Cancels,
    /// The user reserves a unit, and lets the hold expire: 4 %.
    DropsHold,
    /// The user reserves a unit, and confirms the hold: 55 %.
    Buys,
}

impl UserBehaviour {
    pub(super) fn of(user: u64) -> Self {
        match scatter(user) % 100 {
            0..30 => Self::Absent,
            30..37 => Self::DropsTicket,
            37..41 => Self::Cancels,
            41..45 => Self::DropsHold,
            _ => Self::Buys,
        }
    }
}

/// What the users have got, as they have counted it.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct PurchaseCounts {
    /// The users who have received a ticket.
    pub(super) tickets: u64,
    /// Their reservations that have succeeded.
    pub(super) reserved: u64,
    /// Their reservations that were refused for lack of stock.
    pub(super) turned_away: u64,
    /// The holds that they have confirmed.
    pub(super) purchases: u64,
    /// The users who were present, and came too late for their wave, their ticket or their hold.
    pub(super) too_late: u64,
}

impl PurchaseCounts {
    pub(super) fn plus(self, other: Self) -> Self {
        Self {
            tickets: self.tickets + other.tickets,
            reserved: self.reserved + other.reserved,
            turned_away: self.turned_away + other.turned_away,
            purchases: self.purchases + other.purchases,
            too_late: self.too_late + other.too_late,
        }
    }

    pub(super) fn text(&self) -> String {
        let Self { tickets, reserved, turned_away, purchases, too_late } = *self;
        format!(
            "  {tickets} tickets: {:.1} % end in a reservation, {:.1} % in a purchase\n  \
             turned away for lack of stock: {turned_away}; came too late: {too_late}\n",
            percent(reserved, tickets),
            percent(purchases, tickets),
        )
    }
}
