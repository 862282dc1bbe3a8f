//! `sluice digest`: prints the stock as of one event, read from the ops port of any node, and
//! compares nodes.

use std::io::Read;
use std::time::Duration;

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_client::ProductKey;
use sluice_server::statement::digest::{ProductDigest, StatementDigest, product_parameter};

use crate::command::credentials::CredentialArgs;
use crate::command::input::arguments::{
    OpsAddress, parse_ops_address, parse_product_key, parse_sequence,
};
use crate::command::input::time::{Utc, parse_duration};
use crate::command::ops_client::OpsClient;
use crate::command::output::layout::wrap;
use crate::command::output::{CommandError, CommandOutput, Exit, printable, printer};

/// Maximum size of a response, in bytes. A digest of a million products needs a fifth of this size.
const ANSWER_BYTES_MAX: u64 = 1 << 30;

/// Show the exact stock as of one event, and compare nodes.
#[derive(Debug, Args)]
#[command(after_help = EXIT_CODES)]
pub struct DigestArgs {
    /// Ops ports of one or more nodes, separated by commas. Several nodes are compared
    #[arg(
        long,
        value_name = "HOST:PORT",
        env = "SLUICE_OPS",
        hide_env_values = true,
        default_value = "127.0.0.1:7480",
        value_delimiter = ',',
        value_parser = parse_ops_address
    )]
    ops: Vec<OpsAddress>,
    #[command(flatten)]
    credentials: CredentialArgs,
    /// Last event to include [default: the last event of the first node]
    #[arg(long, value_name = "SEQUENCE", value_parser = parse_sequence)]
    at: Option<u64>,
    /// List only this product. The totals and the hash still cover all products
    #[arg(long, value_parser = parse_product_key)]
    product: Option<ProductKey>,
    /// Also list the counts that the first node remembers
    #[arg(long)]
    counts: bool,
    /// Maximum time to wait until each node has reached the last event
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    wait: Duration,
    /// Give up if a node does not accept the connection within this time
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    deadline: Duration,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

/// The end of `sluice digest --help`.
const EXIT_CODES: &str = "\
Exit codes:
   0  all nodes agree
   1  the nodes disagree
   2  the command line is wrong, or a node has rejected the token
   3  a node cannot be reached, or cannot answer";

impl DigestArgs {
    pub(crate) fn run(&self) -> Exit {
        let digests = match self.fetch_all() {
            Ok(digests) => digests,
            Err(error) => return printer::print_result(Err(error), self.json),
        };
        if let Some(node) = duplicate_node(&digests) {
            let message =
                format!("two of these addresses belong to node {node}: give each node once");
            return printer::print_result(
                Err(CommandError::new(Exit::Usage, "usage", message)),
                self.json,
            );
        }
        let (first, others) =
            digests.split_first().expect("the command line has at least the default ops port");
        let differing: Vec<&StatementDigest> =
            others.iter().filter(|other| !agrees(first, other)).collect();
        let exit = if differing.is_empty() { Exit::Done } else { Exit::Refused };
        if self.json {
            let mut object = digest_json(first);
            object["ok"] = json!(exit == Exit::Done);
            object["matching_nodes"] = json!(
                digests.iter().filter(|d| agrees(first, d)).map(|d| d.node).collect::<Vec<_>>()
            );
            object["differing_digests"] = differing.into_iter().map(digest_json).collect();
            return printer::print(&printer::json_line(object), exit);
        }
        let mut text = digest_output(first).text();
        if let Some(product) = self.product.as_ref()
            && first.products.is_empty()
        {
            text += &wrap(&format!("There is no product {product} as of this event.\n"));
        }
        if first.counts.is_some() {
            text += &format!("\n{}", counts_output(first).text());
        }
        for other in others {
            text += &wrap(&describe_difference(first, other));
        }
        printer::print(&text, exit)
    }

    /// Fetches all digests as of the same event. If the command line names no event, the first node
    /// chooses it.
    fn fetch_all(&self) -> Result<Vec<StatementDigest>, CommandError> {
        let mut at = self.at;
        let mut digests = Vec::with_capacity(self.ops.len());
        for ops in &self.ops {
            // The exit code 1 would say that the nodes disagree.
            let digest = self.fetch(ops, at, self.counts && digests.is_empty()).map_err(
                |error| match error.exit() {
                    Exit::Refused => error.with_exit(Exit::Unavailable),
                    _ => error,
                },
            )?;
            at = Some(digest.sequence);
            digests.push(digest);
        }
        Ok(digests)
    }

