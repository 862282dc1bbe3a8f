//! What a folded order answers, and when its id means another purchase. Nothing here changes the
//! state.

use sluice_ledger::command::BasketCommand;
use sluice_protocol::{Answer, ReservationState, Status, Texts};

use super::order_plan::parts;
use super::order_record::ModelPurchase;
use super::record::{ModelRecord, RecordKind};
use super::shop_state::{NamedItem, ShopState, named_items};

impl dyn ShopState + '_ {
    /// The folded order that a request without items means, unless its id was used again.
    pub(super) fn folded_order(&self, id: u128) -> Option<&ModelPurchase> {
        let is_reused = self.record(id).is_some_and(|it| it.kind == RecordKind::Reservation);
        self.purchase(id).filter(|purchase| !purchase.is_superseded && !is_reused)
    }

    /// The answer to a request that only a hold could follow.
    pub(super) fn too_late(&self, purchase: &ModelPurchase) -> Answer {
        Answer::already_confirmed(self.at(), purchase.lines[0].record.sequence)
    }

    /// The answer to a reserve, a basket or a change, if it means a folded order.
    pub(super) fn folded_answer(&self, items: &[BasketCommand], texts: &[Texts]) -> Option<Answer> {
        let BasketCommand { reserve, version, .. } = items[0];
        let purchase = self.purchase(reserve.id).filter(|it| it.order == reserve.id)?;
        if purchase.is_superseded || self.record(reserve.id).is_some_and(|it| it.has_taken_units())
        {
            return None;
        }
        let lines = purchase.unfolded();
        let is_owner = reserve.user == purchase.user;
        let is_same = is_owner && self.are_same_lines(&lines, named_items(items, texts));
        if is_same && version == purchase.version() {
            return Some(self.outcome_of_lines(&lines));
        }
        let changed = Answer::changed(self.at(), ReservationState::Confirmed, purchase.version());
        let was_owner = purchase.first_version.is_some_and(|first| first.user == reserve.user);
        if version == 1 {
            let is_repeat = match &purchase.first_version {
                Some(first) => was_owner && self.resembles(first, named_items(items, texts)),
                None => is_same,
            };
            return is_repeat.then_some(changed);
        }
        if version < purchase.version() && (is_owner || was_owner) {
            return Some(changed);
        }
        if version > purchase.version() && is_owner {
            return Some(self.too_late(purchase));
        }
        Some(Answer::status_only(self.at(), Status::IdConflict))
    }

    /// Whether the items have this first line, and further products only if its version had any.
    fn resembles(&self, first: &ModelRecord, mut items: Vec<NamedItem<'_>>) -> bool {
        let lines = first.link.map_or(1, |link| usize::from(link.lines));
        let was_alone = lines <= parts(self, first.product).count();
        self.take_items_of(first.product, &mut items) == u64::from(first.quantity)
            && items.is_empty() == was_alone
    }
}
