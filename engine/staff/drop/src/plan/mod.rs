//! Turns a file into one change of a drop, and makes it.
//!
//! - `merge`: decides one setting from the file, the memo and the ledger, and says so
//! - `terms`, `slots`, `list`, `products`: do this for each setting
//! - `stock`, `deliveries`: units, which belong to the product and so need more care
//! - `guards`: keeps limits and lists in force; `options`: what only a request allows
//! - `effects`: what the whole plan does to the shop
//! - `ended`: what has ended stays as it was

mod deliveries;
mod effects;
mod ended;
mod guards;
mod list;
mod merge;
mod options;
mod products;
mod slots;
mod stock;
mod terms;

use std::collections::HashMap;
use std::time::Duration;

use ring::digest::{SHA256, digest};
use sluice_client::drop_calls::DropCalls;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, Error, ProductKey};
use sluice_protocol::drops::{DropChange, DropFault, DropRefusal};

pub use self::effects::PlanEffect;
pub use self::options::PlanOptions;
use crate::catalogue::DropCatalogue;
use crate::doubts::{CountClaim, Doubt, StockReview};
use crate::error::DropError;
use crate::groups::{GroupChanges, plan_groups};
use crate::history::summarise;
use crate::memo::FileMemo;
use crate::problems::SaleReadiness;
use crate::refusal::explain_refusal;
use crate::remarks::{PlanRemark, PlanSubject};
use crate::values::ShopZone;
use crate::wanted::{WantedDelivery, WantedDrop};

/// The problems with which a drop harms the everyday business of its shop, or is harmed by it.
const HARMS: [&str; 5] = [
    "shelf_off_sale",
    "quota_not_kept",
    "capacity_as_quota",
    "takes_from_other_drop",
    "stops_other_bundle",
];

/// What a file would change.
#[derive(Debug)]
pub struct DropPlan {
    /// What it does to the stock and to the sales. A person reads this first.
    pub effects: Vec<PlanEffect>,
    /// The changes.
    pub changes: Vec<PlanRemark>,
    /// What others have made different from the file, and what stays so.
    pub differences: Vec<PlanRemark>,
    /// What else is worth knowing.
    pub notes: Vec<PlanRemark>,
    /// Effects to which a person should agree first.
    pub warnings: Vec<PlanRemark>,
    /// With any of these, the plan cannot be applied.
    pub obstacles: Vec<PlanRemark>,
    /// The doubts that are still open. Remove those that a person has answered.
    pub doubts: Vec<Doubt>,
    review: StockReview,
    /// What staff have said about the counts that they have uploaded or typed.
    claims: HashMap<ProductKey, CountClaim>,
    /// The products that stop selling outside drops.
    closed: Vec<ProductKey>,
    before: DropCatalogue,
    after: DropCatalogue,
    change: DropChange,
    /// Those that each product has not got yet, in the order that the ledger wants.
    deliveries: HashMap<ProductKey, Vec<WantedDelivery>>,
    zone: ShopZone,
    options: PlanOptions,
}

impl DropPlan {
    /// Reads the cluster, makes the plan, and lets the ledger check it.
    ///
    /// # Errors
    /// The cluster does not answer, or the account may not make changes.
    pub async fn read(
        client: &Client,
        wanted: &WantedDrop,
        options: &PlanOptions,
    ) -> Result<Self, DropError> {
        let mut wanted = wanted.clone();
        // This changes nothing. It needs the role of the changes, and has the time of the ledger.
        let at = client.raise_limits(0, Duration::ZERO).await?.report().at;
        wanted.keep_earlier_names(client).await?;
        let parts = wanted.products.iter().flat_map(|it| &it.contains).map(|(key, _)| key);
        let keys: Vec<_> = wanted.products.iter().map(|it| &it.key).chain(parts).cloned().collect();
        let mut before = DropCatalogue::read_with(client, wanted.name, Some(&keys)).await?;
        before.now_ms = at.ok_or(Error::Unanswered)?.time_ms;
        let said = FileMemo::from_bytes(&std::mem::take(&mut before.memo));
        let mut plan = Self {
            effects: Vec::new(),
            doubts: Vec::new(),
            review: StockReview::default(),
            claims: HashMap::new(),
            closed: Vec::new(),
            changes: Vec::new(),
            differences: Vec::new(),
            notes: [&wanted.notes[..], &wanted.stock_file.notes].concat(),
            warnings: Vec::new(),
            obstacles: Vec::new(),
            change: before.terms.clone().into(),
            after: before.clone(),
            before,
            deliveries: HashMap::new(),
            zone: wanted.zone.clone(),
            options: options.clone(),
        };
        if plan.is_removed(client, &wanted).await? {
            plan.leave_removed();
            return Ok(plan);
        }
        plan.use_stored_keys(&mut wanted);
        plan.preview_deliveries(client).await?;
        plan.keep_stored_key_rules(&mut wanted);
        plan.review_spellings(client, &wanted).await?;
        let counts = plan.preview_counts(client, &wanted, &said).await?;
        let products = plan.plan_products(&wanted, &said, &counts);
        let rules = plan.plan_terms(&wanted, said.rules.as_ref());
        plan.plan_early_sales(wanted.on_sale_before);
        let memo = FileMemo { rules: Some(rules), products };
        if plan.stays_ended() {
            plan.leave_ended(said);
            wanted.groups.clear();
        } else if memo != said && !options.is_by_staff {
            plan.change.memo = Some(memo.into_bytes());
        }
        plan.finish(&wanted);
        plan.change.summary = summarise(&plan.changes);
        plan.preview(client).await?;
        Ok(plan)
    }

