//! Compares the sale in Redis with the ledger. It only reads.

use std::collections::HashSet;

use futures_util::future::try_join_all;
use sluice_client::{
    Client, Error, FrameKind, Product, ProductId, ProductKey, ReservationKey, ReservationState,
    UserId,
};
use sluice_protocol::limits::ITEMS_MAX;
use sluice_protocol::stock::BuyerItem;

use super::super::changes::ProductChange;
use super::super::rules::{KnownProduct, TargetRules, check_room};
use super::super::target::ImportTarget;
use super::layout::RedisLayoutArgs;
use super::source::{KeyRemarks, SourceBuyers, SourceSale};
use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, Exit};

pub(super) struct MovePlan<'a> {
    pub(super) steps: Vec<MoveStep>,
    pub(super) rules: TargetRules<'a>,
    pub(super) notes: KeyRemarks,
    id: Option<&'a str>,
}

/// What the import does with one product.
pub(super) struct MoveStep {
    pub(super) product: ProductKey,
    pub(super) units: u32,
    pub(super) buyers: SourceBuyers,
    pub(super) known: Option<Product>,
    /// Whether an earlier attempt has added its stock. Then it stays as it is.
    pub(super) is_done: bool,
}

pub(super) async fn check<'a>(
    client: &Client,
    source: SourceSale,
    layout: &RedisLayoutArgs,
    target: ImportTarget<'a>,
    id: Option<&'a str>,
) -> Result<MovePlan<'a>, CommandError> {
    let rules = TargetRules::read(client, target).await?;
    let mut plan = MovePlan { steps: Vec::new(), rules, notes: source.notes, id };
    for chunk in source.stock.chunks(ITEMS_MAX) {
        let keys = Vec::from_iter(chunk.iter().map(|(product, _)| product.clone()));
        let pairs = chunk.iter().zip(client.find_products(&keys).await?);
        let steps =
            try_join_all(pairs.map(|(stock, known)| plan.step(client, stock, known))).await?;
        plan.steps.extend(steps);
    }
    let is_shared = layout.shares_buyers() && (plan.steps.len() > 1 || !layout.product.is_empty());
    let mut faults = KeyRemarks::default();
    let mut seen = HashSet::new();
    if let Some((name, sale)) = target.sale.zip(plan.rules.sale.as_ref()) {
        if !sale.settings.schedule().is_open(sale.at.time_ms) {
            plan.notes.push(name, "is not open: use `sluice sale open`");
        }
        let joins = |step: &&MoveStep| plan.rules.joins_sale(step.known.map(|it| it.id));
        let joining = plan.steps.iter().filter(joins).count();
        let is_started = plan.steps.iter().any(|step| step.is_done);
        let products = sale.products as usize + joining;
        // A second part would either lose its new buyers, or count the earlier ones again.
        if is_shared && (products > plan.steps.len() || is_started && joining > 0) {
            faults.push(name, "has one --buyers-key, so all its products must move in one import");
        }
        plan.rules.check_sale_size(joining)?;
    }
    plan.assign_buyers(source.buyers, is_shared)?;
    for step in plan.steps.iter().filter(|step| !step.is_done) {
        let mut causes = vec![plan.limit_fault(step, layout)];
        if let Some(known) = &step.known {
            if let Err(cause) = plan.rules.check_product(&(*known).into()) {
                faults.push(step.product.to_string(), &cause);
            }
            let is_alias = step.product.text().is_none() && known.name.is_some();
            causes.extend([
                plan.product_fault(known),
                (is_alias || !seen.insert(known.id)).then_some("is the number of another product"),
            ]);
            let terms = target.terms.terms(&known.terms);
            if !terms.schedule().is_open(known.at.time_ms) {
                plan.notes.push(step.product.to_string(), "is not open: see --opens and --closes");
            }
        }
        causes.into_iter().flatten().for_each(|it| faults.push(step.product.to_string(), it));
    }
    if layout.buyers_key.is_some() {
        plan.check_drops(client, &mut faults).await?;
    }
    faults.refuse_if_any()?;
    plan.check_room(client).await?;
    Ok(plan)
}

