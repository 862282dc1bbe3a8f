//! When the units in an event have gone on sale. The simulator compares this with the true time.

use sluice_protocol::Texts;
use sluice_protocol::event::Event;

use super::shop_state::ShopState;
use super::timeline::{PastState, Timeline};
use crate::log_command::CommandKind;

impl Timeline {
    /// The time before which this event `Reserved` must not happen. 0 if no opening applies.
    pub fn opening_ms(&self, event: &Event, texts: &Texts) -> u64 {
        let entry = self.applied_entry(event.index).expect("the entry is committed");
        // The times of a product apply neither to drawn units nor to those that a change keeps.
        if texts.order().is_some_and(|line| line.is_drawn || line.version > 1) {
            return 0;
        }
        if entry.regained.contains(&event.sequence) {
            return 0;
        }
        // A sale or a tier can change twice in one entry, and the timeline lacks the state between.
        if entry.answers.iter().any(|(command, _)| command.kind == CommandKind::Access) {
            return 0;
        }
        let Some(line) = self.record(event.id.0, event.index) else { return 0 };
        // An exchange stays in the round of its order, even if new orders must wait for the next.
        let round = self.access(event.index).drops.round_of(line);
        let opens_ms = |index| {
            let shop: &dyn ShopState = &PastState(self, self.at(index));
            if round.is_some_and(|it| !shop.access().drops.has_round(it)) {
                return u64::MAX;
            }
            shop.offer_of_round(round, line.product, line.tier).map_or(0, |offer| offer.opens_ms)
        };
        // The same entry may change the terms before or after the reservation.
        opens_ms(event.index - 1).min(opens_ms(event.index))
    }
}
