//! Compares the sale in Redis with the ledger. It only reads.

use std::collections::HashSet;

use futures_util::future::try_join_all;
use sluice_client::{
    Client, Error, Operation, Product, ProductAvailability, ProductId, ProductKey, ReservationKey,
    ReservationState, UserId,
};
use sluice_protocol::limits::ITEMS_MAX;
use sluice_protocol::stock::BuyerItem;

use super::super::changes::ProductChange;
use super::super::rules::{ImportTerms, KnownProduct, check_room};
use super::layout::RedisLayoutArgs;
use super::source::{KeyRemarks, SourceBuyers, SourceSale};
use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, Exit};

pub(super) struct MovePlan<'a> {
    pub(super) steps: Vec<MoveStep>,
    pub(super) terms: ImportTerms,
    pub(super) notes: KeyRemarks,
    id: Option<&'a str>,
}

/// What the import does with one product.
pub(super) struct MoveStep {
    pub(super) product: ProductKey,
    pub(super) units: u32,
    pub(super) buyers: SourceBuyers,
    pub(super) known: Option<Product>,
    /// What a new order of a known product meets.
    offer: Option<ProductAvailability>,
    /// Whether an earlier attempt has added its stock. Then it stays as it is.
    pub(super) is_done: bool,
}

pub(super) async fn check<'a>(
    client: &Client,
    source: SourceSale,
    layout: &RedisLayoutArgs,
    terms: ImportTerms,
    id: Option<&'a str>,
) -> Result<MovePlan<'a>, CommandError> {
    let mut plan = MovePlan { steps: Vec::new(), terms, notes: source.notes, id };
    for chunk in source.stock.chunks(ITEMS_MAX) {
        let keys = Vec::from_iter(chunk.iter().map(|(product, _)| product.clone()));
        let offers = client.availability(&keys).await?;
        let found = chunk.iter().zip(client.find_products(&keys).await?).zip(offers);
        let steps = found.map(|((stock, known), offer)| plan.step(client, stock, known, offer));
        let steps = try_join_all(steps).await?;
        plan.steps.extend(steps);
    }
    let is_shared = layout.shares_buyers() && (plan.steps.len() > 1 || !layout.product.is_empty());
    let first = if is_shared { plan.holder_of_shared_buyers(client).await? } else { 0 };
    plan.steps[first..].iter_mut().zip(source.buyers).for_each(|(step, own)| step.buyers = own);

    let mut faults = KeyRemarks::default();
    let mut seen = HashSet::new();
    for step in plan.steps.iter().filter(|step| !step.is_done) {
        let mut causes = vec![plan.limit_fault(step, layout)];
        if let Some(known) = &step.known {
            if let Err(cause) = terms.check_product(&(*known).into()) {
                faults.push(step.product.to_string(), &cause);
            }
            let is_alias = step.product.text().is_none() && known.name.is_some();
            causes.extend([
                plan.product_fault(known),
                (is_alias || !seen.insert(known.id)).then_some("is the number of another product"),
                (step.drop_offer().is_some() && !terms.is_empty()).then_some(
                    "is in a drop, whose file has its terms: leave out --per-user-limit, --hold, \
                    --opens and --closes",
                ),
            ]);
            let now_ms = known.at.time_ms;
            let note = match step.drop_offer() {
                Some(offer) => (offer.is_paused || !offer.schedule().is_open(now_ms))
                    .then_some("is not open: see `sluice drop show`"),
                None => (!terms.after(&known.terms).schedule().is_open(now_ms))
                    .then_some("is not open: see --opens and --closes"),
            };
            note.into_iter().for_each(|it| plan.notes.push(step.product.to_string(), it));
        }
        causes.into_iter().flatten().for_each(|it| faults.push(step.product.to_string(), it));
    }
    faults.refuse_if_any()?;
    plan.check_room(client).await?;
    Ok(plan)
}

impl MoveStep {
    /// The terms of the drop that offers the product.
    pub(super) fn drop_offer(&self) -> Option<&ProductAvailability> {
        self.offer.as_ref().filter(|offer| offer.is_drop)
    }

    /// The limit of a user for all products of its drop. 0 = none.
    fn shared_limit(&self) -> u32 {
        self.offer.map_or(0, |offer| offer.sale_limit)
    }
}

impl MovePlan<'_> {
    pub(super) fn change<'a>(&'a self, step: &'a MoveStep) -> ProductChange<'a> {
        let known = step.known.map(KnownProduct::from);
        let effect = KnownProduct::effect(known, (!step.is_done).then_some(step.units));
        let terms = (!step.is_done).then_some(self.terms);
        ProductChange { key: &step.product, known, effect: Some(effect), terms }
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
        result.map(drop).map_err(|error| CommandError::from(error).naming_limit(Operation::Restock))
    }

    pub(super) fn restock_id(&self, product: ProductId) -> ReservationKey {
        format!("redis/{}/{product}", self.id.unwrap_or("import")).into()
    }

    async fn step(
        &self,
        client: &Client,
        (product, units): &(ProductKey, u32),
        known: Option<Product>,
        offer: Option<ProductAvailability>,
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
                    offer,
                    is_done,
                })
            }
        }
    }

    /// One key for the whole sale does not say who has bought which product. So one product gets
    /// all its buyers. It has stock, so that a repeat leaves it as it is.
    async fn holder_of_shared_buyers(&self, client: &Client) -> Result<usize, CommandError> {
        let first = self.steps.iter().position(|step| step.units > 0).unwrap_or(0);
        let Some(holder) = self.steps.get(first) else { return Ok(0) };
        let drop_of = |step: &MoveStep| step.drop_offer().and_then(|offer| offer.sale);
        let limit = holder.shared_limit();
        let has_one_limit = limit > 0
            && !(1..limit).contains(&self.product_limit(holder))
            && self.steps.iter().all(|step| drop_of(step) == drop_of(holder));
        let Some(name) = drop_of(holder).filter(|_| has_one_limit) else {
            return Err(usage_error(
                "with one --buyers-key for several products, all of them must be in one drop that \
                has a `limit`, and no lower limit for each product",
            ));
        };
        let products = client.sale(name.as_str()).await?.map_or(0, |drop| drop.products);
        // The holder gets its stock last. A later part would lose its new buyers.
        let is_later = holder.is_done && self.steps.iter().any(|it| it.units > 0 && !it.is_done);
        if products as usize > self.steps.len() || is_later {
            return Err(usage_error(format!(
                "{name} has one --buyers-key, so all its products must move in one import"
            )));
        }
        Ok(first)
    }

    fn product_limit(&self, step: &MoveStep) -> u32 {
        if let Some(offer) = step.drop_offer() {
            return offer.per_user_limit;
        }
        let present = step.known.map_or(0, |known| known.terms.per_user_limit);
        self.terms.0.per_user_limit.unwrap_or(present)
    }

    fn limit_fault(&self, step: &MoveStep, layout: &RedisLayoutArgs) -> Option<&'static str> {
        let limits = [self.product_limit(step), step.shared_limit()];
        match limits.into_iter().filter(|it| *it > 0).min() {
            _ if layout.buyers_key.is_none() => None,
            None => Some("has no limit: apply a drop with a `limit`, or use --per-user-limit"),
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
