//! Plans the units that arrive. The ledger remembers each delivery by its id, so it counts once,
//! whichever file, drop or person names it again.

use sluice_client::outcome::Outcome;
use sluice_client::{Client, Error, ProductKey, StockChangeOutcome};
use sluice_protocol::drops::StockChange;
use sluice_protocol::stock::{DeliveryItem, delivery_id};

use super::DropPlan;
use crate::catalogue::{CHUNK_LEN, CatalogueProduct};
use crate::remarks::{PlanSubject, units};
use crate::wanted::{WantedDelivery, WantedProduct, WantedStock};

#[derive(Debug)]
pub(super) struct PlannedDelivery {
    wanted: WantedDelivery,
    /// Whether the product has got it already, or cannot get it.
    is_settled: bool,
}

impl From<WantedDelivery> for PlannedDelivery {
    fn from(wanted: WantedDelivery) -> Self {
        Self { wanted, is_settled: false }
    }
}

impl DropPlan {
    pub(super) async fn preview_deliveries(&mut self, client: &Client) -> Result<(), Error> {
        let known = self.before.products.iter().filter_map(|product| {
            let WantedDelivery { id, units } = &self.deliveries.get(&product.key)?.wanted;
            let item = DeliveryItem::new(delivery_id(id.as_ref()?), product.stored?.id, *units);
            (*units > 0 && product.stock.is_some()).then(|| (product.key.clone(), item.preview()))
        });
        let (keys, items): (Vec<_>, Vec<_>) = known.unzip();
        for (keys, items) in keys.chunks(CHUNK_LEN).zip(items.chunks(CHUNK_LEN)) {
            for (key, outcome) in keys.iter().zip(client.deliver(items).await) {
                self.judge_delivery(key, outcome?);
            }
        }
        Ok(())
    }

    fn judge_delivery(&mut self, key: &ProductKey, outcome: StockChangeOutcome) {
        let delivery = self.deliveries.get_mut(key).expect("it was previewed");
        let id = delivery.wanted.id.as_ref().map(ToString::to_string).unwrap_or_default();
        delivery.is_settled = !matches!(outcome, StockChangeOutcome::Done { repeated: false, .. });
        if !delivery.is_settled {
            return;
        }
        if outcome.is_done() {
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

    pub(super) fn plan_delivery(
        &mut self,
        wanted: &WantedProduct,
        product: &mut CatalogueProduct,
    ) -> Option<StockChange> {
        let PlannedDelivery { wanted: delivery, is_settled } = &self.deliveries[&product.key];
        let subject = PlanSubject::Product(product.key.clone());
        let added = u64::from(delivery.units);
        let creates = product.stored.is_none();
        let from = if creates { Some(0) } else { product.stock };
        let is_counted = matches!(wanted.stock, Some(WantedStock::Count { .. }));
        let Some(from) = from.filter(|_| !is_counted) else {
            self.refuse(&product.key, "is unlimited or has a count, so it cannot get a delivery");
            return None;
        };
        if *is_settled || (added == 0 && !creates) {
            return None;
        }
        product.stock = Some(from + added);
        self.changes.push(subject.remark(match creates {
            true => format!("new, with {}", units(added)),
            false => format!("delivery: {}, so {} are unsold", units(added), product.unsold()),
        }));
        Some(match delivery.id.as_ref().filter(|_| added > 0) {
            Some(id) => {
                StockChange::Delivery { id: delivery_id(id).0, units: delivery.units, creates }
            }
            None if creates => StockChange::Create(Some(added)),
            None => StockChange::Total { from, to: from + added },
        })
    }
}
