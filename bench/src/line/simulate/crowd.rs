//! The users of a simulated sale: their ids, their joins, and their exact order after the draw.
//!
//! The ids are consecutive numbers, as in the table of a shop. A weak hash would show its patterns
//! with them. The users do not join in the order of their ids.

use indicatif::ProgressBar;
use sluice_core::ledger::command::CommandBatch;
use sluice_protocol::UserId;
use sluice_protocol::line::JoinLineItem;
use sluice_protocol::line::order::Draw;

use super::virtual_sale::{MEMBER_TIER, VirtualSale};
use crate::error::BenchError;
use crate::line::sale_name;

/// A repeater joins this many times.
pub(super) const REPEATED_JOINS: u32 = 1000;

/// The crowd has one repeater for this many users, but at least [`REPEATERS_MIN`].
const USERS_PER_REPEATER: u32 = 10_000;
const REPEATERS_MIN: u32 = 20;

/// One of this many users is in [`MEMBER_TIER`].
const USERS_PER_MEMBER: u64 = 50;

const JOINS_PER_ENTRY: u32 = 1024;

/// A prime above the largest crowd. So its multiples visit each id once.
const ID_STRIDE: u64 = 2_654_435_761;

/// A crowd without a record for any user. A user's *arrival* is the number of users who have joined
/// earlier. The first arrivals are the repeaters.
#[derive(Clone, Copy, Debug)]
pub(super) struct SimulatedCrowd {
    pub(super) users: u32,
    pub(super) repeaters: u32,
}

/// A user after the draw. It is one number, so that millions of them are sorted quickly.
#[derive(Clone, Copy, Debug)]
pub(super) struct DrawnUser(u128);

impl SimulatedCrowd {
    pub(super) fn new(users: u32) -> Self {
        Self { users, repeaters: (users / USERS_PER_REPEATER).max(REPEATERS_MIN) }
    }

    /// Lets all users join. Then the repeaters join again and again.
    pub(super) fn join(self, sale: &mut VirtualSale, bar: &ProgressBar) -> Result<(), BenchError> {
        let (name, joins) = (sale_name(), self.users + self.repeaters * (REPEATED_JOINS - 1));
        let item = |join: u32| {
            let user = self.id(if join < self.users { join } else { join % self.repeaters });
            JoinLineItem::new(name, UserId(user), tier_of(user))
        };
        for first in (0..joins).step_by(JOINS_PER_ENTRY as usize) {
            bar.set_message(format!("joins: {first} of {joins}"));
            sale.now_ms += 1;
            let items = (first..joins.min(first + JOINS_PER_ENTRY)).map(item).collect();
            sale.apply_done(CommandBatch::JoinLine(items))?;
        }
        Ok(())
    }

    /// Returns all users, sorted by position. The index of a user is the user's exact place.
    pub(super) fn order(self, draw: &Draw, bar: &ProgressBar) -> Vec<DrawnUser> {
        bar.set_message(format!("computing {} positions", self.users));
        let drawn = |arrival: u32| {
            let id = self.id(arrival);
            u128::from(draw.position(UserId(id))) << 64 | u128::from(id << 32 | u64::from(arrival))
        };
        let mut order: Vec<u128> = (0..self.users).map(drawn).collect();
        bar.set_message(format!("sorting {} positions", self.users));
        order.sort_unstable();
        order.into_iter().map(DrawnUser).collect()
    }

    /// The id of the user with this arrival. The first id is 1.
    fn id(self, arrival: u32) -> u64 {
        u64::from(arrival) * ID_STRIDE % u64::from(self.users) + 1
    }
}

impl DrawnUser {
    pub(super) fn position(self) -> u64 {
        (self.0 >> 64) as u64
    }

    pub(super) fn id(self) -> u64 {
        self.0 as u64 >> 32
    }

    pub(super) fn arrival(self) -> u32 {
        self.0 as u32
    }

    pub(super) fn tier(self) -> u8 {
        tier_of(self.id())
    }
}

fn tier_of(user: u64) -> u8 {
    if user.is_multiple_of(USERS_PER_MEMBER) { MEMBER_TIER } else { 0 }
}