    /// Makes the whole change, or nothing of it. `progress` gets the name of each stage. Call it
    /// also without `changes`, so that the drop remembers its file.
    ///
    /// # Errors
    /// The cluster has refused, and the drop is unchanged. Or it has not answered.
    ///
    /// # Panics
    /// If the plan has obstacles or doubts.
    pub async fn apply(
        &self,
        client: &Client,
        mut progress: impl FnMut(&str),
    ) -> Result<(), DropError> {
        assert!(self.obstacles.is_empty(), "a plan with obstacles is refused before any change");
        assert!(self.doubts.is_empty(), "each doubt is answered before any change");
        self.groups().apply(client).await?;
        if !self.changes_drop() {
            return Ok(());
        }
        progress("sending the change, which takes effect when all of it has arrived");
        let calls = DropCalls { client, name: self.before.name };
        let Err(refusal) =
            calls.change_as(&self.options.author, self.drop_revision(), &self.change).await?
        else {
            return self.close_products(client).await;
        };
        Err(DropError::Refused(match self.explain(client, refusal).await {
            PlanRemark { subject: PlanSubject::Product(key), text } => format!("{key}: {text}"),
            remark => remark.text,
        }))
    }

    /// The units that it writes off, if they are so many that they are a doubt.
    pub fn large_loss(&self) -> Option<u64> {
        self.review.loss.is_large().then_some(self.review.loss.units)
    }

    /// What `sluice drop check` would say afterwards.
    pub fn readiness(&self) -> SaleReadiness {
        self.after.readiness()
    }

    /// Whether the plan lets buyers in at once, who cannot buy now.
    pub fn opens_now(&self) -> bool {
        let is_public =
            |it: &DropCatalogue| it.round().is_some_and(|round| round.opens_ms <= it.now_ms);
        let begins = self.after.is_running() && !self.before.is_running();
        !self.after.is_paused() && (begins || (is_public(&self.after) && !is_public(&self.before)))
    }

    /// Whether the plan ends the drop at once.
    pub fn closes_now(&self) -> bool {
        self.after.round().is_none() && self.before.round().is_some()
    }

    /// Whether a sale that is no drop has the name. Without buyers, it becomes the drop.
    pub fn replaces_sale(&self) -> bool {
        self.before.status.as_ref().is_some_and(|status| status.terms.is_none())
    }

    /// The revision of the drop before the plan. 0 for a new drop.
    pub fn drop_revision(&self) -> u64 {
        self.before.revision()
    }

    /// It also covers the stock that the plan changes. Two plans for one file make the same changes
    /// if they have the same.
    pub fn revision(&self) -> String {
        let changed = self.change.products.iter().map(|it| self.before.find(&it.product));
        let shown: Vec<_> =
            changed.map(|it| it.map(|it| (&it.key, it.stock, &it.contains))).collect();
        let hash = digest(&SHA256, format!("{} {shown:?}", self.drop_revision()).as_bytes());
        hash.as_ref()[..16].iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Whether it creates or changes a consumer group, which needs the role `operate`.
    pub fn changes_groups(&self) -> bool {
        !self.groups().changes().is_empty()
    }

    fn groups(&self) -> GroupChanges<'_> {
        GroupChanges::new(self.before.groups.as_deref(), self.after.groups.as_deref())
    }

