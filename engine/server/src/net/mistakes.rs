//! Refuses values that the ledger would accept, but that no sender means: a time that is not in
//! milliseconds, and a new name that some port cannot use.
//!
//! They never reach the log, so the ledger needs no rule for them, and stored values stay valid.

use sluice_core::frontend::BUSY_RETRY_MS;
use sluice_core::ledger::settings::COUNT_LEAD_MS_MAX;
use sluice_core::published::PublishedState;
use sluice_core::session::RequestItems;
use sluice_input::{allowed_time_range, check_time_ms, is_usable_name};
use sluice_protocol::request::{PutProductItem, TermsChange};
use sluice_protocol::stock::CountItem;
use sluice_protocol::{Answer, RefusedField};

/// Returns the answers to a frame that has such a value. Its other items get `Busy`, so their
/// client sends them again.
#[inline]
pub(super) fn refuse_mistakes(
    items: RequestItems<'_>,
    published: &PublishedState,
) -> Option<Vec<Answer>> {
    use RefusedField::{BanUntilMs, BeaconMs, ClosesMs, EarlyUntilMs, HoldMs, SetAsideUntilMs};
    let time = |field, ms: Option<u64>| {
        let (ms, allowed) = (ms.filter(|ms| check_time_ms(*ms).is_err())?, allowed_time_range());
        Some(Answer::invalid(published.applied(), field, ms, *allowed.start(), *allowed.end()))
    };
    // The protocol has no name for the field of an opening time.
    let schedule = |opens, closes| time(ClosesMs, opens).or_else(|| time(ClosesMs, closes));
    let put = |item: &PutProductItem| {
        let change = TermsChange::new(&item.terms(), item.kept());
        schedule(change.opens_ms, change.closes_ms)
    };
    let name = |field, name: &str, exists: &dyn Fn() -> bool| match published.gate() {
        _ if is_usable_name(name) || exists() => None,
        // Only a leader with an open gate knows all names.
        None => Some(published.gate_shut_answer()),
        Some(_) => Some(Answer::invalid(published.applied(), field, 0, 0, 0)),
    };
    let answer = match items {
        RequestItems::PutProduct(items) => return refuse_some(items, put),
        RequestItems::PutProductWithHoldAge(items) | RequestItems::ReuseName(items) => {
            return refuse_some(items, |it| put(&it.put));
        }
        // A moment in seconds would subtract all sales.
        RequestItems::SetCount(items) => {
            let (at, low) = (published.applied(), *allowed_time_range().start());
            let high = at.time_ms + COUNT_LEAD_MS_MAX;
            let is_mistake = |item: &CountItem| (1..low).contains(&item.taken_ms());
            return refuse_some(items, |it| {
                is_mistake(it).then(|| Answer::bad_moment(at, low, high))
            });
        }
        // A duration would be a time in 1970, and the answer would be that nothing had to change.
        RequestItems::Extend(items) => {
            let (at, allowed) = (published.applied(), allowed_time_range());
            return refuse_some(items, |item| {
                let (ms, (low, high)) = (item.deadline_ms(), allowed.clone().into_inner());
                (!allowed.contains(&ms)).then(|| Answer::invalid(at, HoldMs, ms, low, high))
            });
        }
        RequestItems::PutTier(items) => {
            return refuse_some(items, |item| {
                time(SetAsideUntilMs, Some(item.terms().set_aside_until_ms))
            });
        }
        RequestItems::AddBan(items) => {
            return refuse_some(items, |item| time(BanUntilMs, Some(item.terms().until_ms)));
        }
        RequestItems::PutSale(item) => {
            let (change, exists) = (item.change(), || published.has_sale(item.name));
            schedule(change.opens_ms, change.closes_ms)
                .or_else(|| name(RefusedField::SaleName, item.name.as_str(), &exists))
        }
        RequestItems::PutGroup(item) | RequestItems::CreatePool(item) => {
            let exists = || published.stream.groups().by_name(item.name()).is_some();
            name(RefusedField::GroupName, item.name().as_str(), &exists)
        }
        RequestItems::PutLine(item) => {
            let announcement = item.change().announcement?;
            time(EarlyUntilMs, Some(announcement.early_until_ms))
                .or_else(|| time(BeaconMs, Some(announcement.beacon?.time_ms)))
        }
        _ => None,
    };
    answer.map(|answer| vec![answer])
}

fn refuse_some<T>(items: &[T], refuse: impl Fn(&T) -> Option<Answer>) -> Option<Vec<Answer>> {
    items.iter().find_map(&refuse)?;
    Some(items.iter().map(|item| refuse(item).unwrap_or(Answer::busy(BUSY_RETRY_MS))).collect())
}
