//! The part of invariant 18 about the order of a line: published values never change, the key is
//! secret until the start and matches its commitment, and no threshold falls.
//!
//! This file computes all hashes itself, so it shares no code with the server.
//!
//! Only the model checks the joins and the start of a draw. A draw gathers its list before it
//! becomes the line of its drop, and one join of a member enters several lists.

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use sluice_model::honest_buyers::threshold;
use sluice_model::log_command::CommandKind;
use sluice_model::model::{Timeline, sha256};
use sluice_protocol::line::{LineView, PlaceClaims};

/// Positions in the early crowd have this many bits.
const POSITION_BITS: u32 = 52;

/// Checks the public state after the last entry of the timeline.
pub(super) fn check_view(
    before: Option<&LineView>,
    view: &LineView,
    timeline: &Timeline,
) -> Result<(), String> {
    if let (None, Some(key)) = (before.and_then(|view| view.ordering_key), view.ordering_key) {
        if view.commitment.0 != sha256(&[&key.0]) {
            return Err("the ordering key does not match the commitment".to_owned());
        }
        if view.root.is_none() || view.start_ms > timeline.at(timeline.last_index()).time_ms {
            return Err("the ordering key is public before the start".to_owned());
        }
    }
    let Some(before) = before else { return Ok(()) };
    // A lost cluster may have published the key of a draw that is still to come.
    let may_get_new_key = before.ordering_key.is_none() && has_resumed(timeline);
    if before.commitment != view.commitment && !may_get_new_key {
        return Err(format!("the commitment has changed. The line was {before:?}"));
    }
    check_nothing_withdrawn(before, view)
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
