//! Compares a file with the cluster. It only reads.
//!
//! A plan has the catalogue before and after the file. Everything else follows from these two:
//!
//! - `obstacles`: the changes that the ledger would refuse
//! - `warnings`: where the rules of this form do harm
//! - `words`: the changes in a shop's words

mod obstacles;
mod warnings;
mod words;

use std::collections::HashSet;
use std::time::Duration;

use sluice_client::outcome::Outcome;
use sluice_client::{Client, KeyLimit, ProductKey, SaleSettings};

use crate::catalogue::read_status;
use crate::error::DropError;
use crate::groups::{GroupChanges, plan_groups};
use crate::problems::SaleReadiness;
use crate::remarks::{NOT_IN_FILE, PlanOptions, PlanRemark, PlanSubject};
use crate::rules::KeyRule;
use crate::sale::catalogue::{ListedLine, ListedProduct, ListedSale, SaleCatalogue};
use crate::sale::wanted::{SaleProduct, WantedSale};
use crate::values::ShopZone;

/// What a file would change.
#[derive(Debug)]
pub struct SalePlan {
    /// The changes. A cluster that matches the file has none.
    pub changes: Vec<PlanRemark>,
    /// What stays different from the file on purpose.
    pub notes: Vec<PlanRemark>,
    /// What the file's author may not expect.
    pub warnings: Vec<PlanRemark>,
    /// With any of these, the plan cannot be applied.
    pub obstacles: Vec<PlanRemark>,
    pub(crate) before: SaleCatalogue,
    pub(crate) after: SaleCatalogue,
    /// The products of the file.
    named: HashSet<ProductKey>,
    zone: ShopZone,
    options: PlanOptions,
}

impl SalePlan {
    /// The limits for keys that must be set: first those that are removed, with 0 units.
    pub(crate) fn changed_key_limits(&self) -> Vec<KeyLimit> {
        let before = &self.before.key_limits;
        let after = &self.after.key_limits;
        let removed = before.iter().filter(|old| after.iter().all(|new| new.kind != old.kind));
        let removed = removed.map(|old| KeyLimit::new(old.kind, 0));
        removed.chain(after.iter().copied().filter(|new| !before.contains(new))).collect()
    }

    /// Reads the cluster, and makes the plan.
    ///
    /// # Errors
    /// The cluster does not answer, or the account may not make changes.
    pub async fn read(
        client: &Client,
        wanted: &WantedSale,
        options: &PlanOptions,
    ) -> Result<Self, DropError> {
        // This changes nothing. It needs the role of the changes, and has the time of the ledger.
        let at = client.raise_limits(0, Duration::ZERO).await?.report().at;
        if read_status(client, wanted.sale).await?.is_some_and(|status| status.terms.is_some()) {
            let message = format!(
                "{0} is a drop, and this file has the older form with `sale`. Convert it with \
                 `sluice drop convert`, or get the drop's file with `sluice drop export {0}`",
                wanted.sale
            );
            return Err(DropError::File { line: None, message });
        }
        let mut wanted = wanted.clone();
        let keys = wanted.products.iter_mut().map(|product| &mut product.key).collect();
        wanted.stock_file.keep_earlier_names(client, keys).await?;
        let sale = client.sale(wanted.sale.as_str()).await?;
        let new = ListedSale {
            name: wanted.sale,
            settings: SaleSettings::default(),
            per_user_limit: 0,
            has_keys: false,
            now_ms: at.map_or(0, |at| at.time_ms),
        };
        let listed = sale.as_ref().map_or(new, ListedSale::from);
        let sources = wanted.products.iter().flat_map(|it| &it.draws).map(|(key, _)| key);
        let keys = wanted.products.iter().map(|it| &it.key).chain(sources);
        let keys: Vec<_> = keys.cloned().collect();
        let gets_draws = keys.len() > wanted.products.len();
        let before =
            SaleCatalogue::read_with(client, listed, sale.is_some(), &keys, gets_draws).await?;
        Ok(Self::new(before, &wanted, options.clone()))
    }

