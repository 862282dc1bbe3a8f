//! Who joins which draw of a drop.

use sluice_protocol::drops::NEVER;
use sluice_protocol::line::JoinLineItem;
use sluice_protocol::text::TextFields;

use super::Reception;
use crate::state::drops::DropDraw;
use crate::state::limits::alias;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

impl Reception<'_, '_> {
    /// Adds a user to the first draw that is for this user, and returns the decision. A member also
    /// enters the early lists of the later draws, and gets that place by joining again then.
    pub(crate) fn join_draws(
        &mut self,
        sale: u64,
        item: &JoinLineItem,
        product: u32,
        has_place: bool,
        texts: &TextFields<'_>,
    ) -> Decision {
        let user = item.user();
        let drop = self.drops.existing(sale);
        let is_tester = drop.testers.is_empty() || drop.testers.contains(&user);
        let round = if is_tester { drop.front_round() } else { drop.round };
        let is_own = |draw: &&DropDraw| draw.round == round && drop.is_for(draw, item.tier);
        let own: Vec<u64> = drop.draws.iter().filter(is_own).map(|draw| draw.line_id).collect();
        let (&line_id, later) = own.split_first().ok_or(Refusal::UnknownLine)?;
        let lead_ms = drop.terms.room.map_or(0, |room| room.added.list_opens_ms);
        if lead_ms > 0 && round == drop.round && !has_place {
            let opens_ms = match drop.draws.iter().find(is_own).expect("it has a room").start_ms {
                NEVER => NEVER,
                start_ms => start_ms.saturating_sub(lead_ms),
            };
            ensure(opens_ms <= self.log.at_ms(), Refusal::NotOpen { opens_ms })?;
        }
        let number = self.limits.tallies().get(round, entry_holder(item, line_id)).units;
        let decision =
            match number > 0 && !self.room_check().is_early_place_spent(sale, line_id, item) {
                true => Ok(Outcome::JoinedLine { line_id, number, is_late: false }),
                false => self.enter_room((sale, line_id), item, product, texts),
            };
        for &line_id in later {
            let holder = entry_holder(item, line_id);
            if self.limits.tallies().get(round, holder).units == 0
                && self.rooms.is_gathering(sale, line_id)
                && let Ok(Outcome::JoinedLine { number, .. }) =
                    self.enter_room((sale, line_id), item, product, texts)
            {
                self.limits.add_to_tally(round, holder, number.cast_signed());
            }
        }
        decision
    }

    /// Lets later joins of an account get this early place, such as those of another device.
    pub(crate) fn remember_early_join(
        &mut self,
        (sale, line_id): (u64, u64),
        item: &JoinLineItem,
        number: u64,
    ) {
        let Some(drop) = self.drops.get(sale) else { return };
        let round = drop.draws.iter().find(|it| it.line_id == line_id).expect("it is a draw").round;
        let holder = entry_holder(item, line_id);
        if self.limits.tallies().get(round, holder).units == 0 {
            self.limits.add_to_tally(round, holder, number.cast_signed());
        }
    }
}

/// The holder of the tally with the number of an early join: that of an account, or that by which a
/// presale has entered a member in a later room. The low bits are for the slots of products.
fn entry_holder(item: &JoinLineItem, line_id: u64) -> u64 {
    alias(item.user().0, line_id << 32 | u64::from(item.tier) << 20)
}
