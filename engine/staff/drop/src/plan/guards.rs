//! Keeps the guards of a file in force: its limits, and its list of waiting carts.

use sluice_client::{Client, ProductPut};

use super::DropPlan;
use crate::catalogue::CatalogueProduct;
use crate::doubts::{DoubtKind, DoubtedProducts};
use crate::error::{DropError, done};
use crate::outside::{outside_drops, sells_outside_drops};
use crate::remarks::PlanSubject;
use crate::rules::KeyRule;
use crate::wanted::WantedDrop;

impl DropPlan {
    /// A file that is silent about `required` leaves a stored limit as it is.
    pub(super) fn keep_stored_key_rules(&mut self, wanted: &mut WantedDrop) {
        let stored = self.before.rules().key_limits;
        for kind in &wanted.kinds_without_required {
            if let Some(rule) = wanted.rules.key_limits.get_mut(kind)
                && stored.get(kind).is_some_and(|it| !it.is_required)
            {
                rule.is_required = false;
                self.notes.push(PlanSubject::Drop.remark(format!(
                    "its {} does not apply to an order without this key. To refuse such orders, \
                     write `required = true`",
                    KeyRule::name(kind)
                )));
            }
        }
    }

    /// Until a drop starts, its limits do not apply to a product that sells on its own terms.
    pub(super) fn plan_early_sales(&mut self, on_sale_before: Option<bool>) {
        let added = &self.after.terms.added;
        let is_said = added.has_usual_orders || added.keeps_back;
        if !self.after.is_coming() || on_sale_before.unwrap_or(is_said) {
            return;
        }
        let start_ms = self.after.round().map_or(0, |it| it.start_ms(self.after.presale_ms()));
        let sells_early = |product: &&CatalogueProduct| {
            product
                .stored
                .is_some_and(|it| sells_outside_drops(&it) && it.terms.opens_ms < start_ms)
        };
        let open = self.after.offers().map(|(product, _)| product).filter(sells_early);
        let open: Vec<_> = open.cloned().collect();
        if on_sale_before == Some(false) {
            return open.into_iter().for_each(|product| self.plan_closing(product));
        }
        let mut joining = DoubtedProducts::default();
        for product in open {
            if self.before.find(&product.key).is_some_and(|it| it.offer.is_none()) {
                joining.add(|| product.key.to_string());
            }
        }
        let doubt = joining.doubt(DoubtKind::OnSale, |products| {
            format!(
                "Until the drop starts, anybody can buy {products} without its limits. Say in the \
                 file what you want: `on_sale_before = false` stops that, and `true` allows it."
            )
        });
        doubt.into_iter().for_each(|doubt| self.review.add(doubt));
    }

    fn plan_closing(&mut self, mut product: CatalogueProduct) {
        let subject = PlanSubject::Product(product.key.clone());
        self.changes.push(subject.remark("sells only in drops from now on"));
        self.closed.push(product.key.clone());
        if let Some(stored) = &mut product.stored {
            stored.terms = outside_drops(false).terms(&stored.terms);
        }
        self.after.put(product);
    }

    /// It follows the change of the drop. After a failure, the same file plans it again.
    pub(super) async fn close_products(&self, client: &Client) -> Result<(), DropError> {
        let close = |key| ProductPut::existing(key).terms(outside_drops(false));
        let puts: Vec<_> = self.closed.iter().map(close).collect();
        let results = self.closed.iter().zip(client.put_products(&puts).await);
        results.into_iter().try_for_each(|(key, result)| done(key, result))
    }

    /// Call it when the groups are planned.
    pub(super) fn review_offers(&mut self) {
        let is_new = self.before.terms.list().is_none() && self.after.terms.list().is_some();
        if is_new && !self.after.tells_of_offers() {
            self.review.add(DoubtKind::Offers.doubt(
                "No order system learns of the offers to waiting carts, so they would expire. Give \
                 a group of the file the kind \"joined\", as in `groups.offers.kinds = [\"joined\"]`.",
            ));
        }
    }
}