    /// What `sluice sale check` would say afterwards.
    pub fn readiness(&self) -> SaleReadiness {
        SaleReadiness::of(&self.after)
    }

    /// Whether the plan lets buyers in at once, who cannot buy now.
    pub fn opens_now(&self) -> bool {
        let is_selling =
            |it: &SaleCatalogue| it.exists && it.sale.has_opened() && !it.sale.has_closed();
        is_selling(&self.after) && !is_selling(&self.before)
    }

    /// Whether the plan ends the sale at once.
    pub fn closes_now(&self) -> bool {
        self.after.sale.has_closed() && !self.before.sale.has_closed()
    }

    /// The [revision](SaleCatalogue::revision) of the sale before the plan. `None` for a new sale.
    pub fn sale_revision(&self) -> Option<String> {
        self.before.exists.then(|| self.before.revision())
    }

    /// Like the revision of the sale, but it also covers the other products that the plan has read.
    /// Two plans for one file make the same changes if they have the same.
    pub fn revision(&self) -> String {
        self.before.revision_of(self.before.products.iter())
    }

    pub(crate) fn groups(&self) -> GroupChanges<'_> {
        GroupChanges::new(self.before.groups.as_deref(), self.after.groups.as_deref())
    }

    /// Each product before and after. A new one was a product without anything.
    pub(crate) fn products(&self) -> impl Iterator<Item = (ListedProduct, &ListedProduct)> {
        self.after.products.iter().enumerate().map(|(at, after)| {
            let before = self.before.products.get(at).cloned();
            (before.unwrap_or_else(|| ListedProduct::planned(after.key.clone())), after)
        })
    }

    /// A retired product is not in the file if a newer one has its name.
    pub(crate) fn is_in_file(&self, product: &ListedProduct) -> bool {
        let is_found = self.after.find(&product.key).is_some_and(|found| found.id == product.id);
        is_found && self.named.contains(&product.key)
    }

    fn new(before: SaleCatalogue, wanted: &WantedSale, options: PlanOptions) -> Self {
        let mut plan = Self {
            changes: Vec::new(),
            notes: wanted.stock_file.notes.clone(),
            warnings: wanted.warnings.clone(),
            obstacles: Vec::new(),
            after: before.clone(),
            before,
            named: HashSet::new(),
            zone: wanted.zone.clone(),
            options,
        };
        plan.plan_sale(wanted);
        plan_groups(plan.after.groups.get_or_insert_default(), &wanted.groups);
        for product in &wanted.products {
            let after = plan.planned_product(product);
            if !plan.named.insert(after.key.clone()) {
                let subject = PlanSubject::Product(product.key.clone());
                let text = format!("is in the file twice, also as {}", after.key);
                plan.obstacles.push(PlanRemark { subject, text });
            }
            plan.after.put(after);
        }
        plan.plan_unnamed();
        plan.keep_pause();
        plan.find_warnings(wanted);
        plan.find_obstacles();
        plan.changes = plan.describe();
        plan
    }

    fn plan_sale(&mut self, wanted: &WantedSale) {
        self.after.exists = true;
        match (wanted.line, self.before.line) {
            (Some(settings), line) => {
                self.after.line = Some(ListedLine {
                    settings,
                    absence_ms: wanted.absence_ms,
                    ..line.unwrap_or_default()
                });
            }
            (None, Some(_)) if self.options.prunes => self.after.line = None,
            (None, Some(_)) => self.note(PlanSubject::WaitingRoom, NOT_IN_FILE),
            (None, None) => {}
        }
        // The instants of a renewal depend on the day on which the file is read.
        let kept_or = |limit: &KeyLimit| {
            let mut stored = self.before.key_limits.iter();
            *stored.find(|it| KeyRule::from(*it) == limit.into()).unwrap_or(limit)
        };
        self.after.key_limits = wanted.key_limits.iter().map(kept_or).collect();
        let sale = &mut self.after.sale;
        sale.per_user_limit = wanted.limit;
        sale.settings = wanted.settings.settings(&sale.settings);
        if let Some(line) = self.after.line {
            sale.settings.requires_ticket = !line.is_off;
            if line.is_off {
                self.note(PlanSubject::WaitingRoom, "stays off, until `sluice door on`");
            }
        }
    }

    fn planned_product(&mut self, wanted: &SaleProduct) -> ListedProduct {
        let known = self.before.find(&wanted.key).cloned();
        let before = known.unwrap_or_else(|| ListedProduct::planned(wanted.key.clone()));
        let subject = || PlanSubject::Product(before.key.clone());
        let mut tiers = wanted.tiers.clone();
        for (number, terms) in before.tiers.iter().filter(|(it, _)| !wanted.tiers.contains_key(it))
        {
            if !self.options.prunes {
                self.note(subject(), format!("its tier {number} {NOT_IN_FILE}"));
                tiers.insert(*number, *terms);
            }
        }
        let stock = self.planned_stock(&before, wanted);
        let source = |key| self.before.find(key).map_or(key, |source| &source.key).clone();
        let mut draws: Vec<_> =
            wanted.draws.iter().map(|(key, each)| (source(key), *each)).collect();
        // A file has no order of its own, and the draws of a bundle with sales cannot change.
        draws.sort_by_key(|(key, _)| before.draws.iter().position(|(old, _)| old == key));
        ListedProduct {
            stock,
            terms: wanted.terms,
            late_confirms: wanted.late_confirms,
            sale: Some(self.after.sale.name),
            sale_limit: self.after.sale.per_user_limit,
            tiers,
            draws,
            ..before
        }
    }

    /// Write-offs, counts and restocks make the stock differ from the file. A repeat must not undo
    /// them, and above all must not bring units back.
    fn planned_stock(&mut self, before: &ListedProduct, wanted: &SaleProduct) -> u64 {
        if before.terms.unlimited || wanted.terms.unlimited || before.total() == wanted.stock {
            return before.stock;
        }
        let is_on_sale = before.sale.is_some() && self.before.sale.has_opened();
        let has_begun = is_on_sale || before.held + before.sold > 0 || before.has_returns;
        let is_harmless = before.id.is_none() || !has_begun && wanted.stock < before.total();
        if is_harmless || self.options.changes_stock_of(&wanted.key) {
            if !is_harmless && wanted.stock > before.total() {
                let text = "gets more units, which undoes any write-off. For a delivery, use \
                    `sluice product restock`";
                self.warnings.push(PlanSubject::Product(before.key.clone()).remark(text));
            }
            return wanted.stock + before.shortfall;
        }
        let text = format!(
            "keeps its {} units. With --change-stock, it gets the {} of the file",
            before.total(),
            wanted.stock
        );
        self.note(PlanSubject::Product(before.key.clone()), text);
        before.stock
    }

    /// The products of the sale that the file lacks. One that leaves is closed, because everybody
    /// could buy it otherwise.
    fn plan_unnamed(&mut self) {
        let sale = self.after.sale;
        let is_unnamed = |it: &&ListedProduct| !it.retired && !self.named.contains(&it.key);
        for mut product in self.before.members().filter(is_unnamed).cloned().collect::<Vec<_>>() {
            product.sale_limit = sale.per_user_limit;
            if self.options.prunes {
                product.sale = None;
                product.sale_limit = 0;
                product.terms.opens_ms = 0;
                product.terms.closes_ms = sale.now_ms.max(1);
            } else {
                self.note(PlanSubject::Product(product.key.clone()), NOT_IN_FILE);
            }
            self.after.put(product);
        }
    }

    fn note(&mut self, subject: PlanSubject, text: impl Into<String>) {
        self.notes.push(PlanRemark { subject, text: text.into() });
    }
}