    fn fetch(
        &self,
        ops: &OpsAddress,
        at: Option<u64>,
        has_counts: bool,
    ) -> Result<StatementDigest, CommandError> {
        let mut path = format!("/digest?wait_ms={}", self.wait.as_millis());
        path.extend(at.map(|at| format!("&at={at}")));
        path.extend(self.product.as_ref().map(|it| format!("&product={}", product_parameter(it))));
        path.extend(has_counts.then_some("&counts=true"));
        let ops = OpsClient::new(ops, &self.credentials, self.deadline)?;
        serde_json::from_reader(ops.get_as_of(&path, self.wait)?.take(ANSWER_BYTES_MAX))
            .map_err(|error| ops.unavailable(format!("the response is not a digest: {error}")))
    }
}

/// Returns the id of a node that two `--ops` addresses lead to. This node would be compared with
/// itself, which proves nothing.
fn duplicate_node(digests: &[StatementDigest]) -> Option<u64> {
    let is_same = |left: &StatementDigest, right: &StatementDigest| {
        (left.node, &left.cluster) == (right.node, &right.cluster)
    };
    let mut indexed = digests.iter().enumerate();
    indexed
        .find(|(index, digest)| digests[..*index].iter().any(|earlier| is_same(digest, earlier)))
        .map(|(_, digest)| digest.node)
}

/// Returns whether two nodes had the same state after the same event. Digests of different clusters
/// or of different events never agree.
fn agrees(left: &StatementDigest, right: &StatementDigest) -> bool {
    // Index, time and counts are ignored, because nodes forget them at different moments.
    let node = left.node;
    let index = left.index;
    let time_ms = left.time_ms;
    *left == StatementDigest { node, index, time_ms, counts: left.counts.clone(), ..right.clone() }
}

/// The digest as JSON, with the name of each named product in `product`.
fn digest_json(digest: &StatementDigest) -> Json {
    let mut object = json!(digest);
    for list in ["products", "counts"] {
        for row in object.get_mut(list).and_then(Json::as_array_mut).into_iter().flatten() {
            if row["product_str"].as_str().is_some_and(|it| ProductKey::from(it).text().is_some()) {
                row["product_number"] = row["product"].take();
                row["product"] = row["product_str"].clone();
            }
        }
    }
    object
}

/// The rows of a list in [`digest_json`].
fn rows(digest: &StatementDigest, list: &str) -> Vec<Json> {
    match digest_json(digest)[list].take() {
        Json::Array(rows) => rows,
        _ => Vec::new(),
    }
}

fn counts_output(digest: &StatementDigest) -> CommandOutput {
    CommandOutput::success("counts", json!({})).table("counts", rows(digest, "counts")).columns(&[
        "sequence",
        "product",
        "id",
        "taken_ms",
        "quantity",
        "shortfall",
    ])
}

fn digest_output(digest: &StatementDigest) -> CommandOutput {
    let event = match digest.time_ms {
        0 => format!("{}", digest.sequence),
        ms => format!("{} at {}", digest.sequence, Utc(ms)),
    };
    CommandOutput::success("digest", json!({ "cluster": digest.cluster, "node": digest.node }))
        .field("as_of", event)
        .field("reservations", digest.reservations)
        .fields(json!(digest.totals))
        .field("hash", &*digest.hash)
        .table("products", rows(digest, "products"))
        .columns(match (digest.returned, digest.shortfall) {
            (0, 0) => &["product", "stock", "free", "held", "sold", "hash"],
            (0, _) => &["product", "stock", "free", "held", "sold", "shortfall", "hash"],
            (_, 0) => &["product", "stock", "free", "held", "sold", "returned", "hash"],
            _ => &["product", "stock", "free", "held", "sold", "returned", "shortfall", "hash"],
        })
}

