//! Makes a staged change of a drop. Every check comes before the first change, so it takes effect
//! whole or not at all.

use std::collections::BTreeMap;
use std::sync::Arc;

use sluice_protocol::DropRound;
use sluice_protocol::drops::{
    ChangeHead, CommitDropItem, DropChange, DropFault, DropNotice, DropRefusal, DropTerms,
    EditKind, NEVER, ProductChange, SUMMARY_MAX, StockChange,
};
use sluice_protocol::limits::SALE_PRODUCTS_MAX;
use sluice_protocol::sale::{SaleName, SaleSettings};
use sluice_protocol::ticket::SECRET_LEN;

use super::change_checks::check_sharing;
use crate::rules::planning::Planning;
use crate::rules::warehouse::never_opening;
use crate::state::catalogue::{LedgerSale, NO_ROUND};
use crate::state::drops::{DropOffers, LedgerDrop, leads_of};
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};
use crate::vocabulary::work_budget::LargeWork;

/// A drop recognises the repeats of this many changes.
const CHANGES_MAX: usize = 16;

impl Planning<'_, '_> {
    pub(crate) fn commit_drop(&mut self, item: &CommitDropItem) -> Decision {
        let changes = self.drop_named(item.name).map_or(&[][..], |drop| &drop.changes);
        if let Some((_, revision)) = changes.iter().find(|(change, _)| *change == item.change()) {
            return Ok(Outcome::DropRevised { revision: *revision });
        }
        let products = self.sales.product_count(item.name);
        self.entry.budget.admit(LargeWork::DropChange { products, bytes: item.size() as usize })?;
        let decision = self.make_change(item);
        if !matches!(decision, Err(Refusal::Full)) {
            self.drops.end_draft(item.change());
        }
        decision
    }

    fn make_change(&mut self, item: &CommitDropItem) -> Decision {
        let name = item.name;
        if name == SaleName::NONE && self.log.rules().enters_sheets {
            return self.set_only_titles(item);
        }
        self.check_revision(name, item.revision())?;
        let change = self.read_draft(item)?;
        if item.secret.0 == [0; SECRET_LEN] || change.summary.len() > SUMMARY_MAX {
            return Err(DropFault::Malformed.into());
        }
        if change.products.len() > SALE_PRODUCTS_MAX || change.offers.len() > 2 * SALE_PRODUCTS_MAX
        {
            return Err(DropFault::TooMany.into());
        }
        let products =
            self.warehouse().plan_products(&change.products).map_err(|(nth, fault)| {
                DropRefusal { subject: (change.offers.len() + nth + 1) as u64, ..fault.into() }
            })?;
        let offers = self.changed_offers(name, &change, &products)?;
        self.check_terms(name, &change.terms, &offers)?;
        check_sharing(&change.terms, &offers)?;
        let titles = self.changed_titles(&change.titles, &products)?;
        ensure(self.book().has_capacity_for(products.records()), Refusal::Full)?;
        if item.is_preview() {
            return Ok(Outcome::DropRevised { revision: item.revision() });
        }

        if !change.products.is_empty() {
            self.journal().announce_notice(name, &DropNotice::Beginning);
        }
        self.warehouse().change_products(&products);
        for (slot, title) in titles {
            self.drops.set_title(slot, title);
        }
        let sale = self.find_or_add_drop(name, &change.terms);
        let drop = self.drops.drop_mut(sale);
        let is_same = drop.secret.is_some() && drop.terms == change.terms && drop.offers == offers;
        let memo = change.memo.map(Arc::new).filter(|memo| *memo != drop.memo);
        let has_new_memo = memo.is_some();
        let is_edited = !is_same || !change.products.is_empty() || !change.titles.is_empty();
        let is_revised = is_edited || has_new_memo;
        let earlier = Arc::clone(&drop.offers);
        drop.revision += u64::from(is_revised);
        drop.memo = memo.unwrap_or_else(|| Arc::clone(&drop.memo));
        drop.secret.get_or_insert(item.secret);
        drop.changes.truncate(CHANGES_MAX - 1);
        drop.changes.insert(0, (item.change(), drop.revision));
        let done = Outcome::DropRevised { revision: drop.revision };
        if is_edited {
            let kind = match change.summary.is_empty() {
                true => EditKind::of_terms(&drop.terms, &change.terms),
                false => EditKind::Summary(change.summary),
            };
            self.record_edit(sale, item.author(), kind);
        }
        if !is_same {
            self.set_drop_terms(sale, change.terms, offers);
        }
        if is_revised {
            self.journal().announce_revision(sale, &earlier, has_new_memo);
        }
        Ok(done)
    }

