//! Invariant 5: an id has only one outcome. All answers about it, sorted by log index, must be
//! consistent.
//!
//! This checker uses only the answers, and neither the log nor a ledger.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::ledger::settings::LedgerSettings;
use sluice_model::model::id_time_ms;
use sluice_model::violation::Violation;
use sluice_protocol::ReservationState;

use super::claim::Claim;
use super::setup::violation;

/// Compares each new claim about an id with the earlier ones.
#[derive(Debug)]
pub struct OutcomeChecker {
    /// The number of checked claims.
    pub checks: u64,
    retention_ms: u64,
    refusals_max: usize,
    /// The latest ledger time that any client has received.
    latest_ledger_ms: u64,
    /// For each id, the value of `latest_ledger_ms` when a client first sent the id. The id cannot
    /// have an outcome from an earlier time.
    first_sent_ms: BTreeMap<u128, u64>,
    /// For each id with a pinned refusal, the lowest log index of an answer that has pinned it.
    pinned_index: BTreeMap<u128, u64>,
    /// The claims about each id, by the log index of the answer.
    claims: BTreeMap<u128, BTreeMap<u64, Vec<Claim>>>,
    /// The orders that may have several versions. Each version is held by another event.
    changed_ids: BTreeSet<u128>,
}

impl OutcomeChecker {
    /// Creates a checker for a ledger with these settings.
    pub fn new(settings: LedgerSettings) -> Self {
        Self {
            checks: 0,
            retention_ms: settings.retention_ms,
            refusals_max: settings.refusals_max() as usize,
            latest_ledger_ms: 0,
            first_sent_ms: BTreeMap::new(),
            pinned_index: BTreeMap::new(),
            claims: BTreeMap::new(),
            changed_ids: BTreeSet::new(),
        }
    }

    /// Records that a client sends a request with this id.
    pub fn on_request(&mut self, id: u128) {
        self.first_sent_ms.entry(id).or_insert(self.latest_ledger_ms);
    }

    /// Records that an answer names this id. If no request has announced it, its earlier changes
    /// are unknown. So it counts as forgotten, also when a later request names it.
    pub(super) fn on_answer(&mut self, id: u128) {
        self.first_sent_ms.entry(id).or_insert(0);
    }

    /// Records a ledger time that a client has received.
    pub fn on_ledger_time(&mut self, time_ms: u64) {
        self.latest_ledger_ms = time_ms.max(self.latest_ledger_ms);
    }

    /// Whether the ledger may have forgotten the outcome of this id at this ledger time.
    pub fn may_be_forgotten(&self, id: u128, time_ms: u64) -> bool {
        let sent_ms = self.first_sent_ms.get(&id).copied().unwrap_or(0);
        time_ms >= sent_ms.saturating_add(self.retention_ms)
    }

    /// Whether this claim is a refusal that the ledger may have evicted later. The ledger deletes
    /// its oldest refusal early (evicts it) when it stores too many. So an eviction is possible
    /// only if clients have sent more than `refusals_max` ids, and if no cancel has
    /// pinned the refusal.
    pub fn may_be_evicted(&self, id: u128, claim: &Claim) -> bool {
        let is_pinned = claim.is_final
            || self.pinned_index.get(&id).is_some_and(|index| *index < claim.at.index);
        claim.state == ReservationState::Refused
            && !is_pinned
            && self.first_sent_ms.len() > self.refusals_max
    }

    /// Records that a client sends a request that may give a hold another version.
    pub(super) fn on_change(&mut self, id: u128) {
        self.changed_ids.insert(id);
        let earlier = self.claims.get_mut(&id).into_iter().flat_map(|it| it.values_mut().flatten());
        earlier.filter(|it| it.state == ReservationState::Held).for_each(|it| it.sequence = 0);
    }

