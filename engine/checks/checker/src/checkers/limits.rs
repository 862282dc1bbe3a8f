//! Invariant 7: no user gets more units of a product than its own limit, held and sold together.
//!
//! If a limit is lowered, the users keep the units that they have. So only users who get additional
//! units are checked.
//!
//! Deliberately not here: the limits of a drop, which replace that of the product. The model checks
//! them.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::ledger::Ledger;
use sluice_model::history::{RecordedCall, RecordedRequest};
use sluice_model::log_command::{CommandKind, LogCommand};
use sluice_model::model::Timeline;
use sluice_model::violation::Violation;
use sluice_protocol::{ProductId, ReservationState, UserId};

use super::replicas::AppliedEntries;
use super::setup::violation;
use super::sold_carts::sold_items;

/// Checks the units of users against the limits, in the ledgers and in the replies.
#[derive(Debug, Default)]
pub struct LimitChecker {
    /// The number of checked users.
    pub checks: u64,
}

impl LimitChecker {
    /// Checks the users who got units in these applied entries.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_entries(
        &mut self,
        node: u64,
        entries: &AppliedEntries,
        timeline: &Timeline,
        ledger: &Ledger,
    ) -> Result<(), Violation> {
        let (mut buyers, mut drop_buyers) = (BTreeSet::new(), BTreeSet::new());
        for id in &entries.ids {
            let Some(record) = timeline.record(*id, entries.last) else { continue };
            if !timeline.record_texts(*id, entries.last).round.is_empty() {
                drop_buyers.insert((record.product, record.user));
            } else if matches!(record.state, ReservationState::Held | ReservationState::Confirmed) {
                buyers.insert((record.product, record.user));
            }
        }
        for &(product, user) in buyers.difference(&drop_buyers) {
            // If one of these entries may have changed the terms of the product, it is not known
            // which limit applied to this hold. Then it is not checked.
            let is_put = |command: &LogCommand| {
                let may_be_same = command.subject == u128::from(product) || command.texts.is_some();
                matches!(command.kind, CommandKind::Put | CommandKind::ReuseName) && may_be_same
                    || matches!(command.kind, CommandKind::Access | CommandKind::SetDraws)
            };
            let was_put = (entries.after + 1..=entries.last)
                .filter_map(|index| timeline.applied_entry(index))
                .any(|entry| entry.answers.iter().any(|(command, _)| is_put(command)));
            let Some(view) = timeline.product(product, entries.last).filter(|_| !was_put) else {
                continue;
            };
            let before = timeline.units(product, user, entries.after);
            let units = ledger.user_units(ProductId(product), UserId(user));
            let limit = view.terms.per_user_limit;
            self.check_user(node, entries.last, (product, user), (before, units), limit)?;
        }
        Ok(())
    }

    /// Checks the units of one user before and after some entries. `units` is the number after
    /// them. A `limit` of 0 means no limit.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_user(
        &mut self,
        node: u64,
        index: u64,
        (product, user): (u64, u64),
        (before, units): (u64, u64),
        limit: u32,
    ) -> Result<(), Violation> {
        self.checks += 1;
        if limit == 0 || units <= before || units <= u64::from(limit) {
            return Ok(());
        }
        violation!(
            "limits",
            "node {node}, index {index}: user {user} now has {units} of product {product}, \
             whose limit is {limit}"
        )
    }

    /// Adds up the units that replies report as sold to each user, and compares them with the
    /// highest limit that clients have ever requested for the product. `timeline` says only which
    /// products a drop has offered.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_replies(
        &mut self,
        calls: &[RecordedCall],
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        // 0 means no limit, so it counts as the highest.
        let mut limits: BTreeMap<u64, u32> = BTreeMap::new();
        for call in calls {
            if let RecordedRequest::PutProduct(item) = &call.request {
                let limit = item.terms().per_user_limit;
                let highest = limits.entry(item.product().0).or_insert(limit);
                *highest = if limit == 0 || *highest == 0 { 0 } else { limit.max(*highest) };
            }
        }
        for access in timeline.access_versions(0..=timeline.last_index()) {
            limits.retain(|product, _| access.sale_for(*product, true).is_none());
        }
        let mut units: BTreeMap<(u64, u64), u64> = BTreeMap::new();
        for (user, item) in sold_items(calls) {
            *units.entry((item.product.0, user.0)).or_default() += u64::from(item.quantity);
        }
        for ((product, user), units) in units {
            self.checks += 1;
            let limit = limits.get(&product).copied().unwrap_or(0);
            if limit != 0 && units > u64::from(limit) {
                return violation!(
                    "limits",
                    "replies report {units} units of product {product} as sold to user \
                     {user}, but the limit was never above {limit}"
                );
            }
        }
        Ok(())
    }
}