impl MovePlan<'_> {
    pub(super) fn change<'a>(&'a self, step: &'a MoveStep) -> ProductChange<'a> {
        let known = step.known.map(KnownProduct::from);
        let effect = KnownProduct::effect(known, (!step.is_done).then_some(step.units));
        let rules = (!step.is_done).then_some(&self.rules);
        ProductChange { key: &step.product, known, effect: Some(effect), rules }
    }

    /// A drop counts only its own orders, so each imported buyer could buy there again.
    async fn check_drops(&self, client: &Client, faults: &mut KeyRemarks) -> Result<(), Error> {
        let steps = self.steps.iter().filter(|step| !step.is_done && step.known.is_some());
        let products = Vec::from_iter(steps.map(|step| step.product.clone()));
        let found = match client.availability(&products).await {
            // Such a server has no drops.
            Err(Error::NeedsUpgrade) => return Ok(()),
            found => found?,
        };
        for (product, availability) in products.iter().zip(found) {
            if availability.is_some_and(|it| it.is_drop) {
                faults.push(
                    product.to_string(),
                    "is in a drop, whose limits count no imported buyers: remove it from the \
                    drop, or use --no-buyers",
                );
            }
        }
        Ok(())
    }

    /// Each buyer and each restock needs a record. Buyers that have one already count again.
    async fn check_room(&self, client: &Client) -> Result<(), CommandError> {
        let open = || self.steps.iter().filter(|step| !step.is_done);
        let buyers: usize = open().map(|step| step.buyers.units.len()).sum();
        let restocks = open().filter(|step| step.units > 0).count();
        let new_products = open().filter(|step| step.known.is_none()).count();
        check_room(client, new_products, buyers + restocks).await?;
        if open().next().is_none() {
            return Ok(());
        }
        // No product has the number 0. A leader stops this request earlier than others if its
        // memory is short.
        let probe = [BuyerItem::new(ProductId(0), UserId(0), 0, 0)];
        let result = client.import_buyers(&probe).await.remove(0);
        result.map(drop).map_err(|error| CommandError::from(error).naming_limit(FrameKind::Restock))
    }

    pub(super) fn restock_id(&self, product: ProductId) -> ReservationKey {
        format!("redis/{}/{product}", self.id.unwrap_or("import")).into()
    }

    async fn step(
        &self,
        client: &Client,
        (product, units): &(ProductKey, u32),
        known: Option<Product>,
    ) -> Result<MoveStep, CommandError> {
        let number = match known {
            Some(known) => Some(known.id),
            None if product.text().is_none() => Some(product.id()),
            None => None,
        };
        let earlier = match number {
            Some(number) => match client.reservation(self.restock_id(number).id()).await {
                // The ledger forgets only the restocks of retired products.
                Err(Error::MaybeForgotten { .. }) => None,
                result => result?,
            },
            None => None,
        };
        match earlier {
            Some(restock)
                if restock.state != ReservationState::Applied
                    || Some(restock.product) != number =>
            {
                Err(usage_error(format!(
                    "the id for the stock of {product:?} is used up: import it with --product and a \
                new --id"
                )))
            }
            Some(restock) if restock.quantity != *units => {
                let message = format!(
                    "{product:?} was imported with {} units, and Redis has {units} now. Nothing \
                    was done. If your script still sells, stop it, and write off the difference. \
                    If you have moved back to Redis, use a new --id",
                    restock.quantity
                );
                Err(CommandError::new(Exit::Refused, "already_imported", message))
            }
            _ => {
                let is_done = earlier.is_some();
                Ok(MoveStep {
                    product: product.clone(),
                    units: *units,
                    buyers: SourceBuyers::default(),
                    known,
                    is_done,
                })
            }
        }
    }

    fn assign_buyers(
        &mut self,
        buyers: Vec<SourceBuyers>,
        is_shared: bool,
    ) -> Result<(), CommandError> {
        let mut first = 0;
        // One key for the whole sale does not say who has bought which product. So one product gets
        // all its buyers. It has stock, so that a repeat leaves it as it is.
        if is_shared && !self.steps.is_empty() {
            first = self.steps.iter().position(|step| step.units > 0).unwrap_or(0);
            let own_limit = self.product_limit(&self.steps[first]);
            let sale_limit = self.rules.sale_limit();
            if sale_limit == 0 || (1..sale_limit).contains(&own_limit) {
                return Err(usage_error(
                    "one --buyers-key for several products needs a --sale with a limit \
                    (`sluice sale limit`), and no lower limit for each product",
                ));
            }
        }
        self.steps[first..].iter_mut().zip(buyers).for_each(|(step, own)| step.buyers = own);
        Ok(())
    }

    fn product_limit(&self, step: &MoveStep) -> u32 {
        let present = step.known.map_or(0, |known| known.terms.per_user_limit);
        self.rules.target.terms.per_user_limit.unwrap_or(present)
    }

    fn limit_fault(&self, step: &MoveStep, layout: &RedisLayoutArgs) -> Option<&'static str> {
        let sale_limit = self.rules.sale_limit().max(step.known.map_or(0, |it| it.sale_limit));
        match [self.product_limit(step), sale_limit].into_iter().filter(|it| *it > 0).min() {
            _ if layout.buyers_key.is_none() => None,
            None => Some("has no limit: use --per-user-limit, or a --sale with a limit"),
            Some(2..) if step.buyers.is_set && layout.buyer_units.is_none() => {
                Some("has a limit above 1, and a set of buyers has no units: use --buyer-units")
            }
            Some(_) => None,
        }
    }

    fn product_fault(&self, product: &Product) -> Option<&'static str> {
        if product.retired {
            Some("is retired: choose others with --product")
        } else if product.sealed {
            Some("is sealed, so it can get no stock: choose others with --product")
        } else if product.terms.unlimited {
            Some("has unlimited stock: choose others with --product")
        } else if product.draws > 0 {
            Some("draws on other products: choose others with --product")
        } else if product.free + product.held > 0 {
            Some(
                "has unsold units in Sluice: if those in Redis are right, wait for its holds, and \
                set it to 0 with `sluice product count`",
            )
        } else if product.sold > 0 && self.id.is_none() {
            Some("has sales in Sluice: if Redis has subtracted them, use a new --id")
        } else {
            None
        }
    }
}
