//! What `sluice reconcile` prints: a line for each finding, and a summary with the counts and the
//! shortfalls. Products and orders have their texts, which are escaped for a terminal.

use std::collections::{BTreeSet, HashMap};

use serde_json::{Value as Json, json};
use sluice_client::statement::StatementRefund;
use sluice_client::{Client, Error, Product, ProductId, ProductKey, ReservationKey, Texts, Utc};
use sluice_protocol::limits::ITEMS_MAX;
use sluice_sink::Shard;
use sluice_sink::reconcile::database::RecordedCount;
use sluice_sink::reconcile::payments::RefundsReport;
use sluice_sink::reconcile::session::OrderDatabase;
use sluice_sink::reconcile::{
    Difference, Finding, ReconcileReport, ReturnFinding, ReturnsReport, SkippedEvent,
};

use crate::command::output::layout::wrap;
use crate::command::output::{count_of, merged, printable, printer, product_json, user_json};

/// What the servers know about the products and the skipped events of a report.
#[derive(Debug, Default)]
pub(super) struct ReportNames {
    products: HashMap<ProductId, String>,
    /// The texts of the group's dead letters, by sequence.
    dead_letters: HashMap<u64, Texts>,
    /// The products that have a shortfall now. `None` if the account may not read products.
    shortfalls: Option<Vec<Product>>,
}

impl ReportNames {
    /// `products` are those of the stock statement.
    pub(super) async fn read(
        client: &Client,
        databases: &[OrderDatabase<'_>],
        report: &ReconcileReport,
        mut products: BTreeSet<ProductId>,
    ) -> Result<Self, Error> {
        let mut names = Self::default();
        for database in databases.iter().filter(|_| !report.skipped.is_empty()) {
            let letters =
                client.named_dead_letters(&database.group, 0).await?.into_iter().flatten();
            names.dead_letters.extend(letters.map(|named| (named.letter.sequence, named.texts)));
        }
        products.extend(report.products.keys());
        let products: Vec<ProductKey> = products.into_iter().map(Into::into).collect();
        let mut shortfalls = Vec::new();
        for page in products.chunks(ITEMS_MAX) {
            let found = match client.find_products(page).await {
                Err(Error::Forbidden { .. }) => return Ok(names),
                found => found?,
            };
            for product in found.into_iter().flatten() {
                names.products.extend(product.name.map(|name| (product.id, name.to_string())));
                shortfalls.extend((product.shortfall > 0).then_some(product));
            }
        }
        Ok(Self { shortfalls: Some(shortfalls), ..names })
    }

    /// Takes the name of a product from an event, for an account that may not read products.
    pub(super) fn learn(&mut self, finding: &Finding, texts: &Texts) {
        if let (Finding::Missing(entry) | Finding::Differs(entry, _), Some(name)) =
            (finding, texts.product())
        {
            self.products.entry(entry.product).or_insert_with(|| name.to_owned());
        }
    }

    fn product(&self, number: ProductId) -> ProductKey {
        ProductKey::from_parts(number, self.products.get(&number).map(String::as_str))
    }

    fn skipped_id(&self, skipped: &SkippedEvent) -> ReservationKey {
        let text = self.dead_letters.get(&skipped.sequence).and_then(Texts::id);
        ReservationKey::from_parts(skipped.reservation, text)
    }
}

/// Everything that follows the findings.
pub(super) struct ReconcileSummary<'a> {
    /// The sequence of the stock statement.
    pub(super) sequence: u64,
    pub(super) report: &'a ReconcileReport,
    pub(super) returns: &'a ReturnsReport,
    pub(super) refunds: &'a RefundsReport,
    /// The products with a difference that `--accept-lost` has recorded.
    pub(super) accepted: &'a BTreeSet<ProductId>,
    /// The number of findings that were printed.
    pub(super) listed: u64,
    pub(super) names: ReportNames,
    /// The last counts in the database, and the number of all of them.
    pub(super) counts: Vec<RecordedCount>,
    pub(super) counts_total: u64,
}

