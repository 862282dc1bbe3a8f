//! Compares the exact order of a crowd with a perfect shuffle.
//!
//! A *winner* has a place in the first tenth of the line. With fewer winners, the share of winners
//! among the repeaters would be too small to measure.

use serde::Serialize;

use super::crowd::{DrawnUser, REPEATED_JOINS, SimulatedCrowd};
use super::statistics::{CLASSES, ChiSquared, MeasuredShare};
use crate::line::checks::LineChecks;

/// The estimate of the size of the crowd may be wrong by four of its standard errors.
const CROWD_ERROR_PERCENT_MAX: f64 = 12.5;

/// The places of a group of users.
#[derive(Debug, Serialize)]
struct GroupPlaces {
    users: u64,
    mean_place: MeasuredShare,
    winners: MeasuredShare,
}

/// The results of the comparison.
#[derive(Debug, Serialize)]
pub(super) struct ShuffleReport {
    join_order_and_place: ChiSquared,
    user_id_and_place: ChiSquared,
    repeaters: GroupPlaces,
    single_joiners: GroupPlaces,
    /// The number of different users, as the line has estimated it.
    estimated_crowd: u64,
    crowd_error_percent: f64,
}

impl ShuffleReport {
    pub(super) fn new(crowd: SimulatedCrowd, order: &[DrawnUser], estimated_crowd: u64) -> Self {
        let length = u64::from(crowd.users);
        let class = |number: u64| (number * CLASSES as u64 / length) as usize;
        let (mut by_arrival, mut by_id) = ([[0; CLASSES]; CLASSES], [[0; CLASSES]; CLASSES]);
        // The sum of the places and the number of winners: first of the single joiners.
        let mut sums = [(0, 0); 2];
        for (user, place) in order.iter().zip(0..) {
            by_arrival[class(user.arrival().into())][class(place)] += 1;
            by_id[class(user.id() - 1)][class(place)] += 1;
            let (places, winners) = &mut sums[usize::from(user.arrival() < crowd.repeaters)];
            *places += place;
            *winners += u64::from(place < length / 10);
        }
        let group = |(places, winners), users| GroupPlaces {
            users,
            mean_place: MeasuredShare::of_places(places, users, length),
            winners: MeasuredShare::of_winners(winners, users, 0.1),
        };
        Self {
            join_order_and_place: ChiSquared::of(&by_arrival),
            user_id_and_place: ChiSquared::of(&by_id),
            single_joiners: group(sums[0], length - u64::from(crowd.repeaters)),
            repeaters: group(sums[1], crowd.repeaters.into()),
            estimated_crowd,
            crowd_error_percent: 100.0 * (estimated_crowd as f64 / length as f64 - 1.0),
        }
    }

    pub(super) fn check(&self, checks: &mut LineChecks) {
        checks.add(
            "the place depends neither on the join order nor on the user id",
            self.join_order_and_place.is_plausible() && self.user_id_and_place.is_plausible(),
        );
        checks.add(
            "repeated joins do not improve a place",
            self.repeaters.mean_place.is_fair() && self.repeaters.winners.is_fair(),
        );
        checks.add(
            "the estimate of the crowd is within 12.5 %",
            self.crowd_error_percent.abs() <= CROWD_ERROR_PERCENT_MAX,
        );
    }

    pub(super) fn text(&self) -> String {
        let row = |joins: u32, group: &GroupPlaces| {
            let (place, winners) = (group.mean_place.to_string(), group.winners.to_string());
            format!("  {joins:>5} {:>10} {place:>18} {winners:>20}\n", group.users)
        };
        format!(
            "Chi-squared against a perfect shuffle\n  \
             join order and place: {}\n  user id and place:    {}\n\n\
             Repeated joins (± one standard error)\n  \
             joins      users         mean place   in the first tenth\n{}{}  \
             estimated crowd: {} users ({:+.1} %)\n",
            self.join_order_and_place,
            self.user_id_and_place,
            row(1, &self.single_joiners),
            row(REPEATED_JOINS, &self.repeaters),
            self.estimated_crowd,
            self.crowd_error_percent,
        )
    }
}