    fn changes_drop(&self) -> bool {
        let remembers = self.change.memo.is_some() && !self.before.is_called_off();
        remembers || self.changes.iter().any(|it| !matches!(it.subject, PlanSubject::Group(_)))
    }

    fn finish(&mut self, wanted: &WantedDrop) {
        let drop = PlanSubject::Drop;
        if let Some(status) = &mut self.after.status
            && status.lacks_secret
            && status.called_off_ms.is_none()
        {
            status.lacks_secret = false;
            self.changes.push(drop.remark("gets a new secret for its draws"));
        }
        if self.replaces_sale() {
            let text = "replaces the stored sale of this name, with all its settings. The \
                products of that sale are then sold only in drops";
            self.warnings.push(drop.remark(text));
        }
        if self.before.is_paused() {
            self.notes.push(drop.remark("is paused, and stays so until you resume it"));
        }
        self.describe_effects();
        self.describe_sharing();
        self.plan_memory();
        plan_groups(self.after.groups.get_or_insert_default(), &wanted.groups);
        self.changes.extend(self.groups().changes());
        self.obstacles.extend(self.groups().obstacles());
        self.review_offers();
        // A sheet that is applied already is not asked about each night.
        if !self.change.products.is_empty() || !self.change.offers.is_empty() {
            self.review.add_reviewed_sheet(&wanted.stock_file.review);
        }
        self.doubts = self.review.doubts(self.options.answers);
        for remarks in [&mut self.changes, &mut self.differences, &mut self.obstacles] {
            let first = [&drop, &PlanSubject::WaitingRoom, &PlanSubject::WaitingList];
            remarks.sort_by_key(|it| first.map(|subject| it.subject != *subject));
        }
    }

    fn describe_sharing(&mut self) {
        let terms = &self.after.terms;
        if terms.added.has_usual_orders && self.after.round().is_some() {
            let text = "gives its deal only to items that ask for it. All others are usual orders";
            self.notes.push(PlanSubject::Drop.remark(text));
            let text = "is only for the deal: usual orders need no turn in it";
            self.notes.extend(terms.room.map(|_| PlanSubject::WaitingRoom.remark(text)));
        }
        // The review in the console always shows the problems, and asks.
        if self.options.is_by_staff || self.changes.is_empty() {
            return;
        }
        let known = self.before.readiness().problems;
        for harm in self.readiness().problems.into_iter().filter(|it| HARMS.contains(&it.code)) {
            if !known.iter().any(|it| it.code == harm.code && it.products == harm.products) {
                let subjects = harm.products.into_iter().map(|(key, _)| PlanSubject::Product(key));
                self.warnings.extend(subjects.map(|it| it.remark(harm.message)));
            }
        }
    }

    fn plan_memory(&mut self) {
        let Some(room) = self.before.ledger_room_bytes else { return };
        let growth = self.after.memory_bytes().saturating_sub(self.before.memory_bytes());
        self.after.ledger_room_bytes = Some(room.saturating_sub(growth));
        if growth > 0 && self.after.is_memory_low() {
            let remarks = if growth >= room { &mut self.obstacles } else { &mut self.warnings };
            remarks.push(PlanSubject::Drop.remark(format!(
                "needs about {} MiB of memory, and the ledger has {} MiB left. A full ledger stops \
                the holds of all drops. Raise the limit of each node's cgroup or \
                `limits.memory_max` first",
                growth.div_ceil(1 << 20),
                room >> 20
            )));
        }
    }

    async fn preview(&mut self, client: &Client) -> Result<(), DropError> {
        let calls = DropCalls { client, name: self.before.name };
        if self.obstacles.is_empty()
            && self.changes_drop()
            && let Some(refusal) = calls.preview(self.drop_revision(), &self.change).await?
        {
            let obstacle = self.explain(client, refusal).await;
            if matches!(refusal.fault, DropFault::Outdated | DropFault::StockChanged) {
                return Err(DropError::Refused(obstacle.text));
            }
            self.obstacles.push(obstacle);
        }
        Ok(())
    }

    async fn explain(&self, client: &Client, refusal: DropRefusal) -> PlanRemark {
        let text = explain_refusal(client, refusal, &self.zone).await;
        let offered = self.change.offers.iter().map(|(key, _)| key);
        let mut keys = offered.chain(self.change.products.iter().map(|it| &it.product));
        let position =
            refusal.subject.checked_sub(1).filter(|_| refusal.fault != DropFault::Overlap);
        let product = position.and_then(|position| keys.nth(position as usize));
        product.cloned().map_or(PlanSubject::Drop, PlanSubject::Product).remark(text)
    }
}