impl ReconcileSummary<'_> {
    pub(super) fn text(&self) -> String {
        let Self { sequence, report, names, .. } = self;
        let ReconcileReport {
            equal,
            missing,
            extra,
            different,
            forgotten,
            before_start,
            began_after,
            ..
        } = report;
        let mut text = String::new();
        let others = self.returns.findings.len() + self.refunds.missing.len();
        let unlisted = (missing + extra + different + others as u64).saturating_sub(self.listed);
        if unlisted > 0 {
            text += &format!("… and {unlisted} more: raise --limit to list them\n");
        }
        for skipped in &report.skipped {
            text += &format!(
                "skipped {}  event {} had no effect in the database: {}\n",
                printable(names.skipped_id(skipped)),
                skipped.sequence,
                printable(&skipped.cause)
            );
        }
        for gap in &report.gaps {
            text += &format!(
                "gap     events {} to {} were never delivered to the sink\n",
                gap.from, gap.to
            );
        }
        for (product, units) in report.products.iter().filter(|(_, units)| !units.is_equal()) {
            text += &format!(
                "product {}  held: {} / {}; sold: {} / {}\n",
                printable(names.product(*product)),
                units.server_held,
                units.table_held,
                units.server_sold,
                units.table_sold
            );
        }
        text += &self.counts_text();
        let range = match began_after {
            0 => format!("as of {sequence}"),
            after => format!("as of {sequence}, only orders with an event after {after}"),
        };
        text += &format!(
            "{range}: {equal} equal, {missing} missing, {extra} extra, {different} different\n"
        );
        text += &self.folded_text();
        if *forgotten > 0 {
            text += &format!(
                "{forgotten} more ended so long ago that the server no longer has their records\n"
            );
        }
        if *before_start > 0 {
            text += &format!(
                "NOT COMPARED: {before_start} orders whose last event was at or before {began_after}, where the \
                sink started\n"
            );
        }
        text += &self.returns_text();
        text += &self.refunds_text();
        text += &self.shortfalls_text();
        wrap(&text)
    }

    pub(super) fn json(&self) -> Json {
        let Self { sequence, report, names, .. } = self;
        let products = report.products.iter().filter(|(_, units)| !units.is_equal());
        let products = products.map(|(product, units)| {
            with_product(&names.product(*product), json!({
                "server_held": units.server_held.to_string(), "table_held": units.table_held.to_string(),
                "server_sold": units.server_sold.to_string(), "table_sold": units.table_sold.to_string(),
            }))
        });
        let skipped = report.skipped.iter().map(|skipped| {
            json!({ "sequence": skipped.sequence, "id": names.skipped_id(skipped).to_string(), "cause": skipped.cause })
        });
        let folded = report.folded.iter().map(|(product, folded)| {
            with_product(&names.product(*product), json!({
                "ok": folded.is_equal(),
                "server_orders": folded.server.reservations, "table_orders": folded.table.reservations,
                "server_units": folded.server.units, "table_units": folded.table.units,
            }))
        });
        let gaps = report.gaps.iter().map(|gap| json!({ "from": gap.from, "to": gap.to }));
        let not_compared =
            report.folded_not_compared.iter().map(|product| product_json(&names.product(*product)));
        let counts = self.counts.iter().map(|count| {
            with_product(
                &count.product,
                json!({
                    "sequence": count.sequence, "id": count.id.to_string(), "quantity": count.units,
                    "shortfall": count.shortfall, "taken_ms": count.taken_ms,
                }),
            )
        });
        let shortfall = |product: &Product| {
            with_product(
                &product.key(),
                json!({ "shortfall": product.shortfall, "counted_ms": product.counted_ms }),
            )
        };
        let shortfalls =
            names.shortfalls.as_ref().map(|all| all.iter().map(shortfall).collect::<Json>());
        json!({
            "ok": report.is_equal() && self.returns.is_equal() && self.refunds.missing.is_empty(),
            "sequence": sequence, "equal": report.equal, "missing": report.missing,
            "extra": report.extra, "different": report.different, "not_retained": report.forgotten,
            "began_after": report.began_after, "before_start": report.before_start,
            "products": products.collect::<Json>(), "skipped": skipped.collect::<Json>(),
            "gaps": gaps.collect::<Json>(), "folded": folded.collect::<Json>(),
            "folded_not_compared": not_compared.collect::<Json>(),
            "accepted_products": self.accepted_json(),
            "counts": counts.collect::<Json>(), "counts_total": self.counts_total, "shortfalls": shortfalls,
            "returns": self.returns_json(),
            "refunds": { "equal": self.refunds.equal, "missing": self.refunds.missing.len() },
        })
    }

    /// The numbers of missing, extra and different items of returns.
    fn wrong_returns(&self) -> [usize; 3] {
        let count = |name| self.returns.findings.iter().filter(|it| it.name == name).count();
        ["missing", "extra", "differs"].map(count)
    }

    fn accepted_json(&self) -> Json {
        self.accepted.iter().map(|it| with_product(&self.names.product(*it), json!({}))).collect()
    }

    fn returns_json(&self) -> Json {
        let returns = self.returns;
        let [missing, extra, different] = self.wrong_returns();
        let retired = returns.retired.iter().map(|(product, (server, table))| {
            let units =
                json!({ "ok": server == table, "server_units": server, "table_units": table });
            with_product(&self.names.product(*product), units)
        });
        json!({
            "equal": returns.equal, "missing": missing, "extra": extra, "different": different,
            "before_start": returns.before_start, "retired": retired.collect::<Json>(),
        })
    }

    fn returns_text(&self) -> String {
        if *self.returns == ReturnsReport::default() {
            return String::new();
        }
        let ReturnsReport { equal, before_start, retired, .. } = self.returns;
        let [missing, extra, different] = self.wrong_returns();
        let mut text = format!(
            "returned items: {equal} equal, {missing} missing, {extra} extra, {different} different\n"
        );
        if *before_start > 0 {
            let items = count_of(*before_start, "returned item");
            text += &format!("NOT COMPARED: {items} from before the start of the sink\n");
        }
        for (product, (server, table)) in retired.iter().filter(|(_, units)| units.0 != units.1) {
            let product = printable(self.names.product(*product));
            let advice = if self.report.began_after > 0 && table < server {
                "They may be older than the sink. If --repair leaves them, add --accept-lost"
            } else {
                "--repair writes those whose events the servers still have, and --accept-lost \
                 accepts the rest"
            };
            text += &format!(
                "DIFFERENT: units in the old returns of product {product}: {server} / {table}. {advice}\n"
            );
        }
        text
    }

    fn refunds_text(&self) -> String {
        match (self.refunds.equal, self.refunds.missing.len()) {
            (0, 0) => String::new(),
            (equal, missing) => format!("refunds: {equal} equal, {missing} missing\n"),
        }
    }

    fn counts_text(&self) -> String {
        let mut text = match self.counts_total.saturating_sub(self.counts.len() as u64) {
            0 => String::new(),
            earlier => {
                format!("… {}: raise --limit to list them\n", count_of(earlier, "earlier count"))
            }
        };
        for RecordedCount { id, product, units, shortfall, taken_ms, .. } in &self.counts {
            let id = printable(id);
            let product = printable(product);
            let taken = Utc(*taken_ms);
            text += &format!("count   {id}  {units} of product {product} at {taken}");
            text += &if *shortfall > 0 {
                format!(", shortfall {shortfall}\n")
            } else {
                "\n".to_owned()
            };
        }
        text
    }

    fn shortfalls_text(&self) -> String {
        let line = |product: &Product| {
            let name = printable(product.key());
            let units = count_of(product.shortfall, "held unit");
            format!("SHORTFALL: the last count of product {name} has not found {units}\n")
        };
        match &self.names.shortfalls {
            Some(products) => products.iter().map(line).collect(),
            None if self.counts_total == 0 && self.names.products.is_empty() => String::new(),
            None => {
                "NOT COMPARED: SKUs and present shortfalls, which need the role buy\n".to_owned()
            }
        }
    }

    /// Describes the comparison of the orders that the server has folded into sums.
    fn folded_text(&self) -> String {
        let mut text = String::new();
        let mut equal = 0;
        for (product, folded) in &self.report.folded {
            let server = folded.server;
            let table = folded.table;
            if folded.is_equal() {
                equal += server.reservations;
                continue;
            }
            let product = printable(self.names.product(*product));
            let hash = if server.hash == table.hash { "equal" } else { "different" };
            text += &format!(
                "DIFFERENT: folded orders of product {product} up to event {}: orders: {} / {}; \
            units: {} / {}; hash: {hash}. --repair writes those that the servers can rebuild\n",
                server.last_sequence,
                server.reservations,
                table.reservations,
                server.units,
                table.units
            );
        }
        for product in &self.report.folded_not_compared {
            let product = printable(self.names.product(*product));
            text += &format!(
                "NOT COMPARED: all folded orders of product {product}, because the sink started after \
            its first sale. The table may lack some of them. To compare the later ones \
                 again, run this command with --repair --accept-lost\n"
            );
        }
        for product in self.accepted {
            let product = printable(self.names.product(*product));
            text +=
                &format!("ACCEPTED: the table lacks old orders or returns of product {product}\n");
        }
        if equal > 0 {
            text += &format!("folded orders with equal sums and hashes: {equal}\n");
        }
        text
    }
}

