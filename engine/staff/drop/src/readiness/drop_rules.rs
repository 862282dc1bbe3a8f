//! The rules for a whole drop, and for its waiting room.

use sluice_client::RateLimit;
use sluice_protocol::drops::NEVER;

use super::offer_rules::units_of_round;
use crate::catalogue::DropCatalogue;
use crate::problems::{ProblemSeverity, ReadinessRule};

pub(super) const DROP_RULES: &[ReadinessRule<DropCatalogue>] = &[
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "not_scheduled",
        message: "The drop has no start. Set `opens` in its file, or use `sluice drop start`.",
        applies: |drop| drop.round().is_some_and(|round| round.opens_ms == NEVER),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "called_off",
        message: "The drop was called off. To sell again, make one with another name.",
        applies: DropCatalogue::is_called_off,
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "closed",
        message: "The drop has ended. To sell again, make one with another name.",
        applies: |drop| drop.round().is_none() && !drop.is_called_off(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "no_products",
        message: "The drop has no products.",
        applies: |drop| drop.offers().all(|(product, _)| product.is_capacity),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "no_key",
        message: "The drop requires tickets, but has no waiting room and no key. Add \
            `[waiting_room]` to its file, or use `sluice drop key add`.",
        applies: |drop| {
            drop.terms.needs_ticket
                && drop.terms.room.is_none()
                && !drop.has_keys
                && !drop.has_raffle()
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "secret_lost",
        message: "A restore has lost the secret of its draws, so nobody can join. Apply its file \
            again, or save it in the console.",
        applies: |drop| {
            drop.lacks_secret() && (drop.terms.room.is_some() || drop.terms.list().is_some())
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "beacon_value_missing",
        message: "The beacon has published its value, but the draw does not have it. Pass it in \
            with `sluice room value`.",
        applies: |drop| missing_value_ms(drop, false).is_some_and(|due_ms| due_ms <= drop.now_ms),
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "wave_after_close",
        message: "The first wave of the waiting room ends after the round, so nobody can use a \
            ticket. Set a shorter wave, or close later.",
        applies: |drop| {
            let round = drop.round().filter(|round| round.opens_ms != NEVER);
            round.zip(drop.terms.room).is_some_and(|(round, room)| {
                round.closes_ms <= round.opens_ms.saturating_add(room.wave_ms.into())
            })
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Error,
        code: "memory_full",
        message: "The ledger has no memory left, so no drop can hold anything. Raise the limit of \
            each node's cgroup or `limits.memory_max`.",
        applies: DropCatalogue::is_memory_full,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "memory_low",
        message: "The ledger has little memory left. See whether it is enough with `sluice status \
            --drop`.",
        applies: |drop| drop.is_memory_low() && !drop.is_memory_full(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "trial_orders",
        message: "Paid orders of a trial still have real units. Return them with `sluice \
            return`.",
        applies: |drop| drop.trial_units > 0,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "clocks_outdated",
        message: "Within a year, its slots or limits no longer follow the clocks of their zone. \
            Apply its file again, or save it in the console.",
        applies: has_outdated_instants,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "tickets_optional",
        message: "Users can buy without a ticket. To prevent this, add `[waiting_room]` to the \
            file.",
        applies: |drop| !drop.terms.needs_ticket && drop.terms.room.is_none() && !drop.has_raffle(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_user_rate",
        message: "One user can send any number of requests. To prevent this, set `user_rate`.",
        applies: |drop| drop.terms.user_rate == RateLimit::NONE,
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_sale_limit",
        message: "Each limit counts only its own product, so one user can buy all sizes. To \
            prevent this, give the drop a limit.",
        applies: |drop| {
            !drop.has_limit() && drop.offers().filter(|(_, it)| it.limit > 0).count() > 1
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_turn",
        message: "A customer may buy several units, but cannot add to a cart after its first \
            hold. To allow this, set `turn` in `[waiting_room]`.",
        applies: |drop| {
            drop.terms.room.is_some_and(|room| room.added.turn_ms == 0) && allows_several(drop)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "turn_above_hold",
        message: "A turn is longer than the time to pay, so a cart can expire while its customer \
            still shops. Shorten `turn` in the file, or lengthen `hold`.",
        applies: |drop| {
            let turn_ms = drop.terms.room.map_or(0, |room| room.added.turn_ms);
            drop.offers().any(|(product, offer)| !product.is_capacity && offer.hold_ms < turn_ms)
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "no_beacon",
        message: "The waiting room has no beacon, so its order cannot be proven. To prove it, set \
            `beacon`.",
        applies: |drop| {
            drop.terms.room.is_some_and(|room| room.beacon.is_none())
                && drop.terms.added.list.beacon.is_none()
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "drawn_without_value",
        message: "The draw was made without the value of its beacon, so its order is not proven. \
            To prevent this, set `wait_for_beacon`.",
        applies: |drop| missing_value_ms(drop, true).is_some(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "keys_ignored",
        message: "The drop accepts only the tickets of its waiting room, and ignores its own \
            keys. Remove them with `sluice drop key remove`.",
        applies: |drop| drop.has_keys && drop.terms.room.is_some(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "quota_above_stock",
        message: "The quota of the drop is higher than what its products have left, so it sells \
            fewer.",
        applies: |drop| {
            let quota = drop.terms.added.shared_quota;
            quota > 0 && drop.round().is_some() && units_of_round(drop) < quota
        },
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "sold_out",
        message: "This round has sold the quota that its products share. To sell more, raise the \
            quota of the drop.",
        applies: |drop| drop.round().is_some() && drop.is_shared_quota_sold(),
    },
    ReadinessRule {
        severity: ProblemSeverity::Hint,
        code: "doors_not_checked",
        message: "The doors may lack the login or the captcha that this drop needs. Ask them \
            with `sluice drop check`.",
        applies: |drop| drop.terms.room.is_some_and(|room| room.added.restricts_joins()),
    },
];

/// Whether the limits let some customer buy more than one unit.
fn allows_several(drop: &DropCatalogue) -> bool {
    let offers = || drop.offers().filter(|(product, _)| !product.is_capacity).map(|(_, it)| it);
    let has_several = offers().count() > 1
        || offers().any(|it| it.limit != 1 || it.tiers.values().any(|tier| tier.limit > 1));
    drop.terms.limit != 1 && drop.terms.added.limit_in_all_slots != 1 && has_several
}

/// When the value appears that the present draw lacks.
fn missing_value_ms(drop: &DropCatalogue, is_drawn: bool) -> Option<u64> {
    let line = match drop.terms.added.list.beacon {
        Some(_) => drop.list_draw.as_ref().filter(|draw| draw.early_joins > 0),
        None => drop.terms.room?.beacon.and(drop.line.as_ref()),
    };
    let line = line.filter(|line| line.ordering_key.is_some() == is_drawn)?;
    let beacon = line.settings.announcement.beacon.filter(|_| line.beacon_value.is_none())?;
    Some(beacon.time_ms)
}

fn has_outdated_instants(drop: &DropCatalogue) -> bool {
    let right = drop.rules().terms(drop.presale_ms(), &drop.terms, drop.now_ms);
    drop.round().is_some()
        && right.is_ok_and(|it| {
            it.calendar != drop.terms.calendar || it.key_limits != drop.terms.key_limits
        })
}
