//! An operator who tries to make friends win, in many small sales.
//!
//! The operator knows the whole early list in advance, but not the value of the beacon. The
//! operator tries many ordering keys, or many sets of user ids for the friends, and keeps the best
//! try. The ledger then draws this sale twice: with a beacon value, and without one. The second
//! draw is the control. The attack must succeed there, or the measurement shows nothing.

use indicatif::ProgressBar;
use serde::Serialize;
use sluice_core::ledger::command::CommandBatch;
use sluice_protocol::UserId;
use sluice_protocol::line::JoinLineItem;
use sluice_protocol::line::order::{Bytes32, Draw, EARLY_END, push_leaf, root_of};

use super::statistics::MeasuredShare;
use super::virtual_sale::{VirtualSale, seeded_bytes};
use crate::error::BenchError;
use crate::line::checks::LineChecks;
use crate::line::sale_name;
use crate::workload::scatter;

/// The number of sales for each kind of attack.
const SALES: u64 = 50;

/// The users of one sale. The strangers have the ids from 1 on, and join first.
const STRANGERS: u64 = 90;
const FRIENDS: u64 = 10;
const WINNERS: u64 = 10;

/// The share of friends among the winners.
#[derive(Debug, Serialize)]
struct AttackShares {
    with_beacon: MeasuredShare,
    without_beacon: MeasuredShare,
}

/// The results of both attacks.
#[derive(Debug, Serialize)]
pub(super) struct OperatorReport {
    tries: u64,
    chosen_keys: AttackShares,
    chosen_user_ids: AttackShares,
}

/// What the operator can choose in one sale.
#[derive(Clone, Copy, Debug)]
struct OperatorChoice {
    key: Bytes32,
    /// The friends have consecutive ids, which start here.
    first_friend: u64,
}

impl OperatorReport {
    pub(super) fn measure(seed: u64, tries: u64, bar: &ProgressBar) -> Result<Self, BenchError> {
        let choice = |sale_seed, key_number, ids_number| OperatorChoice {
            key: seeded_bytes(sale_seed, key_number),
            first_friend: STRANGERS + 1 + ids_number * FRIENDS,
        };
        bar.set_message("the operator tries keys");
        let chosen_keys = attack(scatter(seed), tries, |sale, number| choice(sale, number, 0))?;
        bar.set_message("the operator tries user ids");
        let chosen_user_ids =
            attack(scatter(!seed), tries, |sale, number| choice(sale, 0, number))?;
        Ok(Self { tries, chosen_keys, chosen_user_ids })
    }

    pub(super) fn check(&self, checks: &mut LineChecks) {
        let attacks = [&self.chosen_keys, &self.chosen_user_ids];
        checks.add(
            "with a beacon, the friends of the operator get their fair share",
            attacks.iter().all(|attack| attack.with_beacon.is_fair()),
        );
        checks.add(
            "without a beacon, the same attacks succeed (the control)",
            attacks.iter().all(|attack| attack.without_beacon.is_above_fair()),
        );
    }

    pub(super) fn text(&self) -> String {
        let row = |name: &str, shares: &AttackShares| {
            let (with, without) = (shares.with_beacon, shares.without_beacon);
            format!("  best of {} {name:9} {with} with a beacon, {without} without\n", self.tries)
        };
        format!(
            "Friends of the operator among the winners of {SALES} sales (fair: {} %)\n{}{}",
            100 * FRIENDS / (STRANGERS + FRIENDS),
            row("keys:", &self.chosen_keys),
            row("id sets:", &self.chosen_user_ids),
        )
    }
}

/// Runs the sales of one attack. `choice` gets the seed of a sale and the number of a try.
fn attack(
    seed: u64,
    tries: u64,
    choice: impl Fn(u64, u64) -> OperatorChoice,
) -> Result<AttackShares, BenchError> {
    let mut strangers = Vec::new();
    (0..STRANGERS).for_each(|len| push_leaf(&mut strangers, len, UserId(len + 1)));
    let (mut with_beacon, mut without_beacon) = (0, 0);
    for sale_seed in (0..SALES).map(|sale| seed.wrapping_add(sale)) {
        let choices = (0..tries).map(|number| choice(sale_seed, number));
        let best = choices.max_by_key(|choice| choice.predicted_winners(&strangers));
        let best = best.expect("the operator has at least one try");
        with_beacon += best.real_winners(Some(seeded_bytes(sale_seed, u64::MAX)))?;
        without_beacon += best.real_winners(None)?;
    }
    let fair = FRIENDS as f64 / (STRANGERS + FRIENDS) as f64;
    let share = |friends| MeasuredShare::of_winners(friends, SALES * WINNERS, fair);
    Ok(AttackShares { with_beacon: share(with_beacon), without_beacon: share(without_beacon) })
}

impl OperatorChoice {
    fn friends(self) -> impl Iterator<Item = UserId> {
        (self.first_friend..self.first_friend + FRIENDS).map(UserId)
    }

    /// The number of friends with a winning position, in a draw without a beacon value.
    /// `strangers` contains the peaks of the Merkle tree before the friends join.
    fn predicted_winners(self, strangers: &[[u8; 32]]) -> usize {
        let mut peaks = strangers.to_vec();
        self.friends().zip(STRANGERS..).for_each(|(user, len)| push_leaf(&mut peaks, len, user));
        let draw = Draw::new(&self.key, &root_of(&peaks), None);
        let winning_below = EARLY_END / (STRANGERS + FRIENDS) * WINNERS;
        self.friends().filter(|user| draw.position(*user) < winning_below).count()
    }

    /// The number of friends among the winners, in the order that the ledger publishes.
    fn real_winners(self, beacon_value: Option<Bytes32>) -> Result<u64, BenchError> {
        let mut users: Vec<_> = (1..=STRANGERS).map(UserId).chain(self.friends()).collect();
        let mut sale = VirtualSale::new(WINNERS as u32, self.key)?;
        let joins = users.iter().map(|user| JoinLineItem::new(sale_name(), *user, 0));
        sale.apply_done(CommandBatch::JoinLine(joins.collect()))?;
        let draw = sale.start(beacon_value)?;
        users.sort_by_cached_key(|user| draw.position(*user));
        Ok(users[..WINNERS as usize].iter().filter(|user| user.0 > STRANGERS).count() as u64)
    }
}