pub(super) fn finding_line(
    shard: Shard,
    finding: &Finding,
    texts: &Texts,
    as_json: bool,
) -> String {
    if as_json {
        json_line(shard, finding_json(finding, texts))
    } else {
        text_line(shard, &finding.describe(texts))
    }
}

pub(super) fn return_line(finding: &ReturnFinding, as_json: bool) -> String {
    if !as_json {
        return text_line(finding.shard, &finding.to_string());
    }
    let item = &finding.item;
    let texts = &finding.item.texts;
    // A released program takes each `finding` for an order.
    let mut object = json!({
        "return_finding": finding.name, "id": texts.id_key(item.id).to_string(),
        "order": texts.order().map(|order| order.id.to_string()),
    });
    add_differences(&mut object, &finding.differences);
    let user = user_json(&texts.user_key(item.user));
    let fields = json!({ "user": user, "quantity": item.quantity, "sequence": item.sequence });
    json_line(
        finding.shard,
        merged([object, with_product(&texts.product_key(item.product), fields)]),
    )
}

pub(super) fn refund_line(shard: Shard, refund: &StatementRefund, as_json: bool) -> String {
    let StatementRefund { sequence, reference, payment, .. } = refund;
    let cause = refund.cause.name();
    if !as_json {
        return text_line(shard, &format!("missing refund {payment}  event {sequence}: {cause}"));
    }
    let object = json!({
        "refund_finding": "missing", "reference": reference.to_string(), "payment": payment,
        "cause": cause, "sequence": sequence,
    });
    json_line(shard, object)
}

