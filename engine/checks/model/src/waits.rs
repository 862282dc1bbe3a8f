//! Each wait of a cart ends once, so no entry gets two offers. An offer is a hold with the user and
//! the units of its entry, and keeps this user.
//!
//! This check reads only the events, so it also finds an error that the ledger and the model share.

use std::collections::{BTreeMap, HashMap};

use sluice_protocol::Texts;
use sluice_protocol::event::{Event, EventKind};
use sluice_protocol::waiting::ListStep;

/// Returns the last event of each cart that still waits, by the name of the cart.
///
/// # Errors
/// A description of the first event that breaks a rule.
pub fn open_waits(events: &[(Event, Texts)]) -> Result<BTreeMap<&str, &Event>, String> {
    let mut waits: BTreeMap<&str, &Event> = BTreeMap::new();
    let mut holds = HashMap::new();
    let mut winners = HashMap::new();
    let goods = |it: &Event| (it.user, it.product, it.quantity);
    for (event, texts) in events {
        let reference = texts.reference();
        let order = reference.map(|it| (it.cart(), it.number()));
        if let Some(own) = reference.filter(|_| event.kind == EventKind::Reserved) {
            holds.entry(reference).or_insert(goods(event));
            if own.version() == 1 {
                winners.remove(&order);
            } else if winners.get(&order).is_some_and(|user| *user != event.user) {
                return Err(format!("an offer gets another user: {event:?}"));
            }
        }
        let Some(listed) = event.of_list(texts) else { continue };
        let entry = waits.remove(listed.cart);
        let is_right = match listed.step {
            ListStep::EnteredRaffle | ListStep::Entered => true,
            ListStep::Offered => {
                winners.insert(order, event.user);
                [entry.map(goods), holds.remove(&reference)] == [Some(goods(event)); 2]
            }
            _ => entry.is_some_and(|it| it.user == event.user),
        };
        if !is_right {
            return Err(format!("{listed:?} in {event:?} does not fit the entry {entry:?}"));
        }
        if listed.step < ListStep::Offered {
            waits.insert(listed.cart, event);
        }
    }
    Ok(waits)
}
