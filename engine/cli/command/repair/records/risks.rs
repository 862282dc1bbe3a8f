//! Says in numbers what can go wrong if a restored cluster sells without a catch-up.

use std::time::Duration;

use serde_json::json;
use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, Error, EventKind, Product, RestoreStatus, Start};

use crate::command::input::time::HumanDuration;
use crate::command::output::{CommandOutput, count_of, product_json};

/// The most products and sales that are named.
const NAMES_MAX: usize = 20;

const PREVENTION: &str = "A record of the lost orders prevents this, as long as the cluster is \
    paused. `sluice reconcile --catch-up` takes the messages of a relay with --messages or --nats, \
    and your provider's list with --payments.";

const DROPS_RISK: &str = "- A round that began before the restore can sell its quota again, even \
    after a count. Later pauses and changes of drops are lost.";

const TOO_LATE: &str = "The pause has ended, so a catch-up can no longer prevent this. Give \
    your provider's list to `sluice payment decide` at once, and look for repeated order ids in your order system.";

/// What a cluster risks if its pause ends now.
#[derive(Debug, Default)]
pub(crate) struct ResumeRisks {
    /// Whether the cluster is paused, and has not caught up. Otherwise there is nothing to say.
    lacks_catch_up: bool,
    /// From the backup to the restore.
    missing_ms: u64,
    /// The unsold units of the products without a new count.
    uncounted_units: u64,
    /// The free units of the backup that lost orders can have taken.
    lost_units: u64,
    unlimited_products: u64,
    held_units: u64,
    limited_products: Vec<Product>,
    limited_sales: Vec<String>,
    /// The drops that have not ended.
    drops: Vec<String>,
}

impl ResumeRisks {
    pub(crate) async fn read(client: &Client) -> Result<Self, Error> {
        let Some(status) = client.restore_status().await? else { return Ok(Self::default()) };
        if status.is_caught_up() || status.is_selling() {
            return Ok(Self::default());
        }
        // The sequences of a restored cluster start at the microseconds since 1970.
        let restored_ms = (status.gap_end() / 1000).min(status.counts_from_ms());
        let mut risks = Self {
            lacks_catch_up: true,
            missing_ms: restored_ms.saturating_sub(status.missing_from_ms()),
            lost_units: written_off_units(client, &status).await?,
            ..Self::default()
        };
        let mut products = client.products();
        while let Some(product) = products.next().await? {
            risks.add_product(product, &status);
        }
        for sale in client.sales().await? {
            let name = sale.name.as_str();
            let limits_keys = client.key_limits(name).await?.is_some_and(|it| !it.is_empty());
            if sale.per_user_limit > 0 || limits_keys {
                risks.limited_sales.push(name.to_owned());
            }
            if is_unfinished_drop(DropCalls { client, name: sale.name }).await? {
                risks.drops.push(name.to_owned());
            }
        }
        Ok(risks)
    }

    /// Adds the numbers to the output of `sluice resume`, and says what they mean.
    pub(crate) fn add_to(&self, output: CommandOutput) -> CommandOutput {
        if !self.lacks_catch_up {
            return output;
        }
        let products = self.limited_products.iter().take(NAMES_MAX);
        let products: Vec<_> = products.map(|product| product_json(&product.key())).collect();
        let sales: Vec<_> = self.limited_sales.iter().take(NAMES_MAX).collect();
        let advice = if output.is_success() { TOO_LATE } else { PREVENTION };
        let fields = json!({
            "missing_time_ms": self.missing_ms,
            "units_at_risk": self.uncounted_units,
            "held_units": self.held_units,
            "repeatable_orders": self.lost_units,
            "unlimited_products": self.unlimited_products,
            "limited_products": self.limited_products.len(),
            "limited_sales": self.limited_sales.len(),
            "products_with_limits": products,
            "sales_with_limits": sales,
        });
        let mut output = output.json_only(fields);
        if !self.limited_products.is_empty() {
            output = output.show(["products_with_limits"]);
        }
        if !self.limited_sales.is_empty() {
            output = output.show(["sales_with_limits"]);
        }
        output = self.sentences().into_iter().fold(output, CommandOutput::note);
        if !self.drops.is_empty() {
            let drops: Vec<_> = self.drops.iter().take(NAMES_MAX).collect();
            output = output.fields(json!({ "drops_at_risk": drops })).note(DROPS_RISK);
        }
        output.note(advice)
    }

    fn sentences(&self) -> [String; 5] {
        let missing = HumanDuration { ms: self.missing_ms };
        let [uncounted, held] =
            [self.uncounted_units, self.held_units].map(|it| count_of(it, "unit"));
        let products = count_of(self.limited_products.len() as u64, "product");
        let sales = count_of(self.limited_sales.len() as u64, "drop");
        let lost = count_of(self.lost_units, "order");
        let more = match self.unlimited_products {
            0 => "if there was a restock",
            _ => "for unlimited products, or if there was a restock",
        };
        [
            format!("Without a catch-up, the orders of up to {missing} are missing:"),
            format!("- Up to {uncounted} without a new count can be sold twice."),
            format!("- Buyers can exceed the limits of {products} and {sales}."),
            format!("- Holds of {held} may be paid. They expire unless you settle the payments."),
            format!("- The ids of up to {lost} would be held and sold again, and more {more}."),
        ]
    }

    fn add_product(&mut self, product: Product, status: &RestoreStatus) {
        if product.retired {
            return;
        }
        self.held_units += product.held;
        if product.terms.unlimited {
            self.unlimited_products += 1;
        } else if product.counted_ms < status.counts_from_ms() {
            self.uncounted_units += (product.free + product.held).saturating_sub(product.shortfall);
            self.lost_units += product.free;
        }
        if product.terms.per_user_limit > 0 {
            self.limited_products.push(product);
        }
    }
}

async fn is_unfinished_drop(sale: DropCalls<'_>) -> Result<bool, Error> {
    let Some((status, at)) = sale.status().await? else { return Ok(false) };
    let terms = status.terms.filter(|_| status.called_off_ms.is_none());
    Ok(terms.is_some_and(|terms| terms.calendar.round_at(at.time_ms).is_some()))
}

/// The units that counts and write-offs have removed since the restore.
async fn written_off_units(client: &Client, status: &RestoreStatus) -> Result<u64, Error> {
    let last = client.stream_bounds().await?.last;
    let mut tail = client.tail(Start::After(status.gap_end())).await?;
    let mut units = 0;
    while tail.last_sequence() < last {
        let events = tail.next(Duration::from_secs(1)).await?.events;
        let written_off = events.iter().filter(|event| event.kind == EventKind::WrittenOff);
        units += written_off.map(|event| event.quantity).sum::<u64>();
    }
    Ok(units)
}
