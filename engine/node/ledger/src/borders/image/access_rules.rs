//! Loads and checks who may buy: the sales, tiers, bans and limits for keys of an image.

use std::collections::BTreeMap;

use rkyv::with::Map;
use rkyv::{Archive, Serialize, deserialize, rancor};
use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::limits::{KEY_LIMITS_MAX, SALE_PRODUCTS_MAX};

use super::ImageHeader;
use crate::borders::Ledger;
use crate::state::catalogue::{LedgerSale, NO_SALE};
use crate::state::limits::BanRow;
use crate::vocabulary::command::{WireBytes, read_item};
use crate::vocabulary::image_parts::ImageError::{self, Damaged};
use crate::vocabulary::image_parts::{ArchivedRowSection, check_section_position, damaged_if};

/// The id of the secret, and the limits of all sales.
#[derive(Archive, Serialize)]
pub(crate) struct KeySection {
    index: u64,
    secret_id: u32,
    #[rkyv(with = Map<WireBytes<248>>)]
    limits: Vec<KeyLimitItem>,
}

impl Ledger {
    pub(crate) fn load_sales(
        &mut self,
        section: &ArchivedRowSection<'_, LedgerSale>,
    ) -> Result<(), ImageError> {
        section.check_position(self.log.index(), self.sales.len() as u32)?;
        let mut sales = section.rows.iter().map(deserialize::<LedgerSale, rancor::Failure>);
        let are_valid =
            sales.all(|sale| sale.is_ok_and(|sale| self.sales.load(sale, self.log.now_ms())));
        damaged_if(!are_valid, "a sale is invalid")
    }

    pub(crate) fn load_bans(
        &mut self,
        section: &ArchivedRowSection<'_, BanRow>,
        appendix: &[u8],
    ) -> Result<(), ImageError> {
        section.check_position(self.log.index(), self.limits.bans().rows().len())?;
        if !self.limits.load_ban_texts(section.rows.len(), appendix) {
            return Err(Damaged("the texts of bans are invalid"));
        }
        let at = self.position();
        let mut bans = section.rows.iter().map(deserialize::<BanRow, rancor::Failure>);
        let are_valid = bans.all(|ban| ban.is_ok_and(|ban| self.limits.load_ban(ban, at)));
        damaged_if(!are_valid, "a ban is invalid")
    }

    /// Checks the tiers of a loaded product, and adds the product to its sale.
    pub(crate) fn load_product_rules(&mut self, slot: u32) -> Result<(), ImageError> {
        let product = self.stock.get(slot);
        if !product.has_valid_tiers(self.log.now_ms()) {
            return Err(Damaged("the tiers of a product are invalid"));
        }
        if product.sale() == NO_SALE {
            return Ok(());
        }
        if self.sales.get(product.sale()).is_none() {
            return Err(Damaged("a product belongs to a sale that does not exist"));
        }
        self.sales.add_member(product.sale(), product.id, slot);
        if self.sales.products(product.sale()).len() > SALE_PRODUCTS_MAX {
            return Err(Damaged("a sale has too many products"));
        }
        Ok(())
    }

    /// Makes the last checks of sales, bans and tiers, after all sections are loaded.
    pub(super) fn finish_access_rules(&mut self, header: &ImageHeader) -> Result<(), ImageError> {
        if (self.sales.len() as u32, self.limits.bans().rows().len())
            != (header.sales_len, header.bans_len)
        {
            return Err(Damaged("sales or bans are missing"));
        }
        if [self.rooms.len(), self.sales.lines_len()] != [header.lines_len; 2] {
            return Err(Damaged("lines are missing"));
        }
        if header.bans_len > self.log.settings().records_max
            || !header.ban_sweep.is_valid(header.records_len)
        {
            return Err(Damaged("the bans contradict its header"));
        }
        self.limits.continue_ban_sweep(header.ban_sweep);
        self.check_set_aside_holds()
    }

    /// Checks that the counter `taken` of each tier includes all set-aside units of its holds.
    /// Otherwise it would underflow when these holds end.
    fn check_set_aside_holds(&self) -> Result<(), ImageError> {
        let mut held: BTreeMap<(u32, u8), u64> = BTreeMap::new();
        for hold in self.orders.rows().iter().filter(|row| row.set_aside_units() > 0) {
            *held.entry((hold.product, hold.tier())).or_default() +=
                u64::from(hold.set_aside_units());
        }
        let is_covered = |((product, tier), units): ((u32, u8), u64)| {
            let tiers = self.stock.get(product).tiers.views();
            tiers.iter().any(|view| view.tier == tier && view.taken >= units)
        };
        let are_valid = held.into_iter().all(is_covered);
        damaged_if(!are_valid, "the counters of a tier do not match its holds")
    }

    /// Call it after the sales are loaded.
    pub(crate) fn load_key_section(
        &mut self,
        section: &ArchivedKeySection,
    ) -> Result<(), ImageError> {
        const INVALID: ImageError = Damaged("a limit for keys is invalid");
        check_section_position(self.log.index(), 0, section.index.to_native(), 0)?;
        self.limits.set_secret_id(section.secret_id.to_native());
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

    /// `None` if the shop uses no keys.
    pub(crate) fn key_section(&self) -> Option<KeySection> {
        let secret_id = self.limits.secret_id();
        let mut limits = Vec::new();
        for sale in self.sales.freeze() {
            limits.extend(sale.key_limits().iter().map(|it| KeyLimitItem::new(sale.name, *it, 0)));
        }
        let is_used = secret_id != 0 || !limits.is_empty();
        is_used.then_some(KeySection { index: self.log.index(), secret_id, limits })
    }

    pub(crate) fn load_recall(
        &mut self,
        section: &ArchivedRowSection<'_, u32>,
    ) -> Result<(), ImageError> {
        check_section_position(self.log.index(), 0, section.index.into(), section.first.into())?;
        let unrecalled = section.rows.first().map_or(0, |rows| rows.to_native());
        if section.rows.len() != 1 || !(1..=self.orders.rows().len()).contains(&unrecalled) {
            return Err(Damaged("the position of its count of buyers is invalid"));
        }
        self.limits.set_unrecalled(unrecalled);
        Ok(())
    }
}
