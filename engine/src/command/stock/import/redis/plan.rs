//! Compares the sale in Redis with the ledger. It only reads.

use std::collections::HashSet;

use futures_util::future::try_join_all;
use sluice_client::{
    Client, Error, Product, ProductId, ProductKey, ReservationKey, ReservationState,
};
use sluice_protocol::limits::{ITEMS_MAX, SALE_PRODUCTS_MAX};

use super::super::plan::{ImportTarget, read_sales};
use super::layout::RedisLayoutArgs;
use super::source::{KeyRemarks, SourceBuyers, SourceSale};
use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, Exit};

pub(super) struct MovePlan<'a> {
    pub(super) steps: Vec<MoveStep>,
    pub(super) target: ImportTarget<'a>,
    pub(super) notes: KeyRemarks,
    id: Option<&'a str>,
    /// 0 = none.
    sale_limit: u32,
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
    let sales = read_sales(client, target.sale).await?;
    let mut plan = MovePlan { steps: Vec::new(), target, notes: source.notes, id, sale_limit: 0 };
    for chunk in source.stock.chunks(ITEMS_MAX) {
        let keys = Vec::from_iter(chunk.iter().map(|(product, _)| product.clone()));
        let pairs = chunk.iter().zip(client.find_products(&keys).await?);
        let steps =
            try_join_all(pairs.map(|(stock, known)| plan.step(client, stock, known))).await?;
        plan.steps.extend(steps);
    }
    let is_shared = layout.shares_buyers() && (plan.steps.len() > 1 || !layout.product.is_empty());
    let (mut faults, mut seen) = (KeyRemarks::default(), HashSet::new());
    if let Some(name) = target.sale
        && let Some(sale) = client.sale(name).await?
    {
        plan.sale_limit = sale.per_user_limit;
        if !is_open(sale.settings.opens_ms, sale.settings.closes_ms, sale.at.time_ms) {
            plan.notes.push(name, "is not open: use `sluice sale open`");
        }
        let joins = |step: &&MoveStep| step.known.is_none_or(|it| !sales.contains_key(&it.id));
        let joining = plan.steps.iter().filter(joins).count();
        let is_started = plan.steps.iter().any(|step| step.is_done);
        let products = sale.products as usize + joining;
        // A second part would either lose its new buyers, or count the earlier ones again.
        if is_shared && (products > plan.steps.len() || is_started && joining > 0) {
            faults.push(name, "has one --buyers-key, so all its products must move in one import");
        }
        if products > SALE_PRODUCTS_MAX {
            faults.push(name, &format!("would have more than {SALE_PRODUCTS_MAX} products"));
        }
    }
    plan.assign_buyers(source.buyers, is_shared)?;
    for step in plan.steps.iter().filter(|step| !step.is_done) {
        let mut causes = vec![plan.limit_fault(step, layout)];
        if let Some(known) = &step.known {
            let is_taken = sales.get(&known.id).is_some_and(|it| Some(&**it) != target.sale);
            let is_alias = step.product.text().is_none() && known.name.is_some();
            causes.extend([
                plan.product_fault(known),
                is_taken.then_some("is in another sale: use `sluice sale product remove`"),
                (is_alias || !seen.insert(known.id)).then_some("is the number of another product"),
            ]);
            let terms = target.terms.terms(&known.terms);
            if !is_open(terms.opens_ms, terms.closes_ms, known.at.time_ms) {
                plan.notes.push(step.product.to_string(), "is not open: see --opens and --closes");
            }
        }
        causes.into_iter().flatten().for_each(|it| faults.push(step.product.to_string(), it));
    }
    faults.refuse_if_any().map(|()| plan)
}

impl MovePlan<'_> {
    pub(super) fn restock_id(&self, product: ProductId) -> ReservationKey {
        format!("redis/{}/{product}", self.id.unwrap_or("import")).into()
    }

    async fn step(
        &self,
        client: &Client,
        (product, units): &(ProductKey, u32),
        known: Option<Product>,
    ) -> Result<MoveStep, CommandError> {
        let earlier = match &known {
            Some(known) => match client.reservation(self.restock_id(known.id).id()).await {
                // The ledger forgets only the restocks of retired products.
                Err(Error::MaybeForgotten { .. }) => None,
                result => result?,
            },
            None => None,
        };
        match earlier {
            Some(restock) if restock.state != ReservationState::Applied => {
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
                let (buyers, is_done) = (SourceBuyers::default(), earlier.is_some());
                Ok(MoveStep { product: product.clone(), units: *units, buyers, known, is_done })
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
            if self.sale_limit == 0 || (1..self.sale_limit).contains(&own_limit) {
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
        self.target.terms.per_user_limit.unwrap_or(present)
    }

    fn limit_fault(&self, step: &MoveStep, layout: &RedisLayoutArgs) -> Option<&'static str> {
        match [self.product_limit(step), self.sale_limit].into_iter().filter(|it| *it > 0).min() {
            _ if layout.buyers_key.is_none() => None,
            None => Some("has no limit: use --per-user-limit, or a --sale with a limit"),
            Some(2..) if step.buyers.is_set && layout.buyer_units.is_none() => {
                Some("has a limit above 1, and a set of buyers has no units: use --buyer-units")
            }
            Some(_) => None,
        }
    }

    fn product_fault(&self, product: &Product) -> Option<&'static str> {
        if product.sealed || product.terms.unlimited || product.draws > 0 {
            Some("is sealed, retired, unlimited or draws on others: choose others with --product")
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

fn is_open(opens_ms: u64, closes_ms: u64, now_ms: u64) -> bool {
    opens_ms <= now_ms && !(1..=now_ms).contains(&closes_ms)
}
