//! The limits of sales for keys, and the section of an image that has them.

use rkyv::with::Map;
use rkyv::{Archive, Serialize};
use sluice_protocol::InvalidCause;
use sluice_protocol::key_limit::{KeyLimit, KeyLimitItem};
use sluice_protocol::limits::KEY_LIMITS_MAX;
use sluice_protocol::sale::SaleName;

use crate::command::wire_bytes::{WireBytes, read_item};
use crate::outcome::{Decision, Outcome, Refusal, check_ranges};
use crate::tables::image_parts::{ImageError, check_section_position};
use crate::{LedgerSale, LimitCheck, Offering, Planning, Sales};

/// The id of the secret, and the limits of all sales.
#[derive(Archive, Serialize)]
pub(crate) struct KeySection {
    index: u64,
    secret_id: u32,
    #[rkyv(with = Map<WireBytes<248>>)]
    limits: Vec<KeyLimitItem>,
}

impl Planning<'_, '_> {
    pub(crate) fn set_key_limit(&mut self, item: &KeyLimitItem) -> Decision {
        let stored = self.sales.by_name(item.name).ok_or(Refusal::UnknownSale)?;
        let limit = item.limit;
        check_ranges(limit.invalid_answer(self.log.at()).and_then(|it| it.refused_field()))?;
        let mut sale = LedgerSale::clone(stored);
        sale.put_key_limit(limit);
        if sale.key_limits().len() > KEY_LIMITS_MAX {
            return Err(Refusal::invalid(InvalidCause::KeyKinds, sale.key_limits().len() as u64));
        }
        let is_same = **stored == sale;
        let is_new_secret = ![0, self.limits.keys.secret_id].contains(&item.secret_id());
        let id = sale.id;
        if self.drops.has(id) {
            let outcome = self.edit_drop(id, |terms| terms.key_limits = sale.key_limits)?;
            if is_new_secret {
                self.limits.keys.secret_id = item.secret_id();
                if self.drops.has(id) {
                    self.announce_key_limit(id, *item);
                }
            }
            return Ok(outcome);
        }
        let slots: Vec<u32> = self.sales.products(id).values().copied().collect();
        // A limit that renews counts only the orders that follow it.
        let needed = if limit.renews() { 0 } else { limit.units() };
        self.holds().recall_buyers(&slots, needed)?;
        if is_same && !is_new_secret {
            return Ok(Outcome::Stored { has_changed: false });
        }

        if is_new_secret {
            self.limits.keys.secret_id = item.secret_id();
        }
        self.sales.put(sale);
        slots.into_iter().for_each(|slot| self.offering().assign_sale(slot, id));
        self.announce_key_limit(id, *item);
        Ok(Outcome::Stored { has_changed: true })
    }
}

impl Offering<'_> {
    /// Call it after the sales are loaded.
    pub(crate) fn load_key_section(
        &mut self,
        section: &ArchivedKeySection,
    ) -> Result<(), ImageError> {
        const INVALID: ImageError = ImageError::Damaged("a limit for keys is invalid");
        check_section_position(self.log.index(), 0, section.index.to_native(), 0)?;
        self.limits.keys.secret_id = section.secret_id.to_native();
        for stored in section.limits.iter() {
            let KeyLimitItem { name, limit, .. } = read_item(stored);
            let mut sale = LedgerSale::clone(self.sales.by_name(name).ok_or(INVALID)?);
            let before = sale.key_limits().len();
            sale.put_key_limit(limit);
            let is_added = sale.key_limits().len() == before + 1 && before < KEY_LIMITS_MAX;
            if !is_added || limit.invalid_answer(self.log.position()).is_some() {
                return Err(INVALID);
            }
            self.sales.put(sale);
        }
        Ok(())
    }
}

impl LimitCheck<'_> {
    /// `None` if the shop uses no keys.
    pub(crate) fn key_section(&self) -> Option<KeySection> {
        let secret_id = self.limits.keys.secret_id;
        let mut limits = Vec::new();
        for sale in self.sales.freeze() {
            limits.extend(sale.key_limits().iter().map(|it| KeyLimitItem::new(sale.name, *it, 0)));
        }
        let is_used = secret_id != 0 || !limits.is_empty();
        is_used.then_some(KeySection { index: self.log.index(), secret_id, limits })
    }
}

impl Sales {
    /// The limits for keys of the sale with this name. `None` if there is no such sale.
    pub(crate) fn key_limits_of(&self, name: SaleName) -> Option<&[KeyLimit]> {
        self.by_name(name).map(|sale| sale.key_limits())
    }

    #[inline]
    pub(crate) fn key_limits(&self, sale: u64) -> &[KeyLimit] {
        self.get(sale).map_or(&[], |sale| sale.key_limits())
    }
}