    /// Checks a claim that a client has received.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_claim(&mut self, id: u128, mut claim: Claim) -> Result<(), Violation> {
        self.checks += 1;
        if claim.state == ReservationState::Held && self.changed_ids.contains(&id) {
            claim.sequence = 0;
        }
        let index = claim.at.index;
        if claim.state == ReservationState::Refused && claim.is_final {
            let pinned_index = self.pinned_index.entry(id).or_insert(index);
            *pinned_index = index.min(*pinned_index);
        }
        // After the ledger has forgotten an id, the id can get a second outcome. This is not true
        // for an id that contains its creation time: the ledger answers `TooOld`, which is no
        // claim. So all claims about such an id must agree, however late they are. Only a
        // confirm can find it unknown again, if it has had no lasting effect.
        let has_time = id_time_ms(id, claim.at.time_ms).is_some();
        let contradiction = |previous: &Claim, next: &Claim| {
            let has_effect =
                matches!(previous.state, ReservationState::Confirmed | ReservationState::Applied);
            let is_unknown_again = next.state == ReservationState::None && !has_effect;
            let is_forgotten =
                (!has_time || is_unknown_again) && self.may_be_forgotten(id, next.at.time_ms);
            previous.contradiction_with(next, is_forgotten || self.may_be_evicted(id, previous))
        };
        let no_claims = BTreeMap::new();
        let claims = self.claims.get(&id).unwrap_or(&no_claims);
        let previous = claims.range(..index).next_back().into_iter().flat_map(|(_, claims)| claims);
        for other in previous {
            if let Some(reason) = contradiction(other, &claim) {
                return violation!("outcome", "id {id:032x}: {reason}: {other:?}, then {claim:?}");
            }
        }
        let later = claims.range(index + 1..).next().into_iter().flat_map(|(_, claims)| claims);
        for other in later {
            if let Some(reason) = contradiction(&claim, other) {
                return violation!("outcome", "id {id:032x}: {reason}: {claim:?}, then {other:?}");
            }
        }
        for other in claims.get(&index).into_iter().flatten() {
            // The order of two commands in one entry is not known. So two claims are wrong only if
            // they contradict each other in both orders.
            let contradictions = [contradiction(other, &claim), contradiction(&claim, other)];
            if let [Some(reason), Some(_)] = contradictions {
                return violation!(
                    "outcome",
                    "id {id:032x}: {reason}: {other:?} and {claim:?} in one entry"
                );
            }
        }
        let same_index = self.claims.entry(id).or_default().entry(index).or_default();
        if !same_index.contains(&claim) {
            same_index.push(claim);
        }
        Ok(())
    }

    /// The claims with the highest index for each id.
    pub fn latest(&self) -> impl Iterator<Item = (u128, &Claim)> {
        self.claims.iter().flat_map(|(id, claims)| {
            claims
                .last_key_value()
                .into_iter()
                .flat_map(|(_, claims)| claims)
                .map(|claim| (*id, claim))
        })
    }
}

#[cfg(test)]
mod tests {
    use sluice_protocol::response::LedgerPosition;

    use super::*;

    #[test]
    fn only_a_refusal_that_is_not_pinned_may_be_followed_by_a_hold() {
        let claim = |index, state, is_final| Claim {
            at: LedgerPosition { index, ..LedgerPosition::default() },
            state,
            sequence: 0,
            refused_with: None,
            is_final,
            deadline_ms: 0,
        };
        for is_pinned in [false, true] {
            let settings = LedgerSettings { records_max: 1, ..LedgerSettings::default() };
            let mut checker = OutcomeChecker::new(settings);
            checker.on_request(1);
            checker.on_request(2);
            checker.check_claim(1, claim(1, ReservationState::Refused, is_pinned)).unwrap();
            // The answer to a retry does not show that the refusal is pinned.
            checker.check_claim(1, claim(2, ReservationState::Refused, false)).unwrap();
            let result = checker.check_claim(1, claim(3, ReservationState::Held, false));
            assert_eq!(result.is_err(), is_pinned);
        }
    }
}
