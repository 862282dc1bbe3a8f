//! What the outputs of several commands say about a product.

use serde_json::{Value as Json, json};
use sluice_client::{Client, Product, ProductAvailability, ProductKey, Selling, Tier, Utc};
use sluice_drop::sells_outside_drops;
use sluice_json::drops::AvailableJson;
use sluice_protocol::report::ReportStatus;

use crate::command::output::{CommandOutput, count_of, product_json};

/// The product as an output names it. A text such as `01234` can find the product 1234 of an
/// earlier release, whose scripts expect a number. Only such a text costs a read.
pub(super) async fn as_stored(client: &Client, key: &ProductKey) -> ProductKey {
    if key.text().and_then(|text| ProductKey::padded_number(text.as_bytes())).is_some()
        && let Ok(Some(product)) = client.product(key).await
    {
        return product.key();
    }
    key.clone()
}

pub(super) fn id_field(product: &ProductKey) -> Json {
    json!({ "product": product_json(product) })
}

pub(super) fn unknown_product(product: &ProductKey) -> CommandOutput {
    CommandOutput::missing(ReportStatus::UnknownProduct, id_field(product))
}

pub(super) fn with_shortfall_note(output: CommandOutput, shortfall: u64) -> CommandOutput {
    let note = "More units are held than exist. The first payments win, and a payment beyond the \
        count cancels its hold. Units that return or are restocked pay the shortfall first.";
    output.note_if(shortfall > 0, note)
}

/// Adds what a new order meets, where the product's own stock and terms do not say it.
pub(super) fn with_availability(
    output: CommandOutput,
    found: &ProductAvailability,
) -> CommandOutput {
    let view = AvailableJson::from(found);
    let units = json!({ "available": found.available, "for_public": found.for_public });
    let mut output = output.json_only(units);
    if view.state == Some("open") && found.for_public < found.available {
        output = output.show(["for_public"]);
    }
    if let Some(sale) = view.sale.filter(|_| found.is_paused) {
        return output.note(format!("Its drop {sale} is paused."));
    }
    let selling = Selling::of(found);
    let Some(drop) = selling.drop else { return output };
    let own_terms = ["per_user_limit", "sale_limit", "opens_ms", "closes_ms"];
    output
        .hide(&own_terms)
        .hide(&["hold_ms", "hold_age_ms_max", "late_confirms"])
        .note(format!("The terms of the drop {drop} apply: {}.", terms_of(selling)))
}

fn terms_of(Selling { phase, schedule, left, limit, .. }: Selling) -> String {
    let mut terms = vec![phase.name().to_owned()];
    terms.extend(left.map(|units| format!("{} available", count_of(units, "unit"))));
    let opens_ms = schedule.opening().time_ms().filter(|ms| *ms > 0);
    terms.extend(opens_ms.map(|ms| format!("from {}", Utc(ms))));
    terms.extend(schedule.closing_ms().map(|ms| format!("until {}", Utc(ms))));
    terms.extend(limit.map(|limit| format!("at most {limit} for each user")));
    terms.join(", ")
}

/// Adds whether it sells outside drops, and the deal that only asking items get.
pub(super) fn with_selling(
    output: CommandOutput,
    product: &Product,
    found: Option<&ProductAvailability>,
) -> CommandOutput {
    let sells = sells_outside_drops(product);
    let note = match sells {
        true => "It sells outside drops. `sluice product close` stops that.",
        false => "It sells only in drops. `sluice product open` changes that.",
    };
    let output = output
        .json_only(json!({ "sells_outside_drops": sells }))
        .note_if(!product.retired && !product.is_capacity, note);
    match found.and_then(Selling::of_deal).and_then(|deal| Some((deal.drop?, terms_of(deal)))) {
        Some((drop, terms)) => output.note(format!("Its deal in the drop {drop}: {terms}.")),
        None => output,
    }
}

/// Adds the tiers of a product to its output. If there are none, only the JSON format says so.
pub(super) fn with_tiers(output: CommandOutput, tiers: &[Tier]) -> CommandOutput {
    if tiers.is_empty() {
        return output.json_only(json!({ "tiers": [] }));
    }
    let row = |tier: &Tier| {
        json!({
            "tier": tier.number,
            "early_ms": tier.terms.early_ms,
            "per_user_limit": tier.terms.per_user_limit,
            "set_aside": tier.terms.set_aside,
            "set_aside_until_ms": tier.terms.set_aside_until_ms,
            "taken": tier.taken,
            "free": tier.free,
        })
    };
    output.table("tiers", tiers.iter().map(row))
}
