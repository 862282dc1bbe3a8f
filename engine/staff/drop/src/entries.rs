//! A raffle and a waiting room open some time before the start, so they move with it.

use sluice_protocol::drops::{DropTerms, NEVER};

use crate::values::ShopZone;

/// A sentence if customers can enter now, and cannot after a change. Each side has the terms of the
/// drop, and the public start of its round.
pub fn describe_shut_entries(
    before: (&DropTerms, u64),
    after: (&DropTerms, u64),
    now_ms: u64,
) -> Option<String> {
    let zone: ShopZone = after.0.zone.parse().unwrap_or_default();
    let sentence = |what: &str, lead_ms: fn(&DropTerms) -> Option<u64>| {
        let [old_ms, new_ms] = [before, after].map(|(terms, opens_ms)| {
            lead_ms(terms).map(|ms| {
                if opens_ms == NEVER && ms != NEVER { NEVER } else { opens_ms.saturating_sub(ms) }
            })
        });
        let until = match new_ms
            .filter(|new_ms| *new_ms > now_ms && old_ms.is_some_and(|ms| ms <= now_ms))?
        {
            NEVER => "the drop has a start".to_owned(),
            time_ms => zone.format(time_ms),
        };
        Some(format!("Nobody can {what} from now until {until}."))
    };
    let raffle =
        sentence("enter the raffle", |it| Some(it.added.list.opens_lead_ms).filter(|ms| *ms > 0));
    let room = sentence("join the waiting room", |it| match it.room?.added.list_opens_ms {
        0 => Some(NEVER),
        lead_ms => Some(lead_ms),
    });
    raffle.into_iter().chain(room).reduce(|first, second| format!("{first} {second}"))
}
