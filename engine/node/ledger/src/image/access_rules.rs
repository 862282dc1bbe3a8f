//! Loads and checks the sales, tiers and bans of an image.
//!
//! Deliberately not here: the other parts of the state (`image::loader`).

use std::collections::BTreeMap;

use rkyv::{deserialize, rancor};
use sluice_protocol::limits::SALE_PRODUCTS_MAX;

use crate::catalogue::sales::{LedgerSale, NO_SALE};
use crate::image::ImageHeader;
use crate::limits::bans::BanRow;
use crate::tables::image_parts::{ArchivedRowSection, ImageError, damaged_if};

use ImageError::Damaged;

use crate::Ledger;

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
        if !product.tiers.is_valid(product, self.log.now_ms()) {
            return Err(Damaged("the tiers of a product are invalid"));
        }
        if product.sale == NO_SALE {
            return Ok(());
        }
        if self.sales.get(product.sale).is_none() {
            return Err(Damaged("a product belongs to a sale that does not exist"));
        }
        self.sales.add_member(product.sale, product.id, slot);
        if self.sales.products(product.sale).len() > SALE_PRODUCTS_MAX {
            return Err(Damaged("a sale has too many products"));
        }
        Ok(())
    }

    /// Makes the last checks of sales, bans and tiers, after all sections are loaded.
    pub(crate) fn finish_access_rules(&mut self, header: &ImageHeader) -> Result<(), ImageError> {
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
}
