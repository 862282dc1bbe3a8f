//! Who may join through a door, and the bans of addresses.
//!
//! A guest has no tier, and a place in a trial leads to one in the real draw. So the last room of a
//! sale, which is that of the public draw, has all lots of its round.

use sluice_protocol::InvalidCause;
use sluice_protocol::drops::AddedRoom;
use sluice_protocol::limits::ADDRESS_BANS_MAX;
use sluice_protocol::line::JoinOnceItem;
use sluice_protocol::lots::{AddressBanItem, DoorJoinItem, JoinObstacle, LotPage, LotSummary};
use sluice_protocol::text::TextFields;

use super::lots::AddressLots;
use super::{Reception, RoomCheck, Rooms};
use crate::state::catalogue::LedgerSale;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

/// What a sale demands of the visitors of a door now. Net threads have a copy, so that a refusal
/// needs no entry.
#[derive(Debug)]
pub struct JoinRules {
    terms: AddedRoom,
    lots: AddressLots,
}

impl JoinRules {
    /// Whether the sale has a setting that older doors cannot enforce.
    pub fn refuses_older_doors(&self) -> bool {
        self.terms.restricts_joins()
    }

    /// `None` if the visitor has proved enough.
    pub fn obstacle(&self, item: &DoorJoinItem) -> Option<JoinObstacle> {
        let Self { terms, lots } = self;
        let proofs = item.proofs();
        let address = item.address();
        if terms.needs_login && !proofs.has_login {
            return Some(JoinObstacle::Login);
        }
        if proofs.has_place {
            return None;
        }
        if lots.is_banned(address) && !proofs.has_login {
            return Some(JoinObstacle::AddressBanned);
        }
        if terms.needs_captcha && !proofs.has_captcha {
            return Some(JoinObstacle::Captcha);
        }
        if terms.lots_per_address == 0 || proofs.has_login || proofs.has_captcha {
            return None;
        }
        let has_lot_left = lots.count(address) < terms.lots_per_address && !lots.is_full();
        let is_repeat = lots.has(address, item.once.join.user().0);
        (!has_lot_left && !is_repeat).then_some(JoinObstacle::AddressFull)
    }
}

impl RoomCheck<'_> {
    /// What a sale demands of the visitors of a door now.
    pub(crate) fn join_rules(&self, sale: &LedgerSale) -> JoinRules {
        JoinRules {
            terms: self.drops.room_terms(sale.id).map(|terms| terms.added).unwrap_or_default(),
            lots: self.rooms.lots(sale).cloned().unwrap_or_default(),
        }
    }
}

impl Reception<'_, '_> {
    pub(crate) fn join_at_door(&mut self, item: &DoorJoinItem, texts: &TextFields<'_>) -> Decision {
        let join = &item.once.join;
        let sale = self.sales.by_name(join.name).ok_or(Refusal::UnknownLine)?;
        let line_id = room_with_lots(sale, item.line_id())?;
        if let Some(obstacle) = self.room_check().join_rules(sale).obstacle(item) {
            return Err(Refusal::LacksProof { obstacle });
        }
        let sale = sale.id;
        let proofs = item.proofs();
        self.check_proof_is_unused(&item.once)?;
        let joined = self.add_user(join, proofs.has_place, texts)?;
        if proofs.has_login
            && let Outcome::JoinedLine { line_id, number, is_late: false } = joined
        {
            self.remember_early_join((sale, line_id), join, number);
        }
        if !proofs.has_login && !proofs.has_place {
            let limit = self.drops.room_terms(sale).map(|terms| terms.added.lots_per_address);
            let lots = &mut self.rooms.find_mut(sale, line_id).added.lots;
            if lots.add(item.address(), join.user().0) && Some(lots.count(item.address())) == limit
            {
                self.rooms.changed.insert(sale);
            }
        }
        Ok(joined)
    }

    /// The join of a door that says nothing about its visitor.
    pub(crate) fn join_room_once(
        &mut self,
        once: &JoinOnceItem,
        texts: &TextFields<'_>,
    ) -> Decision {
        let terms = self.sales.by_name(once.join.name).and_then(|it| self.drops.room_terms(it.id));
        if terms.is_some_and(|terms| terms.added.restricts_joins()) {
            return Err(Refusal::invalid(InvalidCause::OlderDoor, 0));
        }
        self.check_proof_is_unused(once)?;
        self.join_room(&once.join, texts)
    }

    /// A solved puzzle is worth one turn.
    fn check_proof_is_unused(&self, once: &JoinOnceItem) -> Result<(), Refusal> {
        let user = once.join.user().0;
        let has_had_turn = self.sales.by_name(once.join.name).is_some_and(|sale| {
            self.rooms.rooms_of(sale).any(|it| {
                it.moved.get(user).is_some()
                    || it.added.turns.served_at_ms(user) >= Some(once.since_ms())
            })
        });
        ensure(!has_had_turn, Refusal::PlacePassed)
    }
}

impl Rooms {
    pub(super) fn lots(&self, sale: &LedgerSale) -> Option<&AddressLots> {
        Some(&self.rooms_of(sale).last()?.added.lots)
    }

    pub(crate) fn lot_summary(&self, sale: &LedgerSale) -> LotSummary {
        let found = self.lots(sale).zip(sale.line_key);
        found.map(|(lots, key)| lots.summary(key.line_id)).unwrap_or_default()
    }

    pub(crate) fn lot_page(&self, sale: &LedgerSale, from: u64) -> LotPage {
        self.lots(sale).map(|lots| lots.page(from)).unwrap_or_default()
    }

    pub(crate) fn ban_address(&mut self, sale: &LedgerSale, item: &AddressBanItem) -> Decision {
        let line_id = room_with_lots(sale, item.line_id())?;
        let lots = &mut self.find_mut(sale.id, line_id).added.lots;
        let too_many = Refusal::invalid(InvalidCause::AddressBans, ADDRESS_BANS_MAX as u64 + 1);
        let has_changed = lots.set_banned(item.address(), item.is_banned()).ok_or(too_many)?;
        self.changed.insert(sale.id);
        Ok(Outcome::Stored { has_changed })
    }

    /// Moves the lots and the bans of a room to another one, or ends them.
    pub(crate) fn pass_lots_on(&mut self, sale: u64, line_id: u64, heir: Option<u64>) {
        let lots = std::mem::take(&mut self.find_mut(sale, line_id).added.lots);
        if let Some(heir) = heir {
            self.find_mut(sale, heir).added.lots = lots;
        }
    }
}

/// With the key of an earlier round, an address would have a second hash.
fn room_with_lots(sale: &LedgerSale, line_of_key: u64) -> Result<u64, Refusal> {
    let last = sale.line_keys().last().filter(|_| sale.has_line(line_of_key));
    Ok(last.ok_or(Refusal::UnknownLine)?.line_id)
}