    /// A title belongs to its product, which may be in no drop.
    fn set_only_titles(&mut self, item: &CommitDropItem) -> Decision {
        let change = self.read_draft(item)?;
        let has_others = !change.products.is_empty() || !change.offers.is_empty();
        ensure(!has_others && !change.titles.is_empty(), DropFault::Malformed)?;
        let products = self.warehouse().plan_products(&[]).expect("it changes no product");
        let titles = self.changed_titles(&change.titles, &products)?;
        for (slot, title) in titles.into_iter().filter(|_| !item.is_preview()) {
            self.drops.set_title(slot, title);
        }
        Ok(Outcome::DropRevised { revision: 0 })
    }

    /// Gives a drop terms and offers that have passed their checks.
    pub(crate) fn set_drop_terms(&mut self, sale: u64, terms: DropTerms, offers: Arc<DropOffers>) {
        self.drops.drop_mut(sale).terms = terms;
        self.offering().fit_lasting_scopes(sale);
        self.replace_offers(sale, offers);
        self.advance_drop(sale);
    }

    /// Returns the id of its sale. A new drop needs [`Self::set_drop_terms`] next.
    pub(crate) fn find_or_add_drop(&mut self, name: SaleName, terms: &DropTerms) -> u64 {
        if let Some(drop) = self.drop_named(name) {
            return drop.sale;
        }
        let sale = match self.sales.by_name(name) {
            Some(sale) => self.empty_sale(sale.id),
            None => {
                let id = self.sales.new_id();
                self.sales.put(LedgerSale::new(id, name, SaleSettings::default()));
                id
            }
        };
        // A takeover can still bring its orders.
        let after_sequence =
            if self.log.is_paused() { self.log.restore().last_known } else { self.log.sequence() };
        let drop = LedgerDrop {
            sale,
            name,
            revision: 0,
            after_sequence,
            terms: terms.clone(),
            offers: Arc::default(),
            leads_ms: BTreeMap::new(),
            memo: Arc::default(),
            history: Arc::default(),
            changes: Vec::new(),
            secret: None,
            called_off_ms: None,
            round: self.drops.find_or_add_round(sale, DropRound::new(name, 0, false)),
            trial: NO_ROUND,
            testers: Vec::new(),
            draws: Vec::new(),
            draw_count: 0,
            periods: Vec::new(),
            earlier_results: Arc::default(),
            advanced_ms: self.log.now_ms(),
            wakes_ms: NEVER,
        };
        self.drops.add(drop);
        sale
    }

    /// Takes the room and the products from a sale that becomes a drop, and returns its id. They
    /// never open by themselves, because everybody could buy them otherwise.
    fn empty_sale(&mut self, sale: u64) -> u64 {
        self.rooms.remove(sale);
        for (id, slot) in self.sales.products(sale).clone() {
            let product = self.stock.get(slot);
            if !product.is_retired() {
                let put = never_opening(id, product.terms());
                _ = self.warehouse().change_terms(slot, None, &put, None);
            }
            _ = self.remove_product(sale, id);
        }
        sale
    }

    /// The caller advances the drop afterwards.
    pub(super) fn replace_offers(&mut self, sale: u64, offers: Arc<DropOffers>) {
        let drop = self.drops.drop_mut(sale);
        drop.leads_ms = leads_of(&offers);
        let earlier = std::mem::replace(&mut drop.offers, offers);
        let offers = Arc::clone(&drop.offers);
        for slot in earlier.keys().filter(|slot| !offers.contains_key(slot)) {
            self.drops.withdraw_offer(sale, *slot);
            self.sales.withdraw_offer(sale, self.stock.get(*slot));
            self.holds().attach_offer(*slot);
        }
        for slot in offers.keys().filter(|slot| !earlier.contains_key(slot)) {
            self.offering().index_offer(sale, *slot);
        }
    }

    /// The change that a commit names, with the settings that its sender does not know.
    pub(super) fn read_draft(&self, item: &CommitDropItem) -> Result<DropChange, DropFault> {
        let draft = self.drops.draft(item.change());
        let whole = draft.filter(|bytes| bytes.len() == item.size() as usize);
        let bytes = whole.ok_or(DropFault::Incomplete)?;
        let format = self.log.rules().settings_format();
        let (head, mut change) =
            ChangeHead::unpack_change(bytes, format).ok_or(DropFault::Malformed)?;
        let is_delivery =
            |it: &ProductChange| matches!(it.stock, Some(StockChange::Delivery { .. }));
        if !self.log.rules().deliveries && change.products.iter().any(is_delivery) {
            return Err(DropFault::Malformed);
        }
        if let Some(drop) = self.drop_named(item.name) {
            head.keep_later_settings(&mut change, &drop.terms, |key| {
                drop.offers.get(&self.stock.slot_of(key)?)
            });
        }
        Ok(change)
    }
}