fn text_line(shard: Shard, text: &str) -> String {
    let place = if shard == Shard::WHOLE { String::new() } else { format!(" ({shard})") };
    format!("{}\n", wrap(&format!("{}{place}", printable(text))))
}

fn json_line(shard: Shard, mut object: Json) -> String {
    if shard != Shard::WHOLE {
        object["shard"] = shard.index().into();
    }
    printer::json_line(object)
}

fn add_differences(object: &mut Json, differences: &[Difference]) {
    for Difference { field, server, table } in differences {
        object["differences"][field] = json!({ "server": server, "table": table });
    }
}

fn finding_json(finding: &Finding, texts: &Texts) -> Json {
    let id = texts.id_key(finding.reservation()).to_string();
    let mut object = json!({ "finding": finding.name(), "id": id });
    if let Some(order) = texts.order() {
        object["order"] = json!(order.id.to_string());
    }
    let (product, user, quantity, sequence) = match finding {
        Finding::Missing(entry) => {
            (entry.product, entry.user, entry.quantity.into(), entry.sequence)
        }
        Finding::Extra(order) => (order.product, order.user, order.quantity, order.sequence),
        Finding::Differs(_, differences) => {
            add_differences(&mut object, differences);
            return object;
        }
    };
    let user = user_json(&texts.user_key(user));
    let mut fields = json!({ "user": user, "quantity": quantity, "sequence": sequence });
    if let Finding::Extra(order) = finding {
        fields["state"] = json!(order.state.as_str());
    }
    merged([object, with_product(&texts.product_key(product), fields)])
}

/// Puts `product` before the fields, and `product_number` after them if the product has a name.
fn with_product(product: &ProductKey, fields: Json) -> Json {
    let mut object = merged([json!({ "product": product_json(product) }), fields]);
    if product.text().is_some() {
        object["product_number"] = json!(product.id().0);
    }
    object
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folded_orders_that_were_not_compared_are_not_reported_as_equal() {
        let report = ReconcileReport {
            folded_not_compared: vec![ProductId(7)],
            ..ReconcileReport::default()
        };
        let (names, counts) = (ReportNames::default(), Vec::new());
        let summary = ReconcileSummary {
            sequence: 9,
            report: &report,
            returns: &ReturnsReport::default(),
            refunds: &RefundsReport::default(),
            accepted: &BTreeSet::new(),
            listed: 0,
            names,
            counts,
            counts_total: 0,
        };
        let text = summary.folded_text();
        assert!(text.starts_with("NOT COMPARED") && !text.contains("equal"), "{text}");
        assert_eq!(summary.json()["ok"], false);
    }
}