/// Says in one line whether `other` agrees with `first`. This is followed by one line for each
/// product that differs.
fn describe_difference(first: &StatementDigest, other: &StatementDigest) -> String {
    if first.cluster != other.cluster {
        return format!("node {} belongs to ANOTHER CLUSTER: {}\n", other.node, other.cluster);
    }
    if agrees(first, other) {
        return format!("node {} agrees\n", other.node);
    }
    let mut text = format!(
        "node {} DIFFERS: its hash is {}, but {} at node {}; stop selling, keep all data, and report this\n",
        other.node, other.hash, first.hash, first.node
    );
    let product_in = |digest: &StatementDigest, id| {
        digest.products.iter().find(|product| product.product == id).cloned()
    };
    let mut ids: Vec<u64> =
        first.products.iter().chain(&other.products).map(|product| product.product).collect();
    ids.sort_unstable();
    ids.dedup();
    for id in ids {
        let products = [product_in(first, id), product_in(other, id)];
        if products[0] != products[1] {
            let name =
                products.iter().flatten().map(|it| &it.product_str).find(|it| !it.is_empty());
            let id = name.map_or(id.to_string(), printable);
            let [first_units, other_units] = products
                .map(|product| product.map_or("none".to_owned(), |product| format_units(&product)));
            text += &format!(
                "  product {id}: {first_units} at node {}; {other_units} at node {}\n",
                first.node, other.node
            );
        }
    }
    text
}

fn format_units(product: &ProductDigest) -> String {
    let units = product.units;
    let [returned, shortfall] = [("returned", product.returned), ("shortfall", product.shortfall)]
        .map(|(name, units)| if units == 0 { String::new() } else { format!(" {name} {units}") });
    format!(
        "stock {} free {} held {} sold {}{returned}{shortfall} hash {}",
        units.stock, units.free, units.held, units.sold, product.hash
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use sluice_server::statement::digest::UnitTotals;

    fn digest() -> StatementDigest {
        let units = UnitTotals { stock: 10, free: 7, held: 2, sold: 1 };
        StatementDigest {
            cluster: "c".to_owned(),
            node: 1,
            sequence: 9,
            index: 5,
            time_ms: 1_000,
            hash: "ab".to_owned(),
            reservations: 2,
            totals: units,
            products: vec![ProductDigest {
                product: 7,
                units,
                hash: "cd".to_owned(),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    #[test]
    fn digests_agree_apart_from_node_index_and_time() {
        let other = StatementDigest { node: 2, index: 0, time_ms: 0, ..digest() };
        assert!(agrees(&digest(), &other));
        assert_eq!(describe_difference(&digest(), &other), "node 2 agrees\n");
    }

    #[test]
    fn names_and_shortfalls_are_compared_but_not_the_remembered_counts() {
        let mut first = StatementDigest { counts: Some(vec![Default::default()]), ..digest() };
        first.products[0].product_str = "SKU\u{1b}".to_owned();
        let mut other = StatementDigest { node: 2, counts: None, ..first.clone() };
        assert!(agrees(&first, &other));
        other.products[0].shortfall = 1;
        let text = describe_difference(&first, &other);
        assert!(text.contains("product SKU\\u{1b}: ") && text.contains("shortfall 1"), "{text}");
        assert!(!agrees(&first, &StatementDigest { node: 2, ..digest() }));
    }

    #[test]
    fn a_node_is_not_compared_with_itself() {
        let other = StatementDigest { node: 2, ..digest() };
        assert_eq!(duplicate_node(&[digest(), other.clone()]), None);
        assert_eq!(duplicate_node(&[other, digest(), digest()]), Some(1));
        let foreign = StatementDigest { cluster: "d".to_owned(), ..digest() };
        assert_eq!(duplicate_node(&[digest(), foreign]), None);
    }

    #[test]
    fn differences_are_listed_by_product() {
        let mut other = StatementDigest { node: 2, hash: "ef".to_owned(), ..digest() };
        other.products[0].units.held = 3;
        assert!(!agrees(&digest(), &other));
        let text = describe_difference(&digest(), &other);
        assert!(text.starts_with("node 2 DIFFERS"), "{text}");
        assert!(text.contains(
            "product 7: stock 10 free 7 held 2 sold 1 hash cd at node 1; stock 10 free 7 held 3"
        ));
        let other = StatementDigest { cluster: "d".to_owned(), ..digest() };
        assert!(describe_difference(&digest(), &other).contains("ANOTHER CLUSTER"));
    }
}
