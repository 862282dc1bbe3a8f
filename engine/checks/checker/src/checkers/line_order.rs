//! The part of invariant 19 about the order of a line: joins get consecutive numbers, published
//! values never change, the line announces the start of its sale, the key is secret until this
//! start, and no threshold falls.
//!
//! This file computes all hashes itself, so it shares no code with the server.
//!
//! Only the model checks the joins and the start of a drop's draw. Such a draw gathers its list
//! before it becomes the line of the sale, and one join of a member enters several lists.

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use sluice_model::honest_buyers::threshold;
use sluice_model::log_command::CommandKind;
use sluice_model::model::{Timeline, sha256};
use sluice_protocol::Answer;
use sluice_protocol::line::{LineView, PlaceClaims};
use sluice_protocol::sale::NOT_SCHEDULED;

/// Positions in the early crowd have this many bits.
const POSITION_BITS: u32 = 52;

/// The joins of one line. Report the joins of an entry first, and then the state after the entry.
#[derive(Debug)]
pub(super) struct LineOrder {
    early_joins: u64,
    late_joins: u64,
    is_of_drop: bool,
}

impl LineOrder {
    pub(super) fn new(is_of_drop: bool) -> Self {
        Self { early_joins: 0, late_joins: 0, is_of_drop }
    }

    /// Checks a successful join. `before` is the line before the entry.
    pub(super) fn check_join(
        &mut self,
        user: u64,
        answer: &Answer,
        before: Option<&LineView>,
    ) -> Result<(), String> {
        if self.is_of_drop {
            return Ok(());
        }
        let [number, is_late, _] = answer.numbers();
        let expected = if is_late != 0 {
            self.late_joins += 1;
            self.late_joins
        } else if before.is_some_and(|view| view.root.is_some()) {
            return Err(format!("user {user} has entered the early list after its end"));
        } else {
            self.early_joins += 1;
            self.early_joins
        };
        if number != expected {
            return Err(format!("user {user} got the number {number}, expected {expected}"));
        }
        Ok(())
    }

    /// Checks the public state after the last entry of the timeline.
    pub(super) fn check_view(
        &self,
        before: Option<&LineView>,
        view: &LineView,
        timeline: &Timeline,
    ) -> Result<(), String> {
        if !self.is_of_drop
            && (view.early_joins, view.late_joins) != (self.early_joins, self.late_joins)
        {
            return Err(format!("the line has other joins than the log: {self:?}"));
        }
        if let (None, Some(key)) = (before.and_then(|view| view.ordering_key), view.ordering_key) {
            let index = timeline.last_index();
            if view.commitment.0 != sha256(&[&key.0]) {
                return Err("the ordering key does not match the commitment".to_owned());
            }
            let starts_ms = [index - 1, index].map(|index| start_ms(view, index, timeline));
            if view.root.is_none() || starts_ms.iter().all(|ms| *ms > timeline.at(index).time_ms) {
                return Err("the ordering key is public before the start".to_owned());
            }
        }
        check_announced_start(view, timeline)?;
        let Some(before) = before else { return Ok(()) };
        // A lost cluster may have published the key of a draw that is still to come.
        let may_get_new_key =
            self.is_of_drop && before.ordering_key.is_none() && has_resumed(timeline);
        if before.commitment != view.commitment && !may_get_new_key {
            return Err(format!("the commitment has changed. The line was {before:?}"));
        }
        check_nothing_withdrawn(before, view)
    }
}

/// The position of a place. `None` before the draw.
pub(super) fn position_of(place: &PlaceClaims, view: &LineView) -> Option<u64> {
    let value = view.beacon_value.as_ref().map_or(&[][..], |value| &value.0);
    let seed = sha256(&[&view.ordering_key?.0, &view.root?.0, value]);
    if place.is_late {
        return Some((1 << POSITION_BITS) + place.number - 1);
    }
    let hmac = Hmac::<Sha256>::new_from_slice(&seed).expect("HMAC accepts keys of any length");
    let tag = hmac.chain_update(place.user.0.to_be_bytes()).finalize().into_bytes();
    let first = tag[..8].iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
    Some(first >> (u64::BITS - POSITION_BITS))
}

/// Whether the last entry may have ended the pause of a restored cluster.
fn has_resumed(timeline: &Timeline) -> bool {
    let entry = timeline.applied_entry(timeline.last_index());
    let mut answers = entry.into_iter().flat_map(|entry| &entry.answers);
    answers.any(|(command, answer)| command.kind == CommandKind::Resume && answer.has_changed())
}

fn check_nothing_withdrawn(before: &LineView, view: &LineView) -> Result<(), String> {
    let list = |view: &LineView| (view.root, view.listed_ms, view.settings.announcement);
    let draw = |view: &LineView| (view.ordering_key, view.beacon_value, view.start_ms);
    if before.root.is_some() && list(before) != list(view)
        || before.ordering_key.is_some() && draw(before) != draw(view)
    {
        return Err(format!("a published value has changed. The line was {before:?}"));
    }
    match before.tiers.iter().find(|old| threshold(view, old.tier) < old.passed_below) {
        Some(old) => Err(format!("a threshold has fallen. The tier was {old:?}")),
        None => Ok(()),
    }
}

/// The tiers of a closed product do not count, so any start from the earliest tier on is correct.
/// If the sale has just opened, the line starts with the next entry.
fn check_announced_start(view: &LineView, timeline: &Timeline) -> Result<(), String> {
    let index = timeline.last_index();
    let sale = timeline.access(index).sale(view.name).ok_or("the line has no sale")?;
    let latest_ms = sale.settings.opens_ms.max(timeline.at(index).time_ms.saturating_add(1));
    let starts_ms = start_ms(view, index, timeline)..=latest_ms;
    if view.ordering_key.is_some() || starts_ms.contains(&view.start_ms) {
        return Ok(());
    }
    Err(format!("the line announces a start that is not in {starts_ms:?}"))
}

/// The earliest time at which the sale of a line opens for any tier, as of this index.
fn start_ms(view: &LineView, index: u64, timeline: &Timeline) -> u64 {
    let sale = timeline.access(index).sale(view.name);
    let Some(sale) = sale.filter(|sale| sale.settings.opens_ms != NOT_SCHEDULED) else {
        return NOT_SCHEDULED;
    };
    if sale.is_drop {
        return view.start_ms;
    }
    let tiers = sale.products.iter().flat_map(|product| timeline.tiers(*product, index));
    sale.settings.opens_ms.saturating_sub(tiers.map(|tier| tier.terms.early_ms).max().unwrap_or(0))
}
