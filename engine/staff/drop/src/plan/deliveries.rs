//! Plans the units that arrive. The ledger remembers each delivery by its id, so it counts once,
//! whichever file, drop or person names it again.

use sluice_client::outcome::Outcome;
use sluice_client::{Client, Error, ProductKey, StockChangeOutcome};
use sluice_protocol::drops::{ProductChange, StockChange};
use sluice_protocol::stock::{DeliveryItem, delivery_id};

use super::DropPlan;
use crate::catalogue::{CHUNK_LEN, CatalogueProduct};
use crate::remarks::{PlanSubject, units};
use crate::wanted::{WantedDelivery, WantedProduct, WantedStock};

impl DropPlan {
    /// Leaves only the deliveries that add units.
    pub(super) async fn preview_deliveries(&mut self, client: &Client) -> Result<(), Error> {
        for deliveries in self.deliveries.values_mut() {
            deliveries.retain(|it| it.units > 0);
            deliveries.sort_by_key(|it| delivery_id(&it.id).0);
        }
        let mut known = Vec::new();
        for product in self.before.products.iter().filter(|it| it.stock.is_some()) {
            let Some((stored, all)) = product.stored.zip(self.deliveries.get_mut(&product.key))
            else {
                continue;
            };
            known.extend(all.drain(..).map(|it| (product.key.clone(), stored.id, it)));
        }
        for chunk in known.chunks(CHUNK_LEN) {
            let items = chunk.iter().map(|(_, product, it)| {
                DeliveryItem::new(delivery_id(&it.id), *product, it.units).preview()
            });
            let outcomes = client.deliver(&Vec::from_iter(items)).await;
            for ((key, _, delivery), outcome) in chunk.iter().zip(outcomes) {
                self.judge_delivery(key, delivery, outcome?);
            }
        }
        Ok(())
    }

    fn judge_delivery(
        &mut self,
        key: &ProductKey,
        delivery: &WantedDelivery,
        outcome: StockChangeOutcome,
    ) {
        let id = &delivery.id;
        if matches!(outcome, StockChangeOutcome::Done { repeated: false, .. }) {
            self.deliveries.entry(key.clone()).or_default().push(delivery.clone());
        } else if outcome.is_done() {
            let text = format!("has got the delivery {id} already, so its stock stays");
            self.notes.push(PlanSubject::Product(key.clone()).remark(text));
        } else if matches!(outcome, StockChangeOutcome::IdConflict { .. }) {
            self.refuse(key, format!(
                "has got the delivery {id} already, with other units. Give a new delivery an id \
                of its own, or correct the stock with a count"
            ));
        } else {
            self.refuse(
                key,
                format!("cannot get the delivery: {}", outcome.report().explanation()),
            );
        }
    }

    /// Returns the first delivery of a product, which can create it.
    pub(super) fn plan_delivery(
        &mut self,
        wanted: &WantedProduct,
        product: &mut CatalogueProduct,
    ) -> Option<StockChange> {
        let creates = product.stored.is_none();
        let from = if creates { Some(0) } else { product.stock };
        let is_counted = matches!(wanted.stock, Some(WantedStock::Count { .. }));
        let Some(from) = from.filter(|_| !is_counted) else {
            self.refuse(&product.key, "is unlimited or has a count, so it cannot get a delivery");
            return None;
        };
        let deliveries = &self.deliveries[&product.key];
        if deliveries.is_empty() && !creates {
            return None;
        }
        let added: u64 = deliveries.iter().map(|it| u64::from(it.units)).sum();
        product.stock = Some(from + added);
        self.changes.push(PlanSubject::Product(product.key.clone()).remark(match creates {
            true => format!("new, with {}", units(added)),
            false => format!("delivery: {}, so {} are unsold", units(added), product.unsold()),
        }));
        Some(deliveries.first().map_or(StockChange::Create(Some(0)), |it| it.change(creates)))
    }

    /// Call it after the change with the first one.
    pub(super) fn plan_further_deliveries(&mut self, product: &ProductKey) {
        let further = self.deliveries.get(product).into_iter().flatten().skip(1);
        self.change.products.extend(further.map(|delivery| ProductChange {
            product: product.clone(),
            stock: Some(delivery.change(false)),
            contains: None,
            is_capacity: None,
        }));
    }
}

impl WantedDelivery {
    fn change(&self, creates: bool) -> StockChange {
        StockChange::Delivery { id: delivery_id(&self.id).0, units: self.units, creates }
    }
}
